package retentiontest

import (
	"errors"

	"graven"
	"graven/internal/fsx"
)

// Backup returns a backup of the whole ledger, with its signing keys. It reopens the store.
func (f *Fixture) Backup() fsx.Disk {
	f.T.Helper()
	f.Reopen() // which publishes every record
	disk := fsx.NewMem()
	_, err := f.Store.Backup(f.T.Context(), "main", disk, graven.BackupOptions{WithKeys: true})
	f.Must(err)
	return disk
}

// Restored returns a new store with the same clock, restored from a backup and opened for reading.
func (f *Fixture) Restored(backup fsx.Disk) *Fixture {
	f.T.Helper()
	r := &Fixture{T: f.T, Disk: fsx.NewMem(), Clock: f.Clock, Options: f.Options}
	s, err := graven.OpenForRestore(f.T.Context(), r.Host(), r.Options)
	f.Must(err)
	_, err = s.Restore(f.T.Context(), graven.BackupIn(backup), graven.RestoreOptions{})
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
	s, err := graven.Open(f.T.Context(), f.Host(), f.Options)
	f.Must(err)
	_, err = s.Adopt(f.T.Context(), "main", graven.AdoptOptions{NothingNewer: true})
	if errors.Is(err, graven.ErrLost) {
		_, err = s.AdoptNewOrigin(f.T.Context(), "main", graven.NewOriginOptions{Reason: By.Reason})
	}
	f.use(s, err)
}
