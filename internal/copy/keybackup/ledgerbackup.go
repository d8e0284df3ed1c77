package keybackup

import (
	"context"
	"errors"
	"fmt"

	"graven"
	"graven/internal/copy/backup"
	"graven/internal/engine/store"
	"graven/internal/storage/fsx/osfs"
)

// BackUpLedger is [graven.Store.Backup] to an existing directory, with the step of [backup.RunWith], in which the caller
// runs [SaveInBackup].
func BackUpLedger(ctx context.Context, s *graven.Store, name, dir string, o graven.BackupOptions, beforeCommit func(size uint64) (keysSaved bool, err error)) (*graven.BackupReport, error) {
	disk, err := osfs.Open(dir)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", dir, err)
	}
	r, err := backup.RunWith(ctx, (*store.Store)(s), name, disk, backup.Options{Progress: o.Progress, Verify: o.Verify}, beforeCommit)
	if err = errors.Join(err, disk.Close()); err != nil {
		err = fmt.Errorf("%s: %w", dir, err)
	}
	return (*graven.BackupReport)(r), err
}
