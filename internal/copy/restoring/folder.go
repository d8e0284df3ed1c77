package restoring

import (
	"context"
	"errors"
	"os"
	"path/filepath"

	"graven/internal/copy/archive"
	"graven/internal/copy/backup"
	"graven/internal/copy/indir"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
)

// FromFolder restores one vault from a folder that a server may be writing. A newer backup removes the blocks that it has sealed
// or disposed of, which looks like damage to a reader of the older manifest. The restore then takes the newer backup.
func FromFolder(ctx context.Context, store *store.Store, dir string, o backup.RestoreOptions) (report *backup.RestoreReport, err error) {
	const attempts = 3
	manifest := filepath.Join(dir, "backup.txt")
	for range attempts {
		before, missing := os.Stat(manifest)
		report, err = indir.Restore(ctx, store, dir, o)
		after, gone := os.Stat(manifest)
		same := os.SameFile(before, after) && after.ModTime().Equal(before.ModTime())
		if same || missing != nil || gone != nil || !errors.Is(err, base.ErrDamaged) {
			break
		}
	}
	return report, err
}

// isArchive reports whether the source is the bucket or the folder that a server has named as its archive.
func (r *Run) isArchive(named string) bool {
	if from, err := archive.ParsePlace(r.Source); err == nil {
		return named == from.String()
	}
	source, _ := os.Stat(r.Source) // a missing folder is the same as no other
	folder, _ := os.Stat(named)
	return os.SameFile(source, folder)
}
