package backup_test

import (
	"fmt"
	"testing"

	"graven/internal/copy/backup"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

// TestCrashOfAnUpdate cuts the power while a newer backup replaces an earlier restore.
func TestCrashOfAnUpdate(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	mem := fsx.NewMem()
	vaulttest.Folders(t, mem, "s", "older", "newer", "r")
	s := vaulttest.BackedUpVault(t, fsx.Under(mem, "s"))
	s.Backup(fsx.Under(mem, "older"), backup.Options{WithKeys: true})
	s.Grow(1)
	newer := s.Backup(fsx.Under(mem, "newer"), backup.Options{})
	s.Close()
	restore := func(d fsx.Disk, from string) (*backup.RestoreReport, error) {
		store, err := vaulttest.OpenForRestore(t.Context(), vaulttest.ScriptHost(fsx.Under(d, "r"), 3), vaulttest.ScriptOptions())
		if err != nil {
			return nil, err
		}
		defer store.Close()
		return backup.Restore(t.Context(), store, backup.In(fsx.Under(d, from)), backup.RestoreOptions{Update: true})
	}
	if _, err := restore(mem, "older"); err != nil {
		t.Fatal(err)
	}
	mem.Record()
	if r, err := restore(mem, "newer"); err != nil || !r.Keys || r.Existing {
		t.Fatalf("%+v, %v", r, err)
	}
	mem.Mark(vaulttest.RestoreDone{})
	vaulttest.EachCrash(t, mem, 1, func(state *fsx.CrashState, _ int) error {
		r, err := restore(state.Disk, "newer")
		if err != nil {
			return err
		}
		_, keyErr := state.Disk.Stat("r/aside/main-1/meta/keys/priv/log.skey")
		if r.Root != newer.Root || !r.Keys && keyErr != nil || len(state.Events) > 0 && (!r.Existing || !r.Keys) {
			return fmt.Errorf("the next restore gives %+v", r)
		}
		return nil
	})
}
