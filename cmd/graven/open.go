package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"graven"
	"graven/local"
	"graven/reads"
)

// open opens the store, for reading or for writing.
func (a *app) open(ctx context.Context, readOnly bool) (*graven.Store, error) {
	o, err := a.withKeys(ctx, graven.Options{
		ReadOnly: readOnly, LockWait: a.conf.LockWait,
		// A command that ends soon records what it was asked for, and no more.
		SnapshotCommits: -1, SnapshotEvery: -1,
	})
	if err != nil {
		return nil, err
	}
	return a.openWith(ctx, o)
}

// openWith opens the store of this machine alone.
func (a *app) openWith(ctx context.Context, o graven.Options) (*graven.Store, error) {
	if err := wantDirectory("--store", a.conf.Store); err != nil {
		return nil, err
	}
	if err := ofNoCluster(a.conf.Store); err != nil && !o.ReadOnly {
		return nil, err
	}
	return local.Open(ctx, a.conf.Store, o)
}

// withStore runs fn with the store and closes it.
func (a *app) withStore(ctx context.Context, readOnly bool, fn func(*graven.Store) error) (err error) {
	if a.conf.Server != "" {
		return usage("this command needs the store's files: run it on the machine that serves %s, with --store DIR", a.conf.Server)
	}
	s, err := a.open(ctx, readOnly)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	return fn(s)
}

// withVault runs fn with the chosen vault and closes the store.
func (a *app) withVault(ctx context.Context, readOnly bool, fn func(*graven.Vault) error) error {
	if _, is := reads.Of(a.conf.Vault); is && !readOnly {
		return usage("vault %q is a read ledger: it records who read another vault, and only a server can write to it", a.conf.Vault)
	}
	return a.withStore(ctx, readOnly, func(s *graven.Store) error {
		v, err := s.Vault(ctx, a.conf.Vault)
		if err != nil {
			return err
		}
		st := v.Status()
		for _, what := range st.Recovered {
			a.talk("recovered: %s", oneLine(what))
		}
		for _, what := range st.Notes {
			a.talk("note: %s", oneLine(what))
		}
		if err := a.checkRequiredKey(ctx, v); err != nil {
			return err
		}
		return fn(v)
	})
}

// withLedger runs fn with the chosen vault, be it of the store or of a server.
func (a *app) withLedger(ctx context.Context, readOnly bool, fn func(ledger) error) error {
	if a.conf.Server != "" {
		r, err := a.dial(ctx)
		if err != nil {
			return err
		}
		return fn(r)
	}
	return a.withVault(ctx, readOnly, func(v *graven.Vault) error { return fn(stored{v, a}) })
}

// withView runs fn with the vault as of AT (empty: now). What fn prints is
// buffered.
func (a *app) withView(ctx context.Context, at string, fn func(view) error) error {
	return a.withLedgerAt(ctx, at, func(_ ledger, w view) error { return fn(w) })
}

// withLedgerAt is withView for who needs the vault too.
func (a *app) withLedgerAt(ctx context.Context, at string, fn func(ledger, view) error) error {
	return a.withLedger(ctx, true, func(v ledger) error {
		w := v.View()
		if at != "" {
			var err error
			if w, err = viewAt(w, at, a.now); err != nil {
				return err
			}
		}
		return a.buffered(func() error { return fn(v, w) })
	})
}

// nodeFile is in the store of each node.
const nodeFile = "cluster/node.json"

// ofNoCluster refuses to write to the store of a node by itself: the other nodes would not know.
func ofNoCluster(store string) error {
	if _, err := os.Stat(filepath.Join(store, nodeFile)); err != nil {
		return nil // what else is wrong, whoever opens it says
	}
	return withHint(
		fmt.Errorf("store %s: %w: it belongs to a cluster node", store, graven.ErrReadOnly),
		"Run it with graven serve --cluster TICKET, and write through a node with --server URL.",
	)
}

// vaults are the names of those that the store or the server has.
func (a *app) vaults(ctx context.Context) (names []string, err error) {
	if a.conf.Server != "" {
		return a.remoteVaults(ctx)
	}
	err = a.withStore(ctx, true, func(s *graven.Store) (err error) {
		names, err = s.Vaults(ctx)
		return err
	})
	return names, err
}
