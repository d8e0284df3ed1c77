package journal

import (
	"errors"
	"testing"

	"graven/internal/fsx"
)

// reportsOnce reports lost writes to one sync only, as Linux does.
type reportsOnce struct {
	fsx.File
	err error
}

func (f *reportsOnce) Sync() (err error) {
	err, f.err = f.err, nil
	return err
}

// The committer may sync a file after the publisher's sync has failed, and before the log is poisoned.
func TestSecondSyncFailsToo(t *testing.T) {
	w := &writer{f: &reportsOnce{err: fsx.ErrIO}}
	for i := range 2 {
		if err := w.sync(); !errors.Is(err, fsx.ErrIO) {
			t.Errorf("sync %d: got %v, expected %v", i+1, err, fsx.ErrIO)
		}
	}
}
