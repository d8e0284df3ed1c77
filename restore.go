package graven

import (
	"context"

	"graven/internal/copy/backup"
	"graven/internal/engine/ledger"
	"graven/internal/engine/store"
	"graven/internal/format/merkle"
	"graven/internal/format/record"
	"graven/internal/maintenance/scrub"
)

// RestoreOptions say how to restore a vault.
type RestoreOptions struct {
	Vault    string                  // if not empty, refuse a backup of a vault with another name
	VKey     string                  // if not empty, refuse a backup that this log key has not signed
	Progress func(done, total int64) // receives the bytes that are copied and verified; may be nil
	// StoredAs is the name that the vault had in its store, and may be empty. Only a mirror can have another name than
	// the one in its first record, so such a vault is restored as a mirror with that name.
	StoredAs string
	// Resume accepts a vault that was restored from this same backup and has not been adopted. It is verified again and
	// reported as Existing, and only the manifest of the backup is read.
	Resume bool
	// Update accepts a vault that was restored from any backup of the same history and has not been adopted. A newer
	// backup replaces it. Otherwise it is verified again, and reported as Existing unless it gains signing keys.
	Update bool
	// Accept is called with the manifest before anything is written. Its error ends the restore. It may be nil.
	Accept func(BackupInfo) error
	// Inspect is called with the verified vault. The view is valid only during the call. It may be nil.
	Inspect func(*View)
	// Salvage restores what is intact of a damaged folder or archive: the newest signed checkpoint whose log is
	// complete, and every value that has its hash. The others read as damaged. A loss is no error: see
	// [RestoreReport.LostValues] and [RestoreReport.Newest].
	Salvage bool
	// Checkpoints are signed checkpoints that a salvage may use besides those of the backup.
	Checkpoints [][]byte
	// Lost is called for each op whose value a salvage has lost, in the order of the log. It may be nil.
	Lost func(seq uint64, op *record.Op)
	// LeaveBlocks leaves sealed blocks of values in their bucket, as if they were evicted. Their values are not
	// verified. Only the command's reader of a bucket supports it; with others it is an error.
	LeaveBlocks bool
	// OtherOrigins limits VKey to the log whose origin it names. A backup of another log is restored without a key.
	OtherOrigins bool
}

// RestoreReport describes a vault that was restored.
type RestoreReport struct {
	Vault    string // the name
	ID       string
	Origin   string
	Size     uint64 // records
	Root     merkle.Hash
	Files    int
	Bytes    int64
	VKeys    []string // the public keys of the log and its cosigner
	Keys     bool     // the signing keys were restored too
	Notes    []string
	Existing bool // an earlier restore had already finished this vault; see [RestoreOptions.Resume]

	LostValues int    // ops whose values a salvage has lost
	Newest     uint64 // the size of a signed checkpoint in the backup that is beyond Size; 0 if there is none
	LeftBlocks int    // blocks that only the bucket has
	LeftBytes  int64  // bytes of those blocks that were not verified
}

// OpenForRestore opens a store to restore vaults into. An empty directory becomes a store.
func OpenForRestore(ctx context.Context, host Host, o Options) (*Store, error) {
	return storeOf(store.OpenForRestore(ctx, host.engine(), *o.engine(), scrub.New))
}

// Restore creates a vault from a backup. It verifies everything, as [Store.Check] does, before the vault appears.
// A backup that is incomplete or damaged is [ErrDamaged], and leaves nothing behind. One of another log than
// [RestoreOptions.VKey] is [ErrOtherKey], and a name that is taken is [ErrVaultExists].
//
// The vault is read-only until [Store.Adopt], because others may know records that the backup lacks.
func (s *Store) Restore(ctx context.Context, src BackupReader, o RestoreOptions) (*RestoreReport, error) {
	options := backup.RestoreOptions{Vault: o.Vault, VKey: o.VKey, Progress: o.Progress, StoredAs: o.StoredAs, Resume: o.Resume, Update: o.Update}
	options.Salvage, options.Checkpoints, options.Lost, options.LeaveBlocks = o.Salvage, o.Checkpoints, o.Lost, o.LeaveBlocks
	options.OtherOrigins = o.OtherOrigins
	if o.Accept != nil {
		options.Accept = func(info backup.Info) error { return o.Accept(BackupInfo(info)) }
	}
	if o.Inspect != nil {
		options.Inspect = func(w *ledger.View) { o.Inspect((*View)(w)) }
	}
	r, err := backup.Restore(ctx, s.engine(), src, options)
	return (*RestoreReport)(r), err
}
