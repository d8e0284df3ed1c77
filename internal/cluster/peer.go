package cluster

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/klauspost/compress/zstd"

	"graven/internal/cluster/groups"
	"graven/internal/cluster/mesh"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/storage/block"
	"graven/internal/storage/fsx"
)

// What nodes ask each other, besides the frames of their groups. Every answer is held against
// the ledger by who asked.
//
//	GET  /began?log=                            whether a node that has no log yet ever had one, see began.go
//	GET  /nodes                                 the members that the peer knows
//	GET  /release?own=                          the peer's release; see releases.go
//	POST /health                                report: the sender's, and the peer's in return; see watchdog.go
//	GET  /membership                            memberReport
//	POST /membership                            a SignedMembership, which the peer only verifies
//	GET  /nodes/{node}/counts                   an error while groups of the peer count on a node that leaves
//	POST /groups/{group}/held                   holding: answers when the peer has as much of a group
//	POST /groups/{group}/leader                 hand the group over to who asks
//	POST /vaults/{vault}/commit                 a transaction, to the leader; its record
//	POST /vaults/{vault}/commit-facts           the same; a node of release 0.5.0 sends documents here
//	POST /shards/{shard}/vaults                 base.CreateOptions: found a vault, as the leader
//	POST /shards/{shard}/taken                  takenText: take a vault in, as the leader
//	GET  /ending?vault=                         an error unless the peer can remove that vault, or any; see end.go
//	GET  /tombstone?vault=                      retention.End of a removed vault, or null
//	POST /directory                             directoryCommand, to the directory's leader
//	GET  /vaults/{vault}/founding               founding, with keys
//	GET  /vaults/{vault}/head                   the signed checkpoint of its newest commit
//	GET  /vaults/{vault}/size                   how many records it has
//	GET  /vaults/{vault}/listing                transfer.Listing: its files, for a copy
//	POST /vaults/{vault}/file                   transfer.Part; those bytes
//	GET  /vaults/{vault}/lines?from=            log lines, whole groups, zstd
//	POST /vaults/{vault}/artifacts              ids, a line each; frames of artifacts, zstd
//	GET  /vaults/{vault}/ended?class=&number=   ended
//	GET  /vaults/{vault}/blocks/{id}            the file of a chunk block
//	PUT  /vaults/{vault}/blocks/{id}?class=&size=&count=&term=   one that goes ahead of its group
//	GET  /vaults/{vault}/keyring?digest=        batchList: the files of its keyring
//	GET  /vaults/{vault}/keyring/{batch}        one of them, exported; see keyring.go
//	PUT  /vaults/{vault}/keyring/{batch}        the same, for the peer's keyring
//	GET  /vaults/{vault}/shredded?seq=          shredState: waits briefly until the peer has that record
//	GET  /vaults/{vault}/drafts?pseudonym=      the unfinished uploads of a data subject
//	POST /vaults/{vault}/snapshots              make a snapshot, as the leader; its record
//	PUT  /vaults/{vault}/snapshots?seq=         keep the snapshot of that record
//	DELETE /vaults/{vault}/snapshots?number=&seq=   drop one
//	GET  /vaults/{vault}/manifest?number=       the manifest of a snapshot
//	GET  /vaults/{vault}/clock                  peerClock
//	GET  /vaults/{vault}/signing-keys           an error if the peer could not follow a rotation
//	GET  /vaults/{vault}/signing-keys/{set}     the keys of a rotation; see signingkeys.go
//	PUT  /vaults/{vault}/signing-keys/{set}     the same, before the rotation is proposed
//	POST /vaults/{vault}/signer                 an error unless the peer's signer signs with new keys; see signers.go
//	GET  /signer/first-keys?origin=             the verifier keys that it holds for a new log
//	POST /signer/begin                          the first checkpoint of that log
//	PUT  /keys/{vault}                          the keys of a vault that will be founded
//	GET  /keys/{vault}                          the same
//	*    /services/{service}                    a request for a layer above; see services.go
//	POST /mirrors/{what}                        mirrorRequest; see mirrorpeers.go
//	POST /cosign                                checkpoints to cosign, see cosign.go
//	GET  /vaults/{vault}/cosignatures?size=&nodes=&within=   a checkpoint with a quorum, from the leader; see witnesses.go
//	GET  /vaults/{vault}/witnesses              cosign.Status, from the leader

// foundingText is a founding with its keys, for the nodes of a vault's region alone.
type foundingText struct {
	vault.Founding
	Log      proof.KeyPair
	Cosigner proof.KeyPair
}

type ended struct {
	Count uint64 `json:"count"`
	Ended bool   `json:"ended"`
}

// firstAnswer asks all peers at once, and returns the first answer without waiting for the others. If there is none, it
// returns their errors.
func firstAnswer[T any](n *Node, peers []groups.NodeID, ask func(context.Context, groups.NodeID) (T, error)) (first T, errs []error, found bool) {
	ctx, cancel := context.WithTimeout(n.ctx, answerWithin)
	defer cancel()
	type answer struct {
		value T
		err   error
	}
	answers := make(chan answer, len(peers))
	for _, peer := range peers {
		n.work.Go(func() {
			value, err := ask(ctx, peer)
			answers <- answer{value, err}
		})
	}
	for range peers {
		a := <-answers
		if a.err == nil {
			return a.value, nil, true
		}
		errs = append(errs, a.err)
	}
	return first, errs, false
}

// request asks a peer. The body of the answer must be closed.
func (n *Node) request(ctx context.Context, to groups.NodeID, method, path string, query url.Values, body io.Reader) (io.ReadCloser, int64, error) {
	if err := n.releases.refusal(to); err != nil && path != releasePath {
		return nil, 0, fmt.Errorf("%w: %w", mesh.ErrUnsent, err)
	}
	u := url.URL{Scheme: "https", Host: "peer", Path: path, RawQuery: query.Encode()}
	r, err := http.NewRequestWithContext(ctx, method, u.String(), body)
	if err != nil {
		return nil, 0, err
	}
	resp, err := n.opts.Network.Client(to).Do(r)
	if err != nil {
		return nil, 0, fmt.Errorf("node %d: %w", to, err)
	}
	if resp.StatusCode >= 300 {
		defer resp.Body.Close()
		return nil, 0, fmt.Errorf("node %d: %w", to, readError(resp))
	}
	return resp.Body, resp.ContentLength, nil
}

// isTransfer reports whether a request to a peer carries blocks, other parts of a vault in bulk, or a client's upload.
func isTransfer(r *http.Request) bool {
	if strings.HasPrefix(r.URL.Path, "/services/") {
		return r.ContentLength > 256<<10
	}
	rest, ok := strings.CutPrefix(r.URL.Path, "/vaults/")
	_, what, _ := strings.Cut(rest, "/")
	return ok && (strings.HasPrefix(what, "blocks/") || what == "file" || what == "lines" || what == "artifacts")
}

// getJSON asks a peer for something small.
func (n *Node) getJSON(ctx context.Context, to groups.NodeID, path string, query url.Values, answer any) error {
	body, _, err := n.request(ctx, to, http.MethodGet, path, query, nil)
	if err != nil {
		return err
	}
	defer body.Close()
	return json.NewDecoder(io.LimitReader(body, 64<<20)).Decode(answer)
}

// elder is a vault of a peer: a [vault.Elder].
type elder struct {
	node  *Node
	peer  groups.NodeID
	vault record.VaultID
}

func (e *elder) path(what string) string { return "/vaults/" + e.vault.String() + "/" + what }

func (e *elder) founding(ctx context.Context) (*vault.Founding, error) {
	var t foundingText
	if err := e.node.getJSON(ctx, e.peer, e.path("founding"), nil, &t); err != nil {
		return nil, err
	}
	t.Keys = proof.Keys{Log: t.Log, Cosigner: t.Cosigner}
	return &t.Founding, nil
}

// maxAnswer bounds what is read of an answer: lines come in pieces of some megabytes, the
// artifacts that they mention may be as large as a group.
const maxAnswer = 2 << 30

// unpacked asks for something that comes compressed.
func (e *elder) unpacked(ctx context.Context, method, what string, query url.Values, body io.Reader) ([]byte, error) {
	r, _, err := e.node.request(ctx, e.peer, method, e.path(what), query, body)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	z, err := zstd.NewReader(r, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(64<<20))
	if err != nil {
		return nil, err
	}
	defer z.Close()
	return io.ReadAll(io.LimitReader(z, maxAnswer))
}

// Head implements [vault.Elder].
func (e *elder) Head(ctx context.Context) ([]byte, error) {
	return e.read(ctx, "head", nil, 64<<10)
}

// read asks for something small, and returns at most limit bytes of it.
func (e *elder) read(ctx context.Context, what string, query url.Values, limit int64) ([]byte, error) {
	body, _, err := e.node.request(ctx, e.peer, http.MethodGet, e.path(what), query, nil)
	if err != nil {
		return nil, err
	}
	defer body.Close()
	return io.ReadAll(io.LimitReader(body, limit))
}

// Lines implements [vault.Elder].
func (e *elder) Lines(ctx context.Context, from uint64) ([]byte, error) {
	return e.unpacked(ctx, http.MethodGet, "lines", url.Values{"from": {strconv.FormatUint(from, 10)}}, nil)
}

// Artifacts implements [vault.Elder].
func (e *elder) Artifacts(ctx context.Context, ids []record.ID) ([][]byte, error) {
	var ask bytes.Buffer
	for _, id := range ids {
		ask.WriteString(id.String() + "\n")
	}
	text, err := e.unpacked(ctx, http.MethodPost, "artifacts", nil, &ask)
	if err != nil {
		return nil, err
	}
	out := make([][]byte, 0, len(ids))
	for len(text) > 0 {
		_, size, n, err := block.ParseFrameHeader(text)
		if err == nil && size >= int64(len(text)-n) {
			err = fmt.Errorf("a frame of %d bytes is truncated", size)
		}
		if err != nil {
			return nil, fmt.Errorf("%w: artifacts of node %d: %w", base.ErrDamaged, e.peer, err)
		}
		out = append(out, text[n:n+int(size)])
		text = text[n+int(size)+1:]
	}
	return out, nil
}

// Ended implements [vault.Elder].
func (e *elder) Ended(ctx context.Context, class string, number uint64) (uint64, bool, error) {
	var b ended
	err := e.node.getJSON(ctx, e.peer, e.path("ended"), url.Values{"class": {class}, "number": {strconv.FormatUint(number, 10)}}, &b)
	return b.Count, b.Ended, err
}

// Block implements [vault.Elder].
func (e *elder) Block(ctx context.Context, b record.Block) (fsx.File, error) {
	body, size, err := e.node.request(ctx, e.peer, http.MethodGet, e.path("blocks/"+b.ID.Hex()), nil, nil)
	if err != nil {
		return nil, err
	}
	return &stream{body: body, size: size}, nil
}

// stream lets an answer be read like a file, from its beginning to its end.
type stream struct {
	fsx.File // nil: nothing writes to it
	body     io.ReadCloser
	size, at int64
}

func (s *stream) Size() (int64, error) { return s.size, nil }
func (s *stream) Close() error         { return s.body.Close() }

func (s *stream) ReadAt(p []byte, off int64) (int, error) {
	if off != s.at {
		return 0, fmt.Errorf("%w: a block in transfer was read at offset %d, but the stream is at offset %d", base.ErrInvalid, off, s.at)
	}
	n, err := io.ReadFull(s.body, p)
	s.at += int64(n)
	if errors.Is(err, io.ErrUnexpectedEOF) {
		err = io.EOF
	}
	return n, err
}
