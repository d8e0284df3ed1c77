package anchors

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"connectrpc.com/connect"

	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/format/proof/anchor"
	"graven/internal/format/record/anchoring"
	"graven/internal/util/cleartext"
	"graven/internal/wire/ledgerpb"
	"graven/internal/wire/ledgerpb/ledgerpbconnect"
	"graven/internal/wire/tlog"
)

// otherLog is a log that takes checkpoints.
type otherLog interface {
	// try checks that the log has a checkpoint under its key. It submits nothing.
	try(ctx context.Context) error
	// submit returns the tlog-proof for a signed checkpoint, which the caller must verify.
	submit(ctx context.Context, head proof.Checkpoint, note []byte) ([]byte, error)
}

func (a *Anchorer) open(l anchoring.Log, key proof.VKey) (_ otherLog, err error) {
	address := strings.TrimRight(l.URL, "/")
	if l.Vault == "" {
		return &tileLog{a.options.Client, address, key}, nil
	}
	other := &vaultLog{vault: l.Vault, key: key}
	other.api = ledgerpbconnect.NewLedgerServiceClient(a.options.Client, address, connect.WithReadMaxBytes(2*anchor.MaxReceipt))
	if a.options.Token != nil {
		other.token, err = a.options.Token()
	}
	if other.token != "" {
		err = cleartext.Check(address)
	}
	return other, err
}

// vaultLog is a vault of a Graven server.
type vaultLog struct {
	api          ledgerpbconnect.LedgerServiceClient
	vault, token string
	key          proof.VKey
}

func authorized[T any](token string, message *T) *connect.Request[T] {
	r := connect.NewRequest(message)
	r.Header().Set("User-Agent", "graven-anchor") // with Connect's own, a server of 0.5.0 refuses to write to an encrypted class
	if token != "" {
		r.Header().Set("Authorization", "Bearer "+token)
	}
	return r
}

// refusal says where the token comes from, in place of the server's advice for HTTP clients.
func refusal(err error) error {
	const source = "give a token that may write to that vault in GRAVEN_ANCHOR_TOKEN or with --anchor-token-file, on the host that has this vault"
	switch connect.CodeOf(err) {
	case connect.CodeUnauthenticated:
		return errors.New("it does not accept the access token, or none was given; " + source)
	case connect.CodePermissionDenied:
		return fmt.Errorf("%.500v; %s", err, source)
	}
	return fmt.Errorf("%.500v", err)
}

func (l *vaultLog) try(ctx context.Context) error {
	answer, err := l.api.Prove(ctx, authorized(l.token, &ledgerpb.ProveRequest{Vault: l.vault, Subject: "size:1"}))
	if err != nil {
		return refusal(err)
	}
	v, err := proof.NewVerifier(l.key.String())
	if err == nil {
		_, err = v.Verify([]byte(answer.Msg.Proof))
	}
	return err
}

func (l *vaultLog) submit(ctx context.Context, head proof.Checkpoint, note []byte) ([]byte, error) {
	put := &ledgerpb.Put{Key: anchor.Key(head, note), Value: &ledgerpb.Put_Bytes{Bytes: note}, Type: "text/plain; charset=utf-8"}
	answer, err := l.api.Commit(ctx, authorized(l.token, &ledgerpb.CommitRequest{
		Vault: l.vault, Ops: []*ledgerpb.Op{{Op: &ledgerpb.Op_Put{Put: put}}}, Prove: true,
		Id: fmt.Sprintf("%x", sha256.Sum256(note)), // after a crash, the same checkpoint gets its first record again
	}))
	if err != nil {
		return nil, refusal(err)
	}
	return []byte(answer.Msg.Proof), nil
}

// tileLog is a C2SP tlog-tiles log that answers a POST to /add with the entry's index.
type tileLog struct {
	client *http.Client
	prefix string
	key    proof.VKey
}

// The pause between requests for the checkpoint doubles from firstPoll to lastPoll.
const firstPoll, lastPoll = 20 * time.Millisecond, 2 * time.Second

func (l *tileLog) request(ctx context.Context, method, path string, body []byte) ([]byte, error) {
	r, err := http.NewRequestWithContext(ctx, method, l.prefix+"/"+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	if body != nil {
		r.Header.Set("Content-Type", "application/octet-stream")
	}
	answer, err := l.client.Do(r)
	if err != nil {
		return nil, err
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(io.LimitReader(answer.Body, proof.MaxNote+1))
	switch {
	case answer.StatusCode != http.StatusOK:
		return nil, fmt.Errorf("%s /%s: status %d: %.100q", method, path, answer.StatusCode, bytes.TrimSpace(text))
	case len(text) > proof.MaxNote:
		return nil, fmt.Errorf("%s /%s: the answer has more than %d bytes", method, path, proof.MaxNote)
	}
	return text, err
}

func (l *tileLog) openCheckpoint(note []byte) (proof.Checkpoint, error) {
	origin, _, _ := bytes.Cut(note, []byte("\n"))
	c, _, err := proof.OpenLog(note, string(origin), l.key)
	return c, err
}

func (l *tileLog) try(ctx context.Context) error {
	note, err := l.request(ctx, http.MethodGet, "checkpoint", nil)
	if _, unreachable := errors.AsType[*url.Error](err); err != nil && !unreachable {
		return fmt.Errorf("%w; if this is a Graven server, give its address alone and name the vault with --log-vault", err)
	}
	if err == nil {
		_, err = l.openCheckpoint(note)
	}
	return err
}

func (l *tileLog) submit(ctx context.Context, _ proof.Checkpoint, entry []byte) ([]byte, error) {
	answer, err := l.request(ctx, http.MethodPost, "add", entry)
	if err != nil {
		return nil, err
	}
	index, err := tlog.ParseSize(bytes.TrimSpace(answer))
	if err != nil {
		return nil, fmt.Errorf("it answered the submission with %.100q, not with an index", answer)
	}
	head, note, err := l.await(ctx, index)
	if err != nil {
		return nil, err
	}
	tiles := tlog.Log(func(path string) ([]byte, error) { return l.tile(ctx, path) })
	path, err := merkle.InclusionProof(index, head.Size, tiles.Hashes(head.Size))
	if err != nil {
		return nil, err
	}
	return proof.EncodeRecordProof(entry, index, path, note), nil
}

// await returns the first checkpoint that covers an index. The entry is submitted by now, so a failed request is repeated.
func (l *tileLog) await(ctx context.Context, index uint64) (proof.Checkpoint, []byte, error) {
	for pause := firstPoll; ; pause = min(2*pause, lastPoll) {
		note, failure := l.request(ctx, http.MethodGet, "checkpoint", nil)
		if failure == nil {
			head, err := l.openCheckpoint(note)
			if err != nil || head.Size > index {
				return head, note, err
			}
			failure = fmt.Errorf("its checkpoint has size %d", head.Size)
		}
		select {
		case <-ctx.Done():
			return proof.Checkpoint{}, nil, fmt.Errorf("waiting for entry %d: %w", index, failure)
		case <-time.After(pause):
		}
	}
}

// tile reads a tile. A log may delete a partial tile once the full one exists, which begins with the same hashes.
func (l *tileLog) tile(ctx context.Context, path string) ([]byte, error) {
	tile, err := l.request(ctx, http.MethodGet, path, nil)
	full, _, partial := strings.Cut(path, ".p/")
	if err == nil || !partial {
		return tile, err
	}
	_, width, _, _ := merkle.ParseTilePath(path)
	if tile, missing := l.request(ctx, http.MethodGet, full, nil); missing == nil && len(tile) == merkle.TileWidth*merkle.HashSize {
		return tile[:width*merkle.HashSize], nil
	}
	return nil, err
}
