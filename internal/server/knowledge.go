package server

// A server that was started on an older copy of its store cannot tell. Its next commit would sign a second history. A
// verifying client can tell, so it sends what it knows with each write. The claim affects only that client's request,
// and therefore needs no signature.

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync/atomic"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/merkle"
	"graven/internal/format/record"
	"graven/internal/server/routes"
)

// knownHead is the newest checkpoint that the client of a request has verified. It is zero if the request names none.
type knownHead struct {
	vault string
	size  uint64
	root  merkle.Hash
	held  atomic.Bool // the vault has it, so the later writes of a stream need no check
}

func (k *knownHead) parse(h http.Header) error {
	text, given := routes.Preference(h, routes.PreferKnown)
	if !given {
		return nil
	}
	var root string
	_, err := fmt.Sscanf(text+"\n", "%s %d %s\n", &k.vault, &k.size, &root)
	if err == nil {
		k.root, err = merkle.ParseHash(root)
	}
	if err != nil || k.size == 0 {
		return invalid(`Prefer: %s=%.200q: expected "VAULT SIZE ROOT", with the size and the root of a checkpoint`, routes.PreferKnown, text)
	}
	return nil
}

// knownSizeKey is the context key for the field known_size of a transaction.
type knownSizeKey struct{}

// checkKnowledge refuses a request whose client knows records that the vault lacks.
func (s *Server) checkKnowledge(ctx context.Context, v *vault.Vault) error {
	size, _ := ctx.Value(knownSizeKey{}).(uint64)
	var head *knownHead
	if b, ok := ctx.Value(bodyKey{}).(*body); ok && b.known.vault == v.Name() && !b.known.held.Load() {
		head, size = &b.known, max(size, b.known.size)
	}
	w, err := s.viewWith(ctx, v, size)
	switch {
	case err != nil:
		return err
	case w.Size() < size && v.Status().Mirror != "": // it may lag, and refuses every write itself
		return nil
	case size > 0 && slices.ContainsFunc(w.Authority().Predecessors(), func(p record.Predecessor) bool { return size <= p.Size }):
		return s.contradicted(ctx, v, fmt.Errorf("%w: the client knows only an earlier origin of the log", base.ErrOtherKey))
	case w.Size() < size:
		return s.contradicted(ctx, v, fmt.Errorf("%w: the client knows %d records, but the server has %d", base.ErrLost, size, w.Size()))
	case head == nil:
		return nil
	}
	own, err := w.HeadAt(head.size)
	if errors.Is(err, base.ErrNotFound) || err == nil && own.Root != head.root {
		return s.contradicted(ctx, v, fmt.Errorf("%w: the client knows another history of the first %d records", base.ErrFork, head.size))
	}
	head.held.Store(err == nil)
	return err
}

// viewWith returns the newest view. A node with fewer than size records first catches up with its cluster.
func (s *Server) viewWith(ctx context.Context, v *vault.Vault, size uint64) (*ledger.View, error) {
	if w := v.View(); w.Size() >= size || s.opts.Cluster == nil {
		return w, nil
	}
	v, err := s.find(context.WithValue(ctx, demandKey{}, demand{}), v.Name())
	if err != nil {
		return nil, err
	}
	return v.View(), nil
}

// contradicted tells the operator of a refusal, and returns it with advice.
func (s *Server) contradicted(ctx context.Context, v *vault.Vault, err error) error {
	s.contradictions.Do(func() {
		s.opts.Logger.WarnContext(ctx, "refused a write; if this store is an older copy, stop the server", "vault", v.Name(), "err", err)
	})
	if earlier := v.View().Authority().Predecessors(); len(earlier) > 0 {
		return fmt.Errorf("vault %q: %w; nothing was written. The log continues under a new origin after a loss: %v. To follow it, give the client the new verifier key. If it has that key, the server may have an older copy of its store", v.Name(), err, earlier[len(earlier)-1])
	}
	return fmt.Errorf("vault %q: %w; nothing was written; check whether the server was started on an older copy of its store", v.Name(), err)
}
