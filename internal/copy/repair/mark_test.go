package repair_test

import (
	"errors"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/engine/vaultdir"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/vaulttest"
)

// TestRepairOfTheMark: one wrong digit in the mark of a clean end kept a vault closed. Log
// and signed checkpoint agree, so the mark is put right.
func TestRepairOfTheMark(t *testing.T) {
	sound := fsx.NewMem()
	vaulttest.BackedUpVault(t, sound).Close()
	size := sizeOf(sound)
	for _, mark := range []uint64{size - 1, size + 1, 0, size * 10} {
		disk := sound.Clone()
		vaulttest.RewriteFile(t, disk, vaulttest.MainVault+"/"+vaultdir.CleanFile, vaultdir.CleanMark(mark))
		r, err := repairWith(disk, sound, "")
		if err != nil || r.Failed() || len(r.Files) != 1 || r.Files[0].File != vaultdir.CleanFile {
			t.Errorf("mark %d, size %d: %+v %v", mark, size, r, err)
			continue
		}
		if mark > size { // perhaps the log was longer
			store, v := vaulttest.OpenMain(t, disk, vaulttest.ScriptOptions())
			if v.Status().Writable {
				t.Errorf("mark %d, size %d: it is written without an adoption", mark, size)
			}
			_, err := store.Adopt(t.Context(), "main", vault.AdoptOptions{NothingNewer: true})
			if err := errors.Join(err, store.Close()); err != nil {
				t.Fatal(err)
			}
		}
		goOn(t, disk, 9, puts("goes on"))
	}
}

// TestRepairLeavesARightMark: the mark is right, and it is the checkpoint or the log that
// was put back older.
func TestRepairLeavesARightMark(t *testing.T) {
	older := fsx.NewMem()
	vaulttest.BackedUpVault(t, older).Close()
	newer := older.Clone()
	goOn(t, newer, 9, puts("later"))
	for _, name := range []string{"checkpoint", vaulttest.LastLog(t, newer)} {
		disk := newer.Clone()
		vaulttest.RewriteFile(t, disk, vaulttest.MainVault+"/"+name, vaulttest.ReadAll(older, vaulttest.MainVault+"/"+name))
		r, err := repairWith(disk, older, "")
		if err == nil && !r.Failed() {
			t.Errorf("%s: %+v %v", name, r, err)
		}
		if got, _ := vaultdir.ReadClean(fsx.NewDir(fsx.Under(disk, vaulttest.MainVault), nil)); got != sizeOf(newer) {
			t.Errorf("%s: the mark says %d now", name, got)
		}
	}
}

// TestRepairOfTheMarkMakesNoSecondHistory: log and checkpoint were put back older, both, and
// the mark alone says so: the vault is not written as if nothing had been lost.
func TestRepairOfTheMarkMakesNoSecondHistory(t *testing.T) {
	older := fsx.NewMem()
	vaulttest.BackedUpVault(t, older).Close()
	newer := older.Clone()
	goOn(t, newer, 9, puts("later"))
	for _, name := range []string{"checkpoint", vaulttest.LastLog(t, newer)} {
		vaulttest.RewriteFile(t, newer, vaulttest.MainVault+"/"+name, vaulttest.ReadAll(older, vaulttest.MainVault+"/"+name))
	}
	if r, err := repairWith(newer, older, ""); err != nil || len(r.Files) != 1 {
		t.Errorf("%+v %v", r, err)
	}
	store, err := vaulttest.Open(t.Context(), vaulttest.ScriptHost(newer, 9), vaulttest.ScriptOptions())
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	if v, err := store.Vault(t.Context(), "main"); err == nil && v.Status().Writable || err != nil && !errors.Is(err, base.ErrDamaged) {
		t.Errorf("it opens for writing, or %v", err)
	}
}
