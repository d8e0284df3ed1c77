package repair_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"graven/internal/copy/backup"
	"graven/internal/copy/repair"
	"graven/internal/engine/base"
	"graven/internal/engine/vaultdir"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

// TestRepair damages each file of truth that the backup has, and each is brought
// back with equal bytes; the damaged one is kept.
func TestRepair(t *testing.T) {
	mem := vaulttest.Repairable(t)
	files := 0
	for _, name := range append(vaulttest.FilesUnder(t, mem, "b/log"), vaulttest.FilesUnder(t, mem, "b/blocks")...) {
		name = strings.TrimPrefix(name, "b/")
		if exists, _ := fsx.NewDir(fsx.Under(mem, "s/vaults/main"), nil).Exists(name); !exists {
			continue // an open block that is sealed by now
		}
		files++
		for _, how := range []string{"hurt", "gone"} {
			disk := mem.Clone()
			vault := fsx.Under(disk, "s/vaults/main")
			want := string(vaulttest.ReadAll(vault, name))
			if how == "hurt" {
				// In the part that the backup has too.
				vaulttest.HurtAt(t, vault, name, int64(len(vaulttest.ReadAll(disk, "b/"+name))/2))
			} else if err := vault.Remove(name); err != nil {
				t.Fatal(err)
			}
			damaged := string(vaulttest.ReadAll(vault, name))
			r, err := vaulttest.Repair(fsx.Under(disk, "s"), fsx.Under(disk, "b"))
			if err != nil || len(r.Files) != 1 || r.Failed() || r.Files[0].File != name {
				// What was written behind the backup is gone with the file.
				if how == "gone" && r != nil && (r.Failed() || strings.HasPrefix(name, "blocks/open/")) {
					continue
				}
				t.Errorf("%s %s: %+v %v", name, how, r, err)
				continue
			}
			if got := string(vaulttest.ReadAll(vault, name)); got != want && !(how == "gone" && strings.HasPrefix(want, got)) {
				t.Errorf("%s %s: brought back with %d other bytes", name, how, len(got))
			}
			if how == "hurt" && string(vaulttest.ReadAll(vault, r.Files[0].Kept)) != damaged {
				t.Errorf("%s: the damaged file is not kept: %+v", name, r.Files[0])
			}
			if how == "hurt" {
				if rep := vaulttest.CheckAll(t, fsx.Under(disk, "s"), false); len(rep.Findings) > 0 {
					t.Errorf("%s %s: check finds %v", name, how, rep.Findings)
				}
			}
		}
	}
	if files < 5 {
		t.Errorf("only %d files were damaged", files)
	}
}

// TestRepairNamesWhatIsLeft: damage in an open block behind the end of the copy's, and
// what is missing where a lost or cut one came back from an older copy. A copy that has
// it all brings it back.
func TestRepairNamesWhatIsLeft(t *testing.T) {
	mem := vaulttest.Repairable(t)
	vaulttest.Folders(t, mem, "n")
	s := &vaulttest.Script{T: t, Host: vaulttest.ScriptHost(fsx.Under(mem, "s"), 4)}
	s.Reopen()
	s.Backup(fsx.Under(mem, "n"), backup.Options{})
	s.Close()
	vaultOf := func(d fsx.Disk) fsx.Disk { return fsx.Under(d, "s/vaults/main") }
	name := ""
	for _, n := range vaulttest.FilesUnder(t, vaultOf(mem), "blocks/open") {
		if strings.HasPrefix(n, "blocks/open/main-") {
			name = n
		}
	}
	text, value := vaulttest.ReadAll(vaultOf(mem), name), "than the backup"
	at := int64(strings.Index(string(text), value))
	if at < 0 {
		t.Fatalf("%s does not hold %q", name, value)
	}
	for how, damage := range map[string]func(fsx.Disk) error{
		"hurt": func(d fsx.Disk) error { vaulttest.HurtAt(t, d, name, at); return nil },
		"gone": func(d fsx.Disk) error { return d.Remove(name) },
		"cut":  func(d fsx.Disk) error { vaulttest.RewriteFile(t, d, name, text[:at]); return nil },
	} {
		disk := mem.Clone()
		if err := damage(vaultOf(disk)); err != nil {
			t.Fatal(err)
		}
		r, err := vaulttest.Repair(fsx.Under(disk, "s"), fsx.Under(disk, "b"))
		if err != nil || !r.Failed() || r.Damaged() == 0 {
			t.Errorf("%s: an older copy: %+v %v", how, r, err)
		}
		if rep := vaulttest.CheckAll(t, fsx.Under(disk, "s"), false); len(rep.Findings) == 0 {
			t.Errorf("%s: nothing is left", how)
		}
		if r, err = vaulttest.Repair(fsx.Under(disk, "s"), fsx.Under(disk, "n")); err != nil || r.Failed() || len(r.Files) != 1 {
			t.Errorf("%s: a newer copy: %+v %v", how, r, err)
		}
		if rep := vaulttest.CheckAll(t, fsx.Under(disk, "s"), false); len(rep.Findings) > 0 {
			t.Errorf("%s: check finds %v", how, rep.Findings)
		}
	}
}

// TestRepairTakesNobodysWord: a damaged copy, also with a manifest that fits it, a
// copy of another vault, and one that is not there.
func TestRepairTakesNobodysWord(t *testing.T) {
	mem := vaulttest.Repairable(t)
	sealed := strings.TrimPrefix(vaulttest.FilesUnder(t, mem, "b/blocks/sealed")[0], "b/")
	for _, name := range []string{sealed, vaultdir.LogName(0)} {
		disk := mem.Clone()
		vault, saved := fsx.Under(disk, "s/vaults/main"), fsx.Under(disk, "b")
		vaulttest.Hurt(t, vault, name)
		vaulttest.Hurt(t, saved, name)
		if err := saved.Remove(backup.ManifestFile); err != nil { // nothing says that it is damaged
			t.Fatal(err)
		}
		before := string(vaulttest.ReadAll(vault, name))
		r, err := vaulttest.Repair(fsx.Under(disk, "s"), saved)
		if err == nil && !r.Failed() {
			t.Errorf("%s: a damaged copy repairs: %+v", name, r)
		}
		if string(vaulttest.ReadAll(vault, name)) != before {
			t.Errorf("%s was changed", name)
		}
	}
	other := fsx.NewMem()
	s := &vaulttest.Script{T: t, Host: vaulttest.ScriptHost(other, 9)}
	var err error
	if s.Store, err = vaulttest.Create(context.Background(), s.Host, base.CreateOptions{Genesis: vaulttest.Small}, vaulttest.ScriptOptions()); err != nil {
		t.Fatal(err)
	}
	s.Close()
	if _, err := vaulttest.Repair(fsx.Under(mem, "s"), fsx.Under(other, "vaults/main")); !errors.Is(err, base.ErrConflict) {
		t.Errorf("another vault: %v", err)
	}
	if _, err := vaulttest.Repair(fsx.Under(mem, "s"), fsx.NewMem()); !errors.Is(err, base.ErrNotFound) {
		t.Errorf("nothing: %v", err)
	}
}

// TestCrashOfARepair: the damaged file or the sound one, never less, and the repair
// can be made again.
func TestCrashOfARepair(t *testing.T) {
	tally.FromCI(t)
	mem := vaulttest.Repairable(t)
	vault := fsx.Under(mem, "s/vaults/main")
	names := []string{vaultdir.LogName(0), strings.TrimPrefix(vaulttest.FilesUnder(t, mem, "b/blocks/sealed")[0], "b/")}
	bytes := map[string][2]string{}
	for _, name := range names {
		sound := string(vaulttest.ReadAll(vault, name))
		vaulttest.Hurt(t, vault, name)
		bytes[name] = [2]string{sound, string(vaulttest.ReadAll(vault, name))}
	}
	listed := func(vault fsx.Disk) error {
		list := string(vaulttest.ReadAll(vault, repair.RepairsFile))
		for _, name := range names {
			if !strings.Contains(list, " "+name+" ") {
				return fmt.Errorf("%s was replaced, the list of repairs says\n%s", name, list)
			}
		}
		return nil
	}
	before := mem.Clone()
	mem.Record()
	if r, err := vaulttest.Repair(fsx.Under(mem, "s"), fsx.Under(mem, "b")); err != nil || r.Failed() || len(r.Files) != len(names) {
		t.Fatal(r, err)
	}
	vaulttest.EachCrash(t, mem, 30, func(state *fsx.CrashState, _ int) error {
		d := state.Disk
		vault := fsx.Under(d, "s/vaults/main")
		for _, name := range names {
			if got := string(vaulttest.ReadAll(vault, name)); got != bytes[name][0] && got != bytes[name][1] {
				return fmt.Errorf("%s is neither the old file nor the new one", name)
			}
		}
		if r, err := vaulttest.Repair(fsx.Under(d, "s"), fsx.Under(d, "b")); err != nil || r.Failed() {
			return fmt.Errorf("again: %+v %w", r, err)
		}
		for _, name := range names {
			if got := string(vaulttest.ReadAll(vault, name)); got != bytes[name][0] {
				return fmt.Errorf("%s is not brought back", name)
			}
		}
		if kept, err := vault.ReadDir("meta/host/cut"); err != nil || len(kept) != len(names) {
			return fmt.Errorf("%d files are kept, %w", len(kept), err)
		}
		return listed(vault)
	})
	counting := fsx.Fault(fsx.Under(before.Clone(), "s"), nil)
	if _, err := vaulttest.Repair(counting, fsx.Under(before, "b")); err != nil {
		t.Fatal(err)
	}
	for n := 0; n < counting.Calls(); n++ {
		disk := before.Clone()
		fault := []error{fsx.ErrIO, fsx.ErrNoSpace}[n%2]
		_, err := vaulttest.Repair(fsx.Fault(fsx.Under(disk, "s"), fsx.FailCall(n, fault, n%3 == 0)), fsx.Under(disk, "b"))
		if err != nil && !vaulttest.IsTyped(err) {
			t.Errorf("call %d: %v is of no kind that a caller can tell", n, err)
		}
		disk.Kill()
		if r, err := vaulttest.Repair(fsx.Under(disk, "s"), fsx.Under(disk, "b")); err != nil || r.Failed() {
			t.Errorf("call %d: again: %+v %v", n, r, err)
		}
		if err := listed(fsx.Under(disk, "s/vaults/main")); err != nil {
			t.Errorf("call %d: again: %v", n, err)
		}
	}
}

// TestRepairWithALongList: the list of repairs stops none, however long it is, and a row
// that a crash cut off does not take the next one with it.
func TestRepairWithALongList(t *testing.T) {
	mem := vaulttest.Repairable(t)
	vault := fsx.Under(mem, "s/vaults/main")
	before := strings.Repeat("a repair of long ago\n", 100_000) + "one that was cut o"
	vaulttest.WritePlain(t, vault, repair.RepairsFile, []byte(before), false)
	vaulttest.Hurt(t, vault, vaultdir.LogName(0))
	if r, err := vaulttest.Repair(fsx.Under(mem, "s"), fsx.Under(mem, "b")); err != nil || r.Failed() || len(r.Files) != 1 {
		t.Fatalf("%+v %v", r, err)
	}
	now, found := strings.CutPrefix(string(vaulttest.ReadAll(vault, repair.RepairsFile)), before+"\n")
	if !found || strings.Count(now, "\n") != 1 || !strings.Contains(now, " replaced "+vaultdir.LogName(0)+" ") {
		t.Errorf("the list now ends with %q", now)
	}
}

// TestRepairBehindACrash: what a cut of power left behind the checkpoint is for the
// next open to bring in order, and no damage that a repair names. Nor is it where the
// checkpoint is lost.
func TestRepairBehindACrash(t *testing.T) {
	tally.FromCI(t)
	mem := fsx.NewMem()
	vaulttest.Folders(t, mem, "s", "b")
	s := vaulttest.BackedUpVault(t, fsx.Under(mem, "s"))
	s.Backup(fsx.Under(mem, "b"), backup.Options{})
	mem.Record()
	s.Grow(2)
	s.Group(vaulttest.Put("later", "than the backup"))
	vaulttest.EachCrash(t, mem, 1, func(state *fsx.CrashState, _ int) error {
		d := state.Disk
		for _, lost := range []bool{false, true} {
			if lost {
				if err := d.Remove("s/vaults/main/checkpoint"); err != nil {
					return err
				}
			}
			r, err := vaulttest.Repair(fsx.Under(d, "s"), fsx.Under(d, "b"))
			if err != nil || len(r.Files) > 0 {
				return fmt.Errorf("checkpoint lost %v: a repair finds %+v %w", lost, r, err)
			}
		}
		return nil
	})
}
