package backupset

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"graven"
	"graven/internal/fsx/osfs"
)

// ReadFrom runs fn with a directory that is only read: a disk that is full is another.
func ReadFrom(dir string, fn func(*osfs.Disk) error) error {
	var full error
	err := Within(dir, func(d *osfs.Disk) error {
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

// Within runs fn with a directory.
func Within(dir string, fn func(*osfs.Disk) error) error {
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

// Restore restores the vault whose backup is in a directory.
func Restore(ctx context.Context, s *graven.Store, dir string, o graven.RestoreOptions) (r *graven.RestoreReport, err error) {
	err = ReadFrom(dir, func(d *osfs.Disk) error {
		r, err = s.Restore(ctx, graven.BackupIn(d), o)
		return err
	})
	return r, err
}
