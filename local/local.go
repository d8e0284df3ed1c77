// Package local creates and opens Graven stores in directories on this machine.
// A program that embeds Graven starts here.
//
// This is the only package that connects package [graven] to the operating
// system. It supplies files, the clock and randomness. Files are accessed through
// [os.Root], so nothing outside the store's directory can be reached.
//
// # Example
//
//	store, err := local.Create(ctx, "ledger", graven.CreateOptions{}, graven.Options{})
//	...
//	vault, err := store.Vault(ctx, "main")
//	tx := &graven.Tx{Actor: "me"}
//	tx.Put([]byte("greeting"), graven.Bytes([]byte("hello")), graven.PutOptions{})
//	receipt, err := vault.Commit(ctx, tx)
//	...
//	err = store.Close()
package local

import (
	"context"

	"graven"
	"graven/internal/copy/backup"
	"graven/internal/copy/indir"
	"graven/internal/copy/repair"
	"graven/internal/engine/embedded"
	"graven/internal/engine/store"
	"graven/internal/local"
	"graven/internal/storage/fsx/osfs"
)

// Create makes a store in dir, which is created if it is missing and must be
// empty, and opens it. Close it after use. Only its owner can read the store, unless
// dir was prepared for a group.
func Create(ctx context.Context, dir string, c graven.CreateOptions, o graven.Options) (*graven.Store, error) {
	return storeOf(local.Create(ctx, dir, embedded.CreateOptions(c).Engine(), embedded.Options(o).Engine()))
}

// Open opens the store in dir. Close it after use. The error is
// [graven.ErrNoStore] if there is none, and [graven.ErrLocked] if another
// process owns it for longer than Options.LockWait, which is zero unless it is set.
func Open(ctx context.Context, dir string, o graven.Options) (*graven.Store, error) {
	return storeOf(local.Open(ctx, dir, embedded.Options(o).Engine()))
}

// OpenOrCreate opens the store in dir, or creates it as [Create] does if dir is missing or empty.
// On success the vault c.Vault ("main" by default) is open, and [graven.Store.Vault] returns it.
// The other fields of c apply only to a new store. Close the store after use.
//
// It never adds a vault to a store that has one, so a lost or misnamed vault is not replaced by an
// empty one with new keys. It completes a creation that a crash interrupted. Like Create, it
// ignores lost+found and names that start with a dot. With o.ReadOnly it creates nothing.
//
// Several processes may call it at once: one creates the store, and the others open it in turn,
// each waiting up to o.LockWait.
//
// The error is [graven.ErrNotEmpty] if dir holds files but no vault, [graven.ErrNoVault] if the
// store has only other vaults, and [graven.ErrLocked] if another process owns the store. A damaged
// vault gives the error of [graven.Store.Vault].
func OpenOrCreate(ctx context.Context, dir string, c graven.CreateOptions, o graven.Options) (*graven.Store, error) {
	return storeOf(local.OpenOrCreate(ctx, dir, embedded.CreateOptions(c).Engine(), embedded.Options(o).Engine()))
}

// OpenForRestore opens the store in dir to restore a vault into. A directory that
// is missing or empty becomes a store.
func OpenForRestore(ctx context.Context, dir string, o graven.Options) (*graven.Store, error) {
	return storeOf(local.OpenForRestore(ctx, dir, embedded.Options(o).Engine()))
}

// OpenForSync opens the store in dir to sync mirrors into it, or makes one without
// vaults; dir is created if it is missing, and must hold a store or nothing.
func OpenForSync(ctx context.Context, dir string, o graven.Options) (*graven.Store, error) {
	return storeOf(local.OpenForSync(ctx, dir, embedded.Options(o).Engine()))
}

func storeOf(s *store.Store, err error) (*graven.Store, error) { return (*graven.Store)(s), err }

// Backup backs a vault's ledger up into a directory, which is created private if it is missing
// and must be empty or hold backups of this vault; see [graven.Store.Backup]. "graven backup" also saves the keys.
func Backup(ctx context.Context, s *graven.Store, vault, dir string, o graven.BackupOptions) (r *graven.BackupReport, err error) {
	err = indir.WriteTo(dir, func(d *osfs.Disk) error {
		r, err = s.Backup(ctx, vault, d, o)
		return err
	})
	return r, err
}

// Restore restores a vault into a store from a backup in a directory; see
// [graven.Store.Restore].
func Restore(ctx context.Context, s *graven.Store, dir string, o graven.RestoreOptions) (*graven.RestoreReport, error) {
	return indir.Restore(ctx, (*store.Store)(s), dir, backup.RestoreOptions{Vault: o.Vault, VKey: o.VKey, Progress: o.Progress})
}

// Repair replaces damaged files of a vault with those of a backup of it, or of
// another copy of the vault's folder, in a directory; see [graven.Store.Repair].
func Repair(ctx context.Context, s *graven.Store, vault, dir string, o graven.RepairOptions) (*graven.RepairReport, error) {
	return indir.Repair(ctx, (*store.Store)(s), vault, dir, repair.Options{VKey: o.VKey})
}

// Passphrase encrypts the files of a vault's signing keys, as `age -a -p` does, and opens them:
//
//	pass := local.Passphrase(text)
//	o := graven.Options{OpenKey: pass.OpenKey, SealKey: pass.SealKey}
type Passphrase = local.Passphrase
