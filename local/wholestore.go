package local

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"filippo.io/age"

	"graven"
	"graven/internal/service/keybackup"
	"graven/internal/service/restoring"
)

// NewRecoveryKey creates a recovery key, as "graven keygen --type recovery" does. [BackupStore] needs only the public half.
// Keep the private half off the store's machine, for [RestoreStore].
func NewRecoveryKey() (private, public string, err error) {
	key, err := age.GenerateX25519Identity()
	if err != nil {
		return "", "", err
	}
	return key.String(), key.Recipient().String(), nil
}

// BackupStoreOptions configure [BackupStore].
type BackupStoreOptions struct {
	// RecoveryKey is the public half of a recovery key, or several on separate lines. The store remembers it, so later
	// backups need none. Leaving out a key that the store knows is [graven.ErrConflict].
	RecoveryKey string
	// TakeOver makes the directory the backup of this store after a restore, a move or a change of disks. Never set it in
	// a test copy. It is refused with [graven.ErrConflict] while the store that wrote the backup is still at its path.
	TakeOver bool
	// Verify is [graven.BackupOptions.Verify].
	Verify bool
}

// BackupStore backs up all vaults of a store with their keys, which are encrypted to the recovery key. It writes and
// continues the same directory as "graven backup". The store can stay in use.
//
// A nil error means that [RestoreStore] can restore everything that was committed before the call. A vault that fails does
// not stop the others, and the reports are those of the ledgers that were copied. Without a recovery key, the error is
// [graven.ErrKeysNotSaved]. The backup of another copy of the store is [graven.ErrConflict], and stays unchanged. A directory
// that has lost its backup, as an empty mount point has, is [graven.ErrUnavailable].
func BackupStore(ctx context.Context, s *graven.Store, dir string, o BackupStoreOptions) (_ []*graven.BackupReport, err error) {
	if dir == "" {
		return nil, fmt.Errorf("%w: the backup's directory is empty", graven.ErrInvalid)
	}
	b := keybackup.StoreBackup{Store: s, TakeOver: o.TakeOver, Verify: o.Verify}
	if o.RecoveryKey != "" {
		if b.Given, err = keybackup.ParseRecipients([]byte(o.RecoveryKey)); err != nil {
			return nil, fmt.Errorf("the recovery key: %w", err)
		}
	}
	if b.Dir, err = filepath.Abs(dir); err != nil {
		return nil, err
	}
	return b.Run(ctx)
}

// RestoreStore restores all vaults and keys of the backup in the directory from, into a store in the directory to.
// recoveryKey is the private half of the recovery key. o says how the keys are protected in the new store. Removed vaults
// are left out.
//
// A nil error means that every vault is verified, and has all its keys. After an error, call it again with the same
// arguments. The vaults are read-only until you [Open] the store and call [graven.Store.Adopt] for each.
func RestoreStore(ctx context.Context, from, to, recoveryKey string, o graven.Options) (_ []*graven.RestoreReport, err error) {
	run, err := restoring.WithOwnKeys(ctx, from, []byte(recoveryKey), o)
	if err != nil {
		return nil, err
	}
	o.ReadOnly = false
	s, err := OpenForRestore(ctx, to, o)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	o.ReadOnly = true
	return run.Store(ctx, s, func() (*graven.Store, error) { return Open(ctx, to, o) })
}
