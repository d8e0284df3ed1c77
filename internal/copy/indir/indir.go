// Package indir backs up to, restores from and repairs from directories of this machine.
package indir

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"graven/internal/copy/backup"
	"graven/internal/copy/repair"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/storage/fsx/osfs"
	"graven/internal/util/private"
)

// Backup backs a vault's ledger up into a directory, which is created private if it is missing
// and must be empty or hold backups of this vault; see [backup.Run]. "graven backup" also saves the keys.
func Backup(ctx context.Context, s *store.Store, vault, dir string, o backup.Options) (r *backup.Report, err error) {
	err = WriteTo(dir, func(d *osfs.Disk) error {
		r, err = backup.Run(ctx, s, vault, d, o)
		return err
	})
	return r, err
}

// Restore restores a vault into a store from a backup in a directory; see
// [backup.Restore].
func Restore(ctx context.Context, s *store.Store, dir string, o backup.RestoreOptions) (r *backup.RestoreReport, err error) {
	err = readFrom(dir, func(d *osfs.Disk) error {
		r, err = backup.Restore(ctx, s, backup.In(d), o)
		return err
	})
	return r, err
}

// Repair replaces damaged files of a vault with those of a backup of it, or of
// another copy of the vault's folder, in a directory; see [repair.Run].
func Repair(ctx context.Context, s *store.Store, vault, dir string, o repair.Options) (r *repair.Report, err error) {
	err = readFrom(dir, func(d *osfs.Disk) error {
		r, err = repair.Run(ctx, s, vault, d, o)
		return err
	})
	return r, err
}

// RestoreKeyring adds the data keys of a backup in a directory to a vault's keyring; see [vault.Keyring.Restore].
func RestoreKeyring(ctx context.Context, v *vault.Vault, dir string) (added int, err error) {
	err = readFrom(dir, func(d *osfs.Disk) error {
		added, err = v.Keyring().Restore(ctx, d, dir)
		return err
	})
	return added, err
}

// WriteTo runs fn with a directory, which is created private if it is missing.
func WriteTo(dir string, fn func(*osfs.Disk) error) error {
	if err := private.MkdirAll(dir); err != nil {
		return fmt.Errorf("%s: %w", dir, err)
	}
	return within(dir, fn)
}

// readFrom runs fn with a directory that is only read: a disk that is full is another.
func readFrom(dir string, fn func(*osfs.Disk) error) error {
	var full error
	err := within(dir, func(d *osfs.Disk) error {
		err := fn(d)
		if errors.Is(err, base.ErrFull) {
			full = err
			return nil
		}
		return err
	})
	if full != nil {
		return errors.Join(full, err)
	}
	return err
}

// within runs fn with a directory.
func within(dir string, fn func(*osfs.Disk) error) error {
	d, err := osfs.Open(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s: %w: there is no such directory: %w", dir, base.ErrNotFound, err)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", dir, err)
	}
	if err := fn(d); err != nil {
		return errors.Join(fmt.Errorf("%s: %w", dir, err), d.Close())
	}
	return d.Close()
}
