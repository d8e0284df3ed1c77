package repair_test

import (
	"errors"
	"strings"
	"testing"

	"graven/internal/copy/backup"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/vaulttest"
)

// TestRepairOfARestoredCheckpoint: a restored vault is not written, so it cannot publish its
// checkpoint again. The backup has it; what is not signed by its key, or of another size,
// is not taken.
func TestRepairOfARestoredCheckpoint(t *testing.T) {
	mem := fsx.NewMem()
	vaulttest.Folders(t, mem, "s", "b", "n", "r")
	s := vaulttest.BackedUpVault(t, fsx.Under(mem, "s"))
	s.Backup(fsx.Under(mem, "b"), backup.Options{})
	s.Group(vaulttest.Put("later", "than the backup"))
	s.Backup(fsx.Under(mem, "n"), backup.Options{})
	s.Close()
	store, err := vaulttest.OpenForRestore(t.Context(), vaulttest.ScriptHost(fsx.Under(mem, "r"), 5), vaulttest.ScriptOptions())
	if err != nil {
		t.Fatal(err)
	}
	_, err = backup.Restore(t.Context(), store, backup.In(fsx.Under(mem, "b")), backup.RestoreOptions{})
	if err := errors.Join(err, store.Close()); err != nil {
		t.Fatal(err)
	}
	want := string(vaulttest.ReadAll(mem, "r/"+vaulttest.MainVault+"/checkpoint"))
	// The bit that changes leaves base64, so the note still parses.
	cosignedWrong := func(d fsx.Disk) {
		vaulttest.HurtAt(t, d, vaulttest.MainVault+"/checkpoint", int64(strings.LastIndexAny(want[:len(want)-5], "ABCabc")))
	}
	noBetter := mem.Clone()
	cosignedWrong(fsx.Under(noBetter, "r"))
	for how, damage := range map[string]func(fsx.Disk){
		"lost":             func(d fsx.Disk) { vaulttest.Remove(t, d, "checkpoint") },
		"rotten":           func(d fsx.Disk) { vaulttest.Hurt(t, d, vaulttest.MainVault+"/checkpoint") },
		"wrongly cosigned": cosignedWrong,
	} {
		disk := mem.Clone()
		restored := fsx.Under(disk, "r")
		damage(restored)
		if r, err := vaulttest.Repair(restored, fsx.Under(disk, "n")); err != nil || !r.Failed() {
			t.Errorf("%s, from a newer backup: %+v %v", how, r, err)
		}
		if r, err := repairWith(restored, fsx.Under(noBetter, "r"), ""); err != nil || !r.Failed() {
			t.Errorf("%s, from a copy that is wrongly cosigned: %+v %v", how, r, err)
		}
		r, err := vaulttest.Repair(restored, fsx.Under(disk, "b"))
		if err != nil || r.Failed() || len(r.Files) != 1 || r.Files[0].File != "checkpoint" {
			t.Errorf("%s: %+v %v", how, r, err)
		}
		if got := string(vaulttest.ReadAll(restored, vaulttest.MainVault+"/checkpoint")); got != want {
			t.Errorf("%s: the checkpoint is now %q", how, got)
		}
		if rep := vaulttest.CheckAll(t, restored, false); rep.Damaged() {
			t.Errorf("%s: check finds %v", how, rep.Findings)
		}
	}
}

// TestRepairOfAnOlderCheckpoint: the vault was closed at a size that its checkpoint does not
// reach, and does not open. A copy of that size has the right one.
func TestRepairOfAnOlderCheckpoint(t *testing.T) {
	older := fsx.NewMem()
	vaulttest.BackedUpVault(t, older).Close()
	newer := older.Clone()
	goOn(t, newer, 9, puts("later"))
	disk := newer.Clone()
	vaulttest.RewriteFile(t, disk, vaulttest.MainVault+"/checkpoint", vaulttest.ReadAll(older, vaulttest.MainVault+"/checkpoint"))
	if r, err := repairWith(disk, older, ""); err != nil || !r.Failed() {
		t.Errorf("an older copy: %+v %v", r, err)
	}
	if r, err := repairWith(disk, newer, ""); err != nil || r.Failed() || len(r.Files) != 1 {
		t.Errorf("%+v %v", r, err)
	}
	goOn(t, disk, 9, puts("goes on"))
}
