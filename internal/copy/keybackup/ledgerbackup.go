package keybackup

import (
	"context"
	"errors"
	"fmt"

	"graven/internal/copy/backup"
	"graven/internal/engine/store"
	"graven/internal/storage/fsx/osfs"
)

// BackUpLedger is [backup.Run] to an existing directory, with the step of [backup.RunWith], in which the caller
// runs [SaveInBackup].
func BackUpLedger(ctx context.Context, s *store.Store, name, dir string, o backup.Options, beforeCommit func(size uint64) (keysSaved bool, err error)) (*backup.Report, error) {
	disk, err := osfs.Open(dir)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", dir, err)
	}
	r, err := backup.RunWith(ctx, s, name, disk, backup.Options{Progress: o.Progress, Verify: o.Verify}, beforeCommit)
	if err = errors.Join(err, disk.Close()); err != nil {
		err = fmt.Errorf("%s: %w", dir, err)
	}
	return r, err
}
