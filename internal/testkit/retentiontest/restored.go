package retentiontest

import (
	"context"
	"errors"
	"os"

	"graven/internal/copy/backup"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/scrub"
	"graven/internal/storage/fsx"
	"graven/internal/storage/fsx/osfs"
)

// Backup returns a backup of the whole ledger, with unprotected signing keys as release 0.5.0 could write them. It reopens the store.
func (f *Fixture) Backup() fsx.Disk {
	f.T.Helper()
	f.Reopen() // which publishes every record
	disk := fsx.NewMem()
	f.Must(BackupWithKeys(f.T.Context(), f.Store, disk))
	return disk
}

// BackupWithKeys is [Fixture.Backup] for an open store.
func BackupWithKeys(ctx context.Context, s *store.Store, to fsx.Disk) error {
	_, err := backup.Run(ctx, s, "main", to, backup.Options{WithKeys: true})
	return err
}

// CopyKeyring writes the keyring backup without a recovery key of release 0.5.0, and records it under a name.
func CopyKeyring(ctx context.Context, v *vault.Vault, to fsx.Disk, name string) (retention.KeyringBackup, error) {
	l := v.Ledger()
	lacking, err := l.DataKeys.Lacking()
	if err != nil {
		return retention.KeyringBackup{}, err
	}
	done, err := l.DataKeys.Backup(ctx, to, name, l.Host.Now())
	if err == nil && lacking > 0 {
		err = retention.ErrNoKey
	}
	return done, err
}

// CopyKeyringTo is [CopyKeyring] into a directory, which is created if it is missing.
func CopyKeyringTo(ctx context.Context, v *vault.Vault, dir string) (retention.KeyringBackup, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return retention.KeyringBackup{}, err
	}
	disk, err := osfs.Open(dir)
	if err != nil {
		return retention.KeyringBackup{}, err
	}
	defer disk.Close()
	return CopyKeyring(ctx, v, disk, dir)
}

// Restored returns a new store with the same clock, restored from a backup and opened for reading.
func (f *Fixture) Restored(from fsx.Disk) *Fixture {
	f.T.Helper()
	r := &Fixture{T: f.T, Disk: fsx.NewMem(), Clock: f.Clock, Options: f.Options}
	s, err := store.OpenForRestore(f.T.Context(), r.Host(), r.Options, scrub.New)
	f.Must(err)
	_, err = backup.Restore(f.T.Context(), s, backup.In(from), backup.RestoreOptions{})
	f.Must(err)
	r.Store, r.Options.ReadOnly = s, true
	r.Reopen()
	f.T.Cleanup(func() { _ = r.Store.Close() }) // the test may have closed it
	return r
}

// Adopt makes the result of [Fixture.Restored] writable, under a new origin if it knows of lost records.
func (f *Fixture) Adopt() {
	f.T.Helper()
	f.Must(f.Store.Close())
	f.Options.ReadOnly = false
	s, err := store.Open(f.T.Context(), f.Host(), f.Options, scrub.New)
	f.Must(err)
	_, err = s.Adopt(f.T.Context(), "main", vault.AdoptOptions{NothingNewer: true})
	if errors.Is(err, base.ErrLost) {
		_, err = s.AdoptNewOrigin(f.T.Context(), "main", vault.NewOriginOptions{Reason: By.Reason})
	}
	f.use(s, err)
}
