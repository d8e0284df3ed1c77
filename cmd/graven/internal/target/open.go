package target

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"graven/cmd/graven/internal/cli"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/notice"
	"graven/internal/lanes"
	"graven/internal/local"
	"graven/internal/server/reads"
)

// commandOptions open the store for one command, for reading or for writing.
func commandOptions(ctx context.Context, a *cli.App, readOnly bool) (base.Options, error) {
	return WithKeys(ctx, a, base.Options{
		ReadOnly: readOnly, LockWait: a.LockWait(),
		// A command that ends soon records what it was asked for, and no more.
		SnapshotCommits: -1, SnapshotEvery: -1,
	})
}

// WithMemory gives a store the command's memory budget, and shows its recovery. [WithKeys] includes it.
func WithMemory(ctx context.Context, a *cli.App, o base.Options) base.Options {
	a.Conf.LimitHeap(ctx)
	o.Memory = a.Conf.MemoryBudget()
	o.Recovering = a.Recovering(ctx)
	return o
}

// OpenWith opens the store of this machine alone.
func OpenWith(ctx context.Context, a *cli.App, o base.Options) (*store.Store, error) {
	if err := cli.WantDirectory("--store", a.Conf.Store); err != nil {
		return nil, err
	}
	if err := OfNoCluster(a.Conf.Store); err != nil && !o.ReadOnly {
		return nil, err
	}
	return local.OpenWithArchive(ctx, a.Conf.Store, ArchiveReader(ctx), o)
}

// Unlock is [store.Store.Unlock] for a command that copies a vault. It calls [RequireRecovered].
func Unlock(ctx context.Context, a *cli.App, s *store.Store, name string) error {
	err := s.Unlock(ctx, name)
	RequireRecovered(a, s, name)
	return err
}

// RequireRecovered lets a command finish its copy of a vault, and then fail if that may lack acknowledged writes.
func RequireRecovered(a *cli.App, s *store.Store, name string) {
	if why := s.Unrecovered(name); why != "" {
		a.FallShort(fmt.Errorf("vault %q: %s", name, why))
	}
}

// ErrNoFiles is the refusal of [WithStore] in a run that names a server.
var ErrNoFiles = errors.New("this command needs the store's files")

// WithStore runs fn with the store and closes it.
func WithStore(ctx context.Context, a *cli.App, readOnly bool, fn func(*store.Store) error) error {
	if a.Conf.Server != "" {
		return cli.Usage("%w: run it on the machine that serves %s, with --store DIR", ErrNoFiles, a.Conf.Server)
	}
	o, err := commandOptions(ctx, a, readOnly)
	if err != nil {
		return err
	}
	return withOptions(ctx, a, o, fn)
}

func withOptions(ctx context.Context, a *cli.App, o base.Options, fn func(*store.Store) error) (err error) {
	s, err := OpenWith(ctx, a, o)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	return fn(s)
}

// WithVault runs fn with the chosen vault and closes the store.
func WithVault(ctx context.Context, a *cli.App, readOnly bool, fn func(*vault.Vault) error) error {
	return WithVaultInStore(ctx, a, readOnly, inOwnLog(readOnly, func(v Stored) error { return fn(v.Vault) }))
}

// inOwnLog is for a command that knows nothing of lanes.
func inOwnLog(readOnly bool, fn func(Stored) error) func(Stored) error {
	return func(v Stored) error {
		if lanes.IsLane(v.Vault) {
			if err := limitToOwnLog(v.App, v.Vault, readOnly); err != nil {
				return err
			}
		}
		return fn(v)
	}
}

// WithVaultInStore is [WithVault] for a command that handles lanes itself, and may need other vaults of the store.
func WithVaultInStore(ctx context.Context, a *cli.App, readOnly bool, fn func(Stored) error) error {
	if err := refuseReadLedger(a); err != nil && !readOnly {
		return err
	}
	return WithStore(ctx, a, readOnly, func(s *store.Store) error {
		return inVault(ctx, a, readOnly, func(v *vault.Vault) error { return fn(Stored{v, a, s}) })(s)
	})
}

func refuseReadLedger(a *cli.App) error {
	if _, is := reads.Of(a.Conf.Vault); is {
		return cli.Usage("vault %q is a read ledger: it records who read another vault, and only a server can write to it", a.Conf.Vault)
	}
	return nil
}

// inVault opens the chosen vault for fn, and tells the user what opening it found.
func inVault(ctx context.Context, a *cli.App, readOnly bool, fn func(*vault.Vault) error) func(*store.Store) error {
	return func(s *store.Store) error {
		v, err := s.Vault(ctx, a.Conf.Vault)
		if err != nil {
			return err
		}
		st := v.Status()
		for _, what := range st.Recovered {
			a.Talk("recovered: %s", cli.OneLine(what))
		}
		for _, what := range st.Notes {
			a.Talk("note: %s", what.Map(cli.OneLine))
		}
		if err := CompareKey(ctx, a, s, v); err != nil {
			return err
		}
		if !readOnly {
			warnOfClock(a, v)
			if err := CheckMasterKey(a, v); err != nil {
				return err
			}
		}
		return fn(v)
	}
}

// With opens the chosen vault, and calls the function for its kind. Most commands need only [WithLedger].
func With(ctx context.Context, a *cli.App, readOnly bool, served func(*Remote) error, stored func(Stored) error) error {
	if !Served(a) {
		return WithVaultInStore(ctx, a, readOnly, stored)
	}
	if err := refuseReadLedger(a); err != nil && overSocket(a) {
		return err
	}
	r, err := Dial(ctx, a)
	if err != nil {
		return err
	}
	return served(r)
}

// WithLedger runs fn with the chosen vault, be it of the store or of a server.
func WithLedger(ctx context.Context, a *cli.App, readOnly bool, fn func(Ledger) error) error {
	return With(ctx, a, readOnly, func(r *Remote) error { return fn(r) }, inOwnLog(readOnly, func(v Stored) error { return fn(v) }))
}

// WithView runs fn with the vault as of AT (empty: now). What fn prints is
// buffered.
func WithView(ctx context.Context, a *cli.App, at string, fn func(View) error) error {
	return WithLedgerAt(ctx, a, at, func(_ Ledger, w View) error { return fn(w) })
}

// WithLedgerAt is WithView for who needs the vault too.
func WithLedgerAt(ctx context.Context, a *cli.App, at string, fn func(Ledger, View) error) error {
	return WithLedger(ctx, a, true, atPosition(a, at, fn))
}

func atPosition(a *cli.App, at string, fn func(Ledger, View) error) func(Ledger) error {
	return func(v Ledger) error {
		w := v.View()
		if at != "" {
			var err error
			if w, err = ViewAt(w, at, a.Now); err != nil {
				return err
			}
		}
		return a.Buffered(func() error { return fn(v, w) })
	}
}

// nodeFile is in the store of each node.
const nodeFile = "cluster/node.json"

// OfNoCluster refuses to write to the store of a node by itself: the other nodes would not know.
func OfNoCluster(store string) error {
	if _, err := os.Stat(filepath.Join(store, nodeFile)); err != nil {
		return nil // what else is wrong, whoever opens it says
	}
	return cli.WithHint(
		fmt.Errorf("store %s: %w: it belongs to a cluster node", store, base.ErrReadOnly),
		"Run it with ", notice.Run("graven serve --cluster TICKET"), ", and write through a node with --server URL.",
	)
}
