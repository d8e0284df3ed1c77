package vaulttest

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"graven/internal/backup"
	"graven/internal/fsx"
)

// The crash tests keep both sides on one disk: the store with its vault under
// "s", the backup under "b", the store that is restored into under "r". Each
// story ends with marks of what was done by then.
type (
	BackupDone  struct{ Size uint64 } // Backup returned
	RestoreDone struct{}              // Restore returned
	AdoptDone   struct{}              // Adopt returned
)

func Folders(t testing.TB, mem *fsx.Mem, names ...string) {
	t.Helper()
	for _, n := range names {
		if err := errors.Join(mem.Mkdir(n, false), mem.SyncDir(".")); err != nil {
			t.Fatal(err)
		}
	}
}

// EachCrash runs a test on what a cut of power after every operation leaves.
func EachCrash(t *testing.T, mem *fsx.Mem, perPrefix int, examine func(state *fsx.CrashState, n int) error) {
	t.Helper()
	every := 1
	if testing.Short() {
		perPrefix, every = 1, 5
	}
	n := EachCut(t, Some(every, mem.CrashStates(fsx.CrashOptions{MaxPerPrefix: perPrefix, Seed: 1}), nil), examine)
	if n < len(mem.Ops())/every/2 {
		t.Errorf("%d states are too few", n)
	}
}

// Leftovers names what a folder holds that nobody needs: temporary names, and in
// a backup files that the manifest does not list.
func Leftovers(d fsx.Disk, folder string) error {
	m, _ := backup.ManifestIn(fsx.NewDir(d, nil))
	entries, err := d.ReadDir(folder)
	if err != nil {
		return err
	}
	for _, e := range entries {
		name := strings.TrimPrefix(folder+"/"+e.Name, "./")
		if e.Dir {
			if err := Leftovers(d, name); err != nil {
				return err
			}
			continue
		}
		_, listed := m.File(name)
		if strings.HasPrefix(e.Name, ".new-") || m != nil && !listed && name != backup.ManifestFile && name != backup.BackupLock {
			return fmt.Errorf("%s is left over", name)
		}
	}
	return nil
}
