package lanecmd

// This file presents a vault of a store or of a server as a lane's home.

import (
	"context"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/copy/delta"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/format/retain"
	"graven/internal/lanes"
	"graven/internal/local"
	"graven/internal/maintenance/filing"
)

// home is the vault that a command merges into.
type home struct {
	a      *cli.App
	ledger target.Ledger
	source delta.Source // for the deltas that devices get
	store  *store.Store // nil with --server

	reason  string // for each transaction with a receipt or a resolution
	subject string // for the values that home encrypts
}

// withHome opens home for writing.
func withHome(ctx context.Context, a *cli.App, fn func(*home) error) error {
	run := func(h *home) error {
		if _, err := h.ledger.Begin("", target.Filing{}); err != nil { // a wrong --actor or --sign
			return err
		}
		return fn(h)
	}
	return target.With(ctx, a, false, func(remote *target.Remote) error {
		source, err := remote.Source()
		if err != nil {
			return err
		}
		return run(&home{a: a, ledger: remote, source: source})
	}, func(v target.Stored) error {
		if lanes.IsLane(v.Vault) {
			return cli.Usage("vault %q of %s is a lane; run this command at its home, with --store or --server", v.Name(), a.Conf.Store)
		}
		if st := v.Vault.Status(); !st.Writable {
			return fmt.Errorf("vault %q: %w: %w", v.Name(), base.ErrReadOnly, st.Why)
		}
		return run(&home{a: a, ledger: v, source: delta.SourceOf(v.Vault), store: v.Store})
	})
}

// withInbox runs fn with the store that holds the mirror of a lane, and its directory. That is home's own store. With
// --server it is one in the user's state directory.
func (h *home) withInbox(ctx context.Context, mirror string, fn func(s *store.Store, dir string) error) error {
	if h.store != nil {
		return fn(h.store, h.a.Conf.Store)
	}
	state, err := target.StateDir(h.a)
	if err != nil {
		return err
	}
	dir := filepath.Join(state, mirror)
	s, err := local.OpenForSync(ctx, dir, target.WithMemory(ctx, h.a, base.Options{LockWait: h.a.LockWait()}))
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

// Rules implements [lanes.Home].
func (h *home) Rules(ctx context.Context) (filing.Rules, error) {
	return filing.Read(ctx, h.ledger.Retention())
}

// explained adds the reason of the command. It precedes the receipt or the resolution, which readers expect to be last.
func (h *home) explained(ops []lanes.HomeOp) []lanes.HomeOp {
	last := len(ops) - 1
	if h.reason == "" || retain.KindOf(&record.Op{Kind: record.OpPut, Space: record.SpaceUser, Key: ops[last].Key}) != retain.LaneOrigin {
		return ops
	}
	return slices.Insert(slices.Clone(ops), last, lanes.HomeOp{
		Op:   record.Op{Kind: record.OpAppend, Type: record.TypeReason},
		Open: func() (io.Reader, error) { return strings.NewReader(h.reason), nil },
	})
}

// aboutSubject returns the test for the values that get the data subject of the command.
func (h *home) aboutSubject(ctx context.Context, b *lanes.Batch) (about func(lanes.HomeOp) bool, err error) {
	var rules filing.Rules
	about = func(op lanes.HomeOp) bool {
		return op.HasValue() && !lanes.Reserved(op.Key) && (rules.Binding(op.Key).Encrypted || rules.Class(b.Class).Encrypt)
	}
	if h.subject != "" {
		if rules, err = h.Rules(ctx); err == nil && !slices.ContainsFunc(b.Ops, about) {
			err = cli.Usage("--data-subject applies only to --take lane, for values that have or are bound to an encrypted class")
		}
	}
	return about, err
}

// Commit implements [lanes.Home].
func (h *home) Commit(ctx context.Context, b *lanes.Batch) (uint64, error) {
	f := target.Filing{Class: b.Class, DataSubject: b.DataSubject}
	tx, err := h.ledger.Begin("", f)
	if err != nil {
		return 0, err
	}
	about, err := h.aboutSubject(ctx, b)
	if err != nil {
		return 0, err
	}
	for _, op := range h.explained(b.Ops) {
		var value target.Content
		if op.HasValue() {
			r, err := op.Open()
			if err == nil {
				value, err = h.ledger.StageKey(ctx, r, f, op.Key)
			}
			if err != nil {
				return 0, err
			}
			defer value.Discard() // does nothing if the transaction took it
		}
		if about(op) {
			value = h.ledger.Encrypted(value, target.Filing{DataSubject: h.subject})
		}
		switch {
		case op.Kind == record.OpPut:
			tx.Put(op.Key, value, vault.PutOptions{Type: op.Type, If: op.If})
		case op.Kind == record.OpAppend:
			tx.Append(value, op.Type)
		case op.Kind == record.OpDelete:
			tx.Delete(op.Key, vault.DeleteOptions{AllowAbsent: true, If: op.If})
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
