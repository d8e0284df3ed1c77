package local

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"graven"
	"graven/internal/storage/fsx/osfs"
	"graven/internal/util/private"
)

// Backup backs a vault's ledger up into a directory, which is created private if it is missing
// and must be empty or hold backups of this vault; see [graven.Store.Backup]. "graven backup" also saves the keys.
func Backup(ctx context.Context, s *graven.Store, vault, dir string, o graven.BackupOptions) (r *graven.BackupReport, err error) {
	if err := private.MkdirAll(dir); err != nil {
		return nil, fmt.Errorf("%s: %w", dir, err)
	}
	err = within(dir, func(d *osfs.Disk) error {
		r, err = s.Backup(ctx, vault, d, o)
		return err
	})
	return r, err
}

// Restore restores a vault into a store from a backup in a directory; see
// [graven.Store.Restore].
func Restore(ctx context.Context, s *graven.Store, dir string, o graven.RestoreOptions) (r *graven.RestoreReport, err error) {
	err = readFrom(dir, func(d *osfs.Disk) error {
		r, err = s.Restore(ctx, graven.BackupIn(d), o)
		return err
	})
	return r, err
}

// Repair replaces damaged files of a vault with those of a backup of it, or of
// another copy of the vault's folder, in a directory; see [graven.Store.Repair].
func Repair(ctx context.Context, s *graven.Store, vault, dir string, o graven.RepairOptions) (r *graven.RepairReport, err error) {
	err = readFrom(dir, func(d *osfs.Disk) error {
		r, err = s.Repair(ctx, vault, d, o)
		return err
	})
	return r, err
}

// OpenForRestore opens the store in dir to restore a vault into. A directory that
// is missing or empty becomes a store.
func OpenForRestore(ctx context.Context, dir string, o graven.Options) (*graven.Store, error) {
	return openInFolder(ctx, dir, func(h graven.Host) (*graven.Store, error) { return graven.OpenForRestore(ctx, h, o) })
}

// readFrom runs fn with a directory that is only read: a disk that is full is another.
func readFrom(dir string, fn func(*osfs.Disk) error) error {
	var full error
	err := within(dir, func(d *osfs.Disk) error {
		err := fn(d)
		if errors.Is(err, graven.ErrFull) {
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
		return fmt.Errorf("%s: %w: there is no such directory: %w", dir, graven.ErrNotFound, err)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", dir, err)
	}
	if err := fn(d); err != nil {
		return errors.Join(fmt.Errorf("%s: %w", dir, err), d.Close())
	}
	return d.Close()
}
