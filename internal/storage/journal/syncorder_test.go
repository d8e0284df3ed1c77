package journal

import (
	"errors"
	"testing"

	"graven/internal/storage/fsx"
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

// A power cut must not leave lines in a new file after a gap in the one before.
func TestFileIsSyncedBeforeTheNextIsWritten(t *testing.T) {
	opts := Options{FileRecords: 5, FileBytes: 1 << 20}
	unsynced, files := "", map[string]bool{}
	l := open(t, fsx.Fault(fsx.NewMem(), func(c fsx.Call) error {
		switch {
		case c.Op == "sync" && c.Name == unsynced:
			unsynced = ""
		case c.Op == "write":
			if unsynced != "" && unsynced != c.Name {
				t.Errorf("%s is written before %s is synced", c.Name, unsynced)
			}
			unsynced, files[c.Name] = c.Name, true
		}
		return nil
	}), opts)
	for _, g := range makeGroups(opts, 12) {
		must(t, l.appendGroup(g))
	}
	must(t, l.Close())
	if len(files) < 2 {
		t.Errorf("%d files were written, expected several", len(files))
	}
}
