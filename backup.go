package graven

import (
	"context"
	"errors"
	"io"

	"graven/internal/copy/backup"
	"graven/internal/engine/embedded"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/maintenance/scrub"
)

// BackupOptions say how to back up a vault.
type BackupOptions struct {
	// LedgerOnly says that no keys are wanted. Without it, a backup ends with [ErrKeysNotSaved].
	LedgerOnly bool
	Progress   func(done, total int64) // receives the bytes that are copied or verified again; may be nil
	// Verify reads again what an earlier backup in the folder has, and replaces the files that are damaged there. It also
	// verifies the vault's whole log. Without it, a backup reads what is new and a bounded share of the rest.
	Verify bool
	// SkipSample verifies none of the earlier backup's files. It is for a backup that is updated every minute.
	SkipSample bool
}

// ErrKeysNotSaved means that a backup has the whole ledger, but not the keys that decrypt its values and let it be written
// again. The report is valid.
var ErrKeysNotSaved = errors.New("the ledger is saved, but its keys are not; back up with the graven command, or set BackupOptions.LedgerOnly")

// ErrUnrecovered means that a backup is valid, but may lack acknowledged writes,
// because the vault has crashed and this program cannot recover it.
var ErrUnrecovered = errors.New("the vault has crashed and is not recovered, so its backup may lack acknowledged writes")

func (s *Store) backupResult(name string, o BackupOptions, r *backup.Report, err error) (*BackupReport, error) {
	switch {
	case err != nil:
	case s.engine().Unrecovered(name) != "":
		err = ErrUnrecovered
	case !o.LedgerOnly && !s.engine().Identify(name).Mirror:
		err = ErrKeysNotSaved
	}
	return r, err
}

func (o BackupOptions) engine() backup.Options {
	return backup.Options{Progress: o.Progress, Verify: o.Verify, SkipSample: o.SkipSample}
}

// BackupReport describes a backup that was made, such as its Size in records and the bytes that were Written.
type BackupReport = backup.Report

// Backup copies a vault into a folder, up to its published checkpoint. It publishes one first if this process may
// write. If the folder holds an earlier backup, only new data is read and written, and that backup stays valid until the new one
// is complete. Writers are not blocked: a store that was opened for reading gives up its lock.
//
// Everything is verified as it is read, so a damaged vault is [ErrDamaged], as is a damaged manifest in the folder.
// The error is [ErrConflict] if the folder holds anything but a backup of this vault at or before its position, and
// [ErrLocked] if another process is writing to it. A report that comes with an error has Before set if an earlier
// backup is still valid.
//
// It saves no keys, so it ends with [ErrKeysNotSaved] unless [BackupOptions.LedgerOnly] is set or the vault is a mirror.
// The command "graven backup" saves a store with its keys. After a crash, the error may be [ErrUnrecovered].
func (s *Store) Backup(ctx context.Context, name string, target Disk, o BackupOptions) (*BackupReport, error) {
	r, err := backup.Run(ctx, s.engine(), name, target, o.engine())
	return s.backupResult(name, o, r, err)
}

// BackupStream receives a backup file by file, the manifest first.
type BackupStream interface {
	// File begins the next file. Exactly size bytes are written to it before the next call. Only its owner may read a
	// private file.
	File(name string, size int64, private bool) (io.Writer, error)
}

// BackupStream is [Store.Backup] of everything to a stream. After an error, the stream lacks files and cannot be restored.
func (s *Store) BackupStream(ctx context.Context, name string, to BackupStream, o BackupOptions) (*BackupReport, error) {
	r, err := backup.ToStream(ctx, s.engine(), name, to, o.engine())
	return s.backupResult(name, o, r, err)
}

// BackupReader supplies the files of a backup in turn, backup.txt first.
type BackupReader interface {
	// Next begins the next file, or returns [io.EOF] after the last. r is valid until the next call. If r has a method
	// Size() int64, a file whose length differs from the manifest is refused before it is read.
	Next() (name string, r io.Reader, err error)
}

// BackupIn reads a backup in a folder. It ignores files and bytes that the manifest does not list.
func BackupIn(disk Disk) BackupReader { return backup.In(disk) }

// RestoreOptions say how to restore a vault.
type RestoreOptions struct {
	Vault    string                  // if not empty, refuse a backup of a vault with another name
	VKey     string                  // if not empty, refuse a backup that this log key has not signed
	Progress func(done, total int64) // receives the bytes that are copied and verified; may be nil
}

// RestoreReport describes a vault that was restored, such as its name Vault, its Size in records and its VKeys.
type RestoreReport = backup.RestoreReport

// OpenForRestore opens a store to restore vaults into. An empty directory becomes a store.
func OpenForRestore(ctx context.Context, host Host, o Options) (*Store, error) {
	return storeOf(store.OpenForRestore(ctx, host.engine(), embedded.Options(o).Engine(), scrub.New))
}

// Restore creates a vault from a backup. It verifies everything, as [Store.Check] does, before the vault appears.
// A backup that is incomplete or damaged is [ErrDamaged], and leaves nothing behind. One of another log than
// [RestoreOptions.VKey] is [ErrOtherKey], and a name that is taken is [ErrVaultExists].
//
// The vault is read-only until [Store.Adopt], because others may know records that the backup lacks.
func (s *Store) Restore(ctx context.Context, src BackupReader, o RestoreOptions) (*RestoreReport, error) {
	return backup.Restore(ctx, s.engine(), src, backup.RestoreOptions{Vault: o.Vault, VKey: o.VKey, Progress: o.Progress})
}

// AdoptOptions give the grounds for making a vault writable.
type AdoptOptions struct {
	// Newest is the newest checkpoint of this log that anyone has.
	Newest []byte
	// NothingNewer asserts instead that no checkpoint, receipt or proof beyond the vault's size was ever given out.
	NothingNewer bool
	// Keys are signing keys to install: the log's, and optionally the cosigner's.
	Keys []string
}

// AdoptReport describes a vault that was adopted, such as its Size and its new Epoch.
type AdoptReport = vault.AdoptReport

// Adopt makes a vault writable that was restored from a backup, or that lost its write-ahead log in a crash. It commits
// a record with the next epoch, which shows everyone where the ledger was resumed.
//
// The log may have published larger sizes before it lost them, and signing other records for those would fork it. So
// the caller passes the newest checkpoint that anyone has, or asserts that there is none beyond the vault's size.
// A checkpoint beyond that size is [ErrLost], one of another history [ErrDamaged], and one of another log
// [proof.ErrOrigin]. A mirror is [ErrReadOnly].
//
// A vault that needs no adoption is [ErrInvalid], unless it lacks keys that are given. Then those are installed, and the
// epoch stays. After a crash, call Adopt again.
//
// Adopt closes the vault if it is open, so call [Store.Vault] again afterwards.
func (s *Store) Adopt(ctx context.Context, name string, o AdoptOptions) (*AdoptReport, error) {
	return s.engine().Adopt(ctx, name, vault.AdoptOptions{Newest: o.Newest, NothingNewer: o.NothingNewer, Keys: o.Keys})
}
