package cluster

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"

	"github.com/klauspost/compress/zstd"

	"graven/internal/cluster/groups"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/storage/block"
)

// Handler answers the requests of peers; who says which peer sent one. See peer.go for what
// they ask.
func (n *Node) Handler(who func(*http.Request) groups.NodeID) http.Handler {
	mux := http.NewServeMux()
	handle := func(pattern string, serve func(w http.ResponseWriter, r *http.Request) error) {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			if err := n.releases.refusal(who(r)); err != nil && r.URL.Path != releasePath {
				refuse(w, fmt.Errorf("%w: %w", base.ErrBusy, err))
			} else if err := serve(w, r); err != nil {
				refuse(w, err)
			}
		})
	}
	// What belongs to a vault, its keys too, is for nodes of its region alone.
	inRegion := func(pattern string, serve func(w http.ResponseWriter, r *http.Request) error) {
		handle(pattern, func(w http.ResponseWriter, r *http.Request) error {
			if err := n.directory.admit(who(r), n.regionNow()); err != nil {
				return err
			}
			return serve(w, r)
		})
	}
	opened := func(pattern string, serve func(v *vault.Vault, w http.ResponseWriter, r *http.Request) error) {
		inRegion(pattern, func(w http.ResponseWriter, r *http.Request) error {
			rep, v, err := n.replicaOf(r.PathValue("vault"))
			if rep != nil && v == nil && r.Method != http.MethodPut { // who lacks more can have what there is
				v = rep.open.Load()
			}
			if v == nil {
				return err
			}
			return serve(v, w, r)
		})
	}
	handle("GET "+beganPath, func(w http.ResponseWriter, r *http.Request) error { return n.serveBegan(who(r), w, r) })
	handle("GET /nodes", n.serveNodes)
	handle("GET "+releasePath, func(w http.ResponseWriter, r *http.Request) error { return n.releases.serve(who(r), w, r) })
	n.memberRoutes(handle)
	handle("POST /health", func(w http.ResponseWriter, r *http.Request) error { return n.watchdog.serveHealth(who(r), w, r) })
	handle("POST /groups/{group}/held", n.serveHeld)
	handle("GET /nodes/{node}/counts", n.serveCounts)
	handle("POST /groups/{group}/leader", func(_ http.ResponseWriter, r *http.Request) error { return n.serveTakeOver(who(r), r) })
	handle("POST /groups/{group}/yield", func(_ http.ResponseWriter, r *http.Request) error { return n.spreader.serveYield(who(r), r) })
	handle("POST /shards/{shard}/vaults", n.serveCreate)
	handle("POST /shards/{shard}/taken", n.serveTaken)
	handle("POST /directory", func(w http.ResponseWriter, r *http.Request) error { return n.serveDirectory(who(r), w, r) })
	inRegion("GET /ending", n.serveEnding)
	inRegion("GET /tombstone", n.serveTombstone)
	inRegion("PUT /keys/{vault}", n.serveTakeKeys)
	inRegion("GET /keys/{vault}", n.serveKeys)
	inRegion("/services/{service}", n.serveService)
	inRegion("POST /mirrors/{what}", func(w http.ResponseWriter, r *http.Request) error { return n.serveMirror(who(r), w, r) })
	inRegion("POST /cosign", n.cosigning.serveCosign)
	n.cosigning.routeWitnesses(inRegion)
	opened("POST /vaults/{vault}/commit", func(v *vault.Vault, w http.ResponseWriter, r *http.Request) error {
		n.loop.awaited.Store(true)
		return serveCommit(v, w, r)
	})
	opened("POST /vaults/{vault}/commit-facts", serveCommit)
	opened("GET /vaults/{vault}/founding", serveFounding)
	opened("GET /vaults/{vault}/head", serveHead)
	opened("GET /vaults/{vault}/size", serveSize)
	opened("GET /vaults/{vault}/listing", serveListing)
	opened("POST /vaults/{vault}/file", serveFile)
	opened("GET /vaults/{vault}/lines", serveLines)
	opened("POST /vaults/{vault}/artifacts", serveArtifacts)
	opened("GET /vaults/{vault}/ended", serveEnded)
	opened("GET /vaults/{vault}/blocks/{id}", serveBlock)
	inRegion("PUT /vaults/{vault}/blocks/{id}", n.serveBrought)
	opened("GET /vaults/{vault}/keyring", n.serveBatches)
	opened("GET /vaults/{vault}/keyring/{batch}", serveBatch)
	opened("PUT /vaults/{vault}/keyring/{batch}", serveTakeBatch)
	opened("GET /vaults/{vault}/shredded", n.serveShredded)
	opened("GET /vaults/{vault}/drafts", serveDrafts)
	opened("POST /vaults/{vault}/snapshots", serveMakeSnapshot)
	opened("PUT /vaults/{vault}/snapshots", serveKeepSnapshot)
	opened("DELETE /vaults/{vault}/snapshots", serveDropSnapshot)
	opened("GET /vaults/{vault}/manifest", serveManifest)
	opened("GET /vaults/{vault}/clock", serveClock)
	opened("GET /vaults/{vault}/signing-keys", n.serveMayRotate)
	opened("POST /vaults/{vault}/signer", servePrepareSigner)
	inRegion("GET /signer/first-keys", n.serveFirstKeys)
	inRegion("POST /signer/begin", n.serveBegin)
	inRegion("GET /vaults/{vault}/signing-keys/{set}", func(w http.ResponseWriter, r *http.Request) error { return n.serveSigningKeys(who(r), w, r) })
	inRegion("PUT /vaults/{vault}/signing-keys/{set}", func(_ http.ResponseWriter, r *http.Request) error { return n.serveTakeSigningKeys(who(r), r) })
	return mux
}

// replicaOf finds a replica of this node, and its vault, which the replica may lose at any moment. With
// an error the vault is nil, and the replica, if there is one, lacks something.
func (n *Node) replicaOf(id string) (*replica, *vault.Vault, error) {
	vault, err := record.ParseVaultID(id)
	if err != nil {
		return nil, nil, fmt.Errorf("%w: %w", base.ErrInvalid, err)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	incomplete := n.lent[vault]
	for _, s := range n.shards {
		s.mu.RLock()
		r := s.vaults[vault]
		s.mu.RUnlock()
		if r == nil || r.shadow {
			continue
		}
		if v := r.vault.Load(); v != nil {
			return r, v, nil
		}
		incomplete = r
	}
	// Peers know from the directory that it belongs here: this node has just started, or is making it.
	return incomplete, nil, fmt.Errorf("vault %v: %w", vault, errNotHere)
}

// maxForwarded bounds a transaction of another replica: its values and op lines.
const maxForwarded = 2*vault.MaxInline + 64<<20

func serveCommit(v *vault.Vault, w http.ResponseWriter, r *http.Request) error {
	text, err := io.ReadAll(io.LimitReader(r.Body, maxForwarded))
	if err != nil {
		return err
	}
	return answerForwarded(r.Context(), w, v, text)
}

func serveFounding(v *vault.Vault, w http.ResponseWriter, _ *http.Request) error {
	f, err := v.Founding()
	if err != nil {
		return err
	}
	return json.NewEncoder(w).Encode(foundingText{*f, f.Keys.Log, f.Keys.Cosigner})
}

func serveHead(v *vault.Vault, w http.ResponseWriter, _ *http.Request) error {
	head := v.Head()
	if len(head) == 0 {
		return fmt.Errorf("vault %q: %w: it has not caught up with its signer", v.Name(), errNotHere)
	}
	_, err := w.Write(head)
	return err
}

func serveLines(v *vault.Vault, w http.ResponseWriter, r *http.Request) error {
	from, err := strconv.ParseUint(r.URL.Query().Get("from"), 10, 64)
	if err != nil {
		return fmt.Errorf("from=%q: %w", r.URL.Query().Get("from"), base.ErrInvalid)
	}
	lines, err := v.Lines(from)
	if err != nil {
		return err
	}
	return compressed(w, lines)
}

// compressed answers with something that is all there: so damage that was met on the way to it is
// an error, and not an answer that breaks off.
func compressed(w io.Writer, text []byte) error {
	z, err := zstd.NewWriter(w, zstd.WithEncoderConcurrency(1), zstd.WithEncoderLevel(zstd.SpeedFastest))
	if err != nil {
		return err
	}
	_, err = z.Write(text)
	return errors.Join(err, z.Close())
}

// maxIDs bounds how many artifacts one request asks for.
const maxIDs = 1 << 20

func serveArtifacts(v *vault.Vault, w http.ResponseWriter, r *http.Request) error {
	var ids []record.ID
	asked := map[record.ID]bool{}
	for lines := bufio.NewScanner(r.Body); lines.Scan(); {
		id, err := record.ParseID(lines.Text())
		if asked[id] = true; len(asked) == len(ids) { // it would be there twice in the answer
			err = errors.New("the artifact is listed twice")
		}
		if err != nil || len(ids) == maxIDs {
			return fmt.Errorf("artifact %q, number %d of at most %d: %w", lines.Text(), len(ids)+1, maxIDs, errors.Join(base.ErrInvalid, err))
		}
		ids = append(ids, id)
	}
	var frames []byte // who asks sees to it that it is not too much
	for _, id := range ids {
		b, err := v.Artifacts([]record.ID{id})
		if err != nil {
			return err
		}
		frames = block.AppendFrame(frames, block.Artifact{ID: id, Bytes: b[0]})
	}
	return compressed(w, frames)
}

func serveEnded(v *vault.Vault, w http.ResponseWriter, r *http.Request) error {
	q := r.URL.Query()
	number, err := strconv.ParseUint(q.Get("number"), 10, 64)
	if err != nil {
		return fmt.Errorf("number=%q: %w", q.Get("number"), base.ErrInvalid)
	}
	var e ended
	e.Count, e.Ended = v.Ended(q.Get("class"), number)
	return json.NewEncoder(w).Encode(e)
}

func serveBlock(v *vault.Vault, w http.ResponseWriter, r *http.Request) error {
	id, err := record.ParseID("sha256:" + r.PathValue("id"))
	if err != nil {
		return fmt.Errorf("%w: %w", base.ErrInvalid, err)
	}
	f, err := v.OpenBlock(record.Block{ID: id})
	if err != nil {
		return err
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return err
	}
	w.Header().Set("Content-Length", strconv.FormatInt(size, 10))
	_, err = io.Copy(w, io.NewSectionReader(patient{r.Context(), f}, 0, size))
	if err != nil {
		panic(http.ErrAbortHandler)
	}
	return nil
}

// serveBrought takes a chunk block that goes ahead of its group.
func (n *Node) serveBrought(w http.ResponseWriter, r *http.Request) error {
	rep, v, err := n.replicaOf(r.PathValue("vault"))
	if err != nil {
		return err
	}
	q := r.URL.Query()
	b := record.Block{Class: q.Get("class")}
	var errs []error
	b.ID, err = record.ParseID("sha256:" + r.PathValue("id"))
	errs = append(errs, err)
	b.Size, err = strconv.ParseUint(q.Get("size"), 10, 53)
	errs = append(errs, err)
	b.Count, err = strconv.ParseUint(q.Get("count"), 10, 53)
	errs = append(errs, err)
	term, err := strconv.ParseUint(q.Get("term"), 10, 64)
	if err = errors.Join(append(errs, err)...); err != nil {
		return fmt.Errorf("%w: %w", base.ErrInvalid, err)
	}
	body, end := rep.arriving.watch(b.ID, r.Body)
	defer end()
	return rep.shard.brought.take(v, b, term, &stream{body: body, size: int64(b.Size)})
}
