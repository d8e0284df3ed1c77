package admin

import (
	"context"
	"errors"
	"slices"
	"time"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	s3archive "graven/internal/copy/archive"
	"graven/internal/copy/backup"
	"graven/internal/copy/backupset"
	"graven/internal/copy/indir"
	"graven/internal/copy/keybackup"
	"graven/internal/copy/keybackup/recovery"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/notice"
	"graven/internal/server/inspect"
)

// source has the vaults that check and backup work on: those of the store, or those of a server.
type source interface {
	// beginChecks prepares for calls of check, and says how many may run at a time. end must follow the last one.
	beginChecks(ctx context.Context, rebuild bool) (limits checkLimits, end func() error, err error)
	// check may call found for the first findings of a vault, before it returns them in the report.
	check(ctx context.Context, name string, o inspect.Options, found func(base.Finding)) ([]inspect.Result, error)
	// vouches reports whether the user's key covers a vault.
	vouches(ctx context.Context, key *target.TrustedKey, name string) (bool, error)
	// advise completes advice that names commands which work on the files of a store.
	advise(advice notice.Notice) notice.Notice
	// beginSet is [backupset.Begin].
	beginSet(dir string, names, all []string) (*backupset.Writer, error)
	backup(ctx context.Context, name, dir string, o backup.Options) (*backup.Report, error)
	stream(ctx context.Context, name string, to backup.Stream, o backup.Options) (*backup.Report, error)
	// send calls use with a vault that sends its backup.
	send(ctx context.Context, name string, use func(backup.Source) (*backup.Report, error)) (*backup.Report, error)
	// unsavedKeys is [keybackup.Unsaved].
	unsavedKeys(ctx context.Context, name string, signingCopied, readAll bool) (string, error)
	// lacksLedger is [inspect.LacksLedger] for a vault that has been backed up.
	lacksLedger(name string) bool
	// ids returns the id of each vault, which is empty if it cannot be read.
	ids(names []string) (map[string]string, error)
}

// openSource looks at the vaults of the store or the server, without opening any.
func openSource(ctx context.Context, a *cli.App) (source, coverage, error) {
	if target.Served(a) {
		return openServer(ctx, a)
	}
	c, err := cover(ctx, a)
	if err != nil {
		return nil, c, err
	}
	options, err := target.WithKeys(ctx, a, base.Options{LockWait: a.LockWait(), SnapshotCommits: -1, SnapshotEvery: -1})
	return &storeSource{a: a, options: options, open: opener(ctx, a, options)}, c, err
}

// storeSource opens the store once for each vault, except for checks that share its lock.
type storeSource struct {
	a      *cli.App
	open   func(readOnly bool) (*store.Store, error)
	locked *store.Store // for checks; nil if the store cannot be opened for writing

	options base.Options // of open
	keys    *keySaver    // nil unless a backup to a folder saves the keys too
	lacking []string     // the key backups of the vaults whose keys are unsaved

	ledgerless []string // the vaults that have lost their read ledgers
}

func (l *storeSource) lacksLedger(name string) bool { return slices.Contains(l.ledgerless, name) }

// beginChecks takes the store's lock if it can. With the lock a check can recover and rebuild; without
// it, it only reads.
func (l *storeSource) beginChecks(ctx context.Context, rebuild bool) (checkLimits, func() error, error) {
	limits := localCheckLimits(ctx, l.a.Conf.MemoryBudget())
	if l.a.Conf.Passphrase().Given() {
		limits.least = passphraseMemory
	}
	if rebuild { // it excludes the other checks of a store
		limits.vaults = 1
	}
	s, err := l.open(false)
	if err == nil {
		l.locked, limits.canSpill = s, true
		return limits, s.Close, nil
	}
	unwritable := errors.Is(err, base.ErrLocked) || cli.Code(err) == cli.ExitDenied
	if rebuild || !unwritable {
		return limits, nil, err
	}
	l.a.Talk("the store cannot be opened for writing (%v): checking the published data only, and rebuilding nothing", err)
	return limits, func() error { return nil }, nil
}

func (l *storeSource) check(ctx context.Context, name string, o inspect.Options, _ func(base.Finding)) (_ []inspect.Result, err error) {
	checked := &checkedStore{Store: l.locked, open: l.open, shared: l.locked != nil}
	if !checked.shared {
		if checked.Store, err = l.open(true); err != nil {
			return nil, err
		}
	}
	o.ReadOnly, o.Files = checked.readOnly, checked.Store
	results := inspect.Run(ctx, checked, name, o)
	results[0].Err = errors.Join(results[0].Err, checked.release(name))
	return results, nil
}

func (*storeSource) vouches(ctx context.Context, key *target.TrustedKey, name string) (bool, error) {
	return key.VouchesFor(ctx, name)
}

func (*storeSource) advise(advice notice.Notice) notice.Notice { return advice }

func (l *storeSource) beginSet(dir string, names, all []string) (*backupset.Writer, error) {
	s, err := l.open(true)
	if err != nil {
		return nil, err
	}
	defer s.Close() // it has opened no vault
	return backupset.Begin(s, dir, names, all)
}

func (l *storeSource) backup(ctx context.Context, name, dir string, o backup.Options) (*backup.Report, error) {
	return l.reading(ctx, name, func(s *store.Store) (*backup.Report, error) {
		if l.keys != nil {
			return l.keys.backup(ctx, s, name, dir, o)
		}
		return indir.Backup(ctx, s, name, dir, o)
	})
}

func (l *storeSource) stream(ctx context.Context, name string, to backup.Stream, o backup.Options) (*backup.Report, error) {
	return l.reading(ctx, name, func(s *store.Store) (*backup.Report, error) { return backup.ToStream(ctx, s, name, to, o) })
}

func (l *storeSource) send(ctx context.Context, name string, use func(backup.Source) (*backup.Report, error)) (*backup.Report, error) {
	return l.reading(ctx, name, func(s *store.Store) (*backup.Report, error) {
		if err := s.Unlock(ctx, name); err != nil { // so that writers need not wait for the upload
			return &backup.Report{}, err
		}
		v, err := s.Vault(ctx, name)
		if err != nil {
			return &backup.Report{}, err
		}
		return use(s3archive.Source(v))
	})
}

func (l *storeSource) unsavedKeys(ctx context.Context, name string, signingCopied, readAll bool) (kinds string, err error) {
	err = withReader(ctx, l.a, target.ForReading(l.a, l.options), name, func(v *vault.Vault) error {
		if kinds, err = keybackup.Unsaved(ctx, v, signingCopied, readAll); kinds != "" {
			l.lacking = append(l.lacking, keybackup.SeparatePlaces(v)...)
		}
		return err
	})
	return kinds, err
}

func (l *storeSource) ids(names []string) (map[string]string, error) {
	s, err := l.open(true)
	if err != nil {
		return nil, err
	}
	return idsOf(s, names), s.Close()
}

func idsOf(s backupset.Store, names []string) map[string]string {
	ids := map[string]string{}
	for _, name := range names {
		ids[name] = s.Identify(name).ID
	}
	return ids
}

func (l *storeSource) reading(ctx context.Context, name string, fn func(*store.Store) (*backup.Report, error)) (*backup.Report, error) {
	s, err := l.open(true)
	if err != nil {
		return nil, err
	}
	r, err := fn(s)
	target.RequireRecovered(l.a, s, name) // the command fails at its end
	if s3archive.Archived(err) && !errors.Is(err, s3archive.ErrIncomplete) {
		_ = recovery.NoteCopy(s, name, r.Size, time.Now()) // the store may be read-only
		if v, err := s.Vault(ctx, name); err == nil && inspect.LacksLedger(ctx, s, v) {
			l.ledgerless = append(l.ledgerless, name)
		}
	}
	return r, errors.Join(err, s.Close())
}
