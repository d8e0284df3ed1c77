package cluster

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"

	"graven/internal/copy/transfer"
	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/format/record"
)

// A node that does not have a vault copies a peer's files and verifies them; see package transfer. It replays the
// ledger from its first record only if no peer has intact files.

// silentFor is how long a peer may send nothing before a copy gives it up.
const silentFor = 20 * time.Second

// maxListing bounds a listing in bytes.
const maxListing = 256 << 20

// genesisOf returns the leaf hash of a vault's first record.
func genesisOf(f *vault.Founding) record.ID {
	line, _, _ := bytes.Cut(f.Lines, []byte{'\n'})
	return record.ID(merkle.LeafHash(line))
}

// hasOtherGenesis reports whether the first line in a replica's folder is known to differ from the cluster's.
func (s *shard) hasOtherGenesis(r *replica) bool {
	f, err := s.node.store.VaultDir(r.name).Open(vaultdir.LogName(0))
	if err != nil {
		return false
	}
	defer f.Close()
	line, err := bufio.NewReader(io.NewSectionReader(f, 0, record.MaxLine+1)).ReadBytes('\n')
	return err == nil && r.genesis != (record.ID{}) && r.genesis != record.ID(merkle.LeafHash(line[:len(line)-1]))
}

// obtain makes the vault of a replica that has none, from a peer. With replay it avoids the peer's index and state.
func (s *shard) obtain(r *replica, e *elder, replay bool) error {
	if !replay {
		return s.copyVault(r, e, false)
	}
	f, err := e.founding(s.node.ctx)
	if err == nil {
		err = s.node.leaveKeysToSigner(&f.Keys)
	}
	if err != nil {
		return err
	}
	if !f.Replayable() {
		return s.copyVault(r, e, true)
	}
	if g, _, _, err := f.Read(); err != nil || g.Vault != r.id || g.Name != r.name || r.genesis != (record.ID{}) && r.genesis != genesisOf(f) {
		return fmt.Errorf("%w: node %d has another first record of vault %q than the cluster's log", base.ErrDamaged, e.peer, r.name)
	}
	store := s.node.store
	if err := store.DiscardStage(r.name); err != nil {
		return err
	}
	return store.Plant(f)
}

func (s *shard) copyVault(r *replica, e *elder, rebuild bool) error {
	n := s.node
	o := transfer.Options{Name: r.name, Vault: r.id, Genesis: r.genesis, Rebuild: rebuild, Evicted: n.opts.Evicts}
	if r.held.Load() && r.moves == 0 {
		// It is being taken in, and may be written once a majority has its records. So its data keys come first.
		o.Prepare = func(l *ledger.Ledger) error {
			l.DataKeys = ledger.NewDataKeys(l)
			defer l.DataKeys.Ring.Close()
			_, err := e.pullRing(n.ctx, r.name, l.DataKeys.Ring)
			return err
		}
	}
	done, err := transfer.Copy(n.ctx, n.store, copySource{e}, o)
	switch {
	case err == nil:
		n.opts.Logger.Warn("the replica has started from a verified snapshot of a peer", "vault", r.name, "peer", e.peer, "records", done.Size, "replayed", done.Replayed, "bytes", done.Received)
	case errors.Is(err, base.ErrDamaged):
		n.opts.Logger.Error("a peer's copy of a vault failed verification; run graven check on that node", "vault", r.name, "peer", e.peer, "err", err)
	case errors.Is(err, base.ErrFull) && n.opts.Evicts:
		if err := s.evictAside(r, copySource{e}); err != nil {
			n.opts.Logger.Warn("cannot evict blocks of a retired replica; delete its folder under aside/ to free the disk", "vault", r.name, "err", err)
		}
	}
	return err
}

// copySource is a [transfer.Peer].
type copySource struct{ *elder }

func (c copySource) Listing(ctx context.Context) (*transfer.Listing, error) {
	query := url.Values{}
	if c.node.opts.Evicts {
		query.Set("evicted", "1")
	}
	body, err := c.watched(ctx, http.MethodGet, "listing", query, nil)
	if err != nil {
		return nil, err
	}
	defer body.Close()
	text, err := io.ReadAll(io.LimitReader(body, maxListing))
	if err != nil {
		return nil, err
	}
	list := new(transfer.Listing)
	if err := json.Unmarshal(text, list); err != nil {
		return nil, fmt.Errorf("%w: the listing of node %d: %w", base.ErrDamaged, c.peer, err)
	}
	return list, nil
}

func (c copySource) Open(ctx context.Context, p transfer.Part) (io.ReadCloser, error) {
	text, err := json.Marshal(p)
	if err != nil {
		return nil, err
	}
	return c.watched(ctx, http.MethodPost, "file", nil, bytes.NewReader(text))
}

func (c copySource) Keys(ctx context.Context) (proof.Keys, error) {
	ctx, cancel := context.WithTimeout(ctx, silentFor)
	defer cancel()
	f, err := c.founding(ctx)
	if err != nil {
		return proof.Keys{}, err
	}
	if f.Keys.Log.SKey == "" && c.node.vaults.Signer == nil {
		return proof.Keys{}, fmt.Errorf("%w: a signer holds the signing keys of node %d; give this node a signer with the same keys", base.ErrConflict, c.peer)
	}
	return f.Keys, c.node.leaveKeysToSigner(&f.Keys)
}

// watched sends a request that ends when the peer is silent for too long.
func (c copySource) watched(ctx context.Context, method, what string, query url.Values, body io.Reader) (io.ReadCloser, error) {
	ctx, cancel := context.WithCancel(ctx)
	w := &watchedBody{cancel: cancel, timer: time.AfterFunc(silentFor, cancel)}
	var err error
	w.body, _, err = c.node.request(ctx, c.peer, method, c.path(what), query, body)
	if w.timer.Stop(); err != nil {
		cancel()
		return nil, err
	}
	return w, nil
}

type watchedBody struct {
	body   io.ReadCloser
	timer  *time.Timer // runs during a read
	cancel context.CancelFunc
}

func (w *watchedBody) Read(p []byte) (int, error) {
	w.timer.Reset(silentFor)
	defer w.timer.Stop()
	return w.body.Read(p)
}

func (w *watchedBody) Close() error {
	defer w.cancel()
	return w.body.Close()
}

func serveListing(v *vault.Vault, w http.ResponseWriter, r *http.Request) error {
	describe := transfer.List
	if r.URL.Query().Has("evicted") {
		describe = transfer.ListEvicted
	}
	list, err := describe(r.Context(), v)
	if err != nil {
		return err
	}
	return json.NewEncoder(w).Encode(list)
}

func serveFile(v *vault.Vault, w http.ResponseWriter, r *http.Request) error {
	var p transfer.Part
	if err := json.NewDecoder(io.LimitReader(r.Body, 4096)).Decode(&p); err != nil {
		return fmt.Errorf("%w: %w", base.ErrInvalid, err)
	}
	to := &startedWriter{to: w}
	err := transfer.Send(v.Ledger(), p, to)
	switch {
	case err == nil || !to.started:
		return err
	case errors.Is(err, base.ErrDamaged):
		return nil // a short answer tells the receiver that this file is damaged
	}
	panic(http.ErrAbortHandler)
}

// startedWriter notes whether an answer has begun, after which it cannot become an error.
type startedWriter struct {
	to      io.Writer
	started bool
}

func (w *startedWriter) Write(p []byte) (int, error) {
	w.started = true
	return w.to.Write(p)
}
