package lanecmd

// This file presents a vault of a store or of a server as a lane's home.

import (
	"context"
	"fmt"
	"path/filepath"

	"graven"
	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/service/lanes"
	"graven/local"
	"graven/record"
)

// home is the vault that a command merges into.
type home struct {
	a      *cli.App
	ledger target.Ledger
	source graven.Source // for the deltas that devices get
	store  *graven.Store // nil with --server
}

// withHome opens home for writing.
func withHome(ctx context.Context, a *cli.App, fn func(*home) error) error {
	run := func(h *home) error {
		if _, err := h.ledger.Begin("", target.Filing{}); err != nil { // a wrong --actor or --sign
			return err
		}
		return fn(h)
	}
	if a.Conf.Server != "" {
		remote, err := target.Dial(ctx, a)
		if err != nil {
			return err
		}
		source, err := target.Reach(a, a.Conf.Server, a.Conf.Vault)
		if err != nil {
			return err
		}
		return run(&home{a: a, ledger: remote, source: source})
	}
	return target.WithVaultInStore(ctx, a, false, func(s *graven.Store, v *graven.Vault) error {
		if lanes.IsLane(v) {
			return cli.Usage("vault %q of %s is a lane; run this command at its home, with --store or --server", v.Name(), a.Conf.Store)
		}
		if st := v.Status(); !st.Writable {
			return fmt.Errorf("vault %q: %w: %s", v.Name(), graven.ErrReadOnly, st.Why)
		}
		return run(&home{a, target.Stored{Vault: v, App: a}, v, s})
	})
}

// withInbox runs fn with the store that holds the mirror of a lane, and its directory. That is home's own store. With
// --server it is one in the user's state directory.
func (h *home) withInbox(ctx context.Context, mirror string, fn func(s *graven.Store, dir string) error) error {
	if h.store != nil {
		return fn(h.store, h.a.Conf.Store)
	}
	state, err := target.StateDir(h.a)
	if err != nil {
		return err
	}
	dir := filepath.Join(state, mirror)
	s, err := local.OpenForSync(ctx, dir, graven.Options{LockWait: h.a.Conf.LockWait})
	if err != nil {
		return err
	}
	return closing(s, func() error { return fn(s, dir) })
}

// View implements [lanes.Home].
func (h *home) View(ctx context.Context) (lanes.Reader, error) {
	if err := h.ledger.Refresh(ctx); err != nil {
		return nil, err
	}
	return target.LaneReader{View: h.ledger.View()}, ctx.Err()
}

// Commit implements [lanes.Home].
func (h *home) Commit(ctx context.Context, b *lanes.Batch) (uint64, error) {
	tx, err := h.ledger.Begin("", target.Filing{Class: b.Class})
	if err != nil {
		return 0, err
	}
	for _, op := range b.Ops {
		var value target.Content
		if op.HasValue() {
			r, err := op.Open()
			if err == nil {
				value, err = h.ledger.Stage(ctx, r, b.Class)
			}
			if err != nil {
				return 0, err
			}
			defer value.Discard() // does nothing if the transaction took it
		}
		switch {
		case op.Kind == record.OpPut:
			tx.Put(op.Key, value, graven.PutOptions{Type: op.Type, If: op.If})
		case op.Kind == record.OpAppend:
			tx.Append(value, op.Type)
		case op.Kind == record.OpDelete:
			tx.Delete(op.Key, graven.DeleteOptions{AllowAbsent: true, If: op.If})
		case op.If != nil:
			tx.Require(op.Key, *op.If)
		default:
			tx.RequireUnchanged(op.From, op.To, op.Since)
		}
	}
	r, err := h.ledger.Commit(context.WithoutCancel(ctx), tx)
	if err != nil {
		return 0, err
	}
	return r.Seq, nil
}
