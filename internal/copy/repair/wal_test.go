package repair_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

// killedVault is a vault that was killed when all of it was settled, so its write-ahead log
// still holds groups that log and blocks have too; and a copy that ends before.
func killedVault(t *testing.T) (killed, older *fsx.Mem) {
	t.Helper()
	mem := fsx.NewMem()
	s := vaulttest.BackedUpVault(t, mem)
	s.Settle()
	older = mem.Clone()
	s.Group(vaulttest.Put("x", "later than the copy"))
	s.Group(vaulttest.Put("y", "later, too"))
	s.Settle()
	killed = mem.Clone()
	s.Close()
	return killed, older
}

// TestRepairBesideAWAL: rot in log and blocks is found and mended, also where the
// write-ahead log holds the same groups, and whether the checkpoint is lost or not.
func TestRepairBesideAWAL(t *testing.T) {
	tally.FromCI(t)
	killed, _ := killedVault(t)
	want := truths(t, killed)
	for _, lost := range []bool{false, true} {
		for name, text := range want {
			if strings.HasSuffix(name, "log/current") {
				continue
			}
			for at := 100; at < len(text); at += 97 {
				disk := killed.Clone()
				if lost {
					vaulttest.Remove(t, disk, "checkpoint")
				}
				vaulttest.HurtAt(t, disk, name, int64(at))
				r, err := repairWith(disk, killed, strings.TrimSpace(string(vaulttest.ReadAll(killed, vaulttest.MainVault+"/"+vaultdir.LogPub))))
				if err != nil || r.Failed() || r.Damaged() != 1 {
					t.Errorf("%s, offset %d, checkpoint lost %v: %+v %v", name, at, lost, r, err)
				}
				unchanged(t, fmt.Sprint(name, ", offset ", at), disk, want)
			}
		}
	}
}

// TestRepairFromTheWAL: behind the end of the copy the write-ahead log has the sound lines.
// What the next open writes again by itself needs no repair; a line that rotted into another
// record does, since that open would refuse it.
func TestRepairFromTheWAL(t *testing.T) {
	tally.FromCI(t)
	killed, older := killedVault(t)
	want := truths(t, killed)
	name := vaulttest.MainVault + "/" + vaulttest.LastLog(t, killed)
	for _, lost := range []bool{false, true} {
		repaired := 0
		for at := len(vaulttest.ReadAll(older, name)); at < len(want[name]); at += 11 {
			disk := killed.Clone()
			if lost {
				vaulttest.Remove(t, disk, "checkpoint")
			}
			vaulttest.HurtAt(t, disk, name, int64(at))
			r, err := repairWith(disk, older, "")
			if err != nil || r.Failed() {
				t.Fatalf("offset %d, checkpoint lost %v: %+v %v", at, lost, r, err)
			}
			if len(r.Files) > 0 {
				repaired++
				unchanged(t, fmt.Sprint("offset ", at), disk, want)
			}
			goOn(t, disk, 9, puts())
			if !strings.HasPrefix(string(vaulttest.ReadAll(disk, name)), want[name]) {
				t.Errorf("offset %d, checkpoint lost %v: the log is not what it was", at, lost)
			}
		}
		if repaired == 0 {
			t.Errorf("checkpoint lost %v: nothing was repaired", lost)
		}
	}
}

// TestRepairKeepsTheHistoryOfTheWAL: of the vault's own history only the write-ahead log
// is left, as a cut of power leaves it.
func TestRepairKeepsTheHistoryOfTheWAL(t *testing.T) {
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, func(g *record.Genesis) { vaulttest.Small(g); g.FileRecords = 50 })
	s.Grow(1)
	s.Settle()
	copied := mem.Clone()
	name := vaulttest.MainVault + "/" + vaulttest.LastLog(t, mem)
	settled := len(vaulttest.ReadAll(mem, name))
	s.Group(vaulttest.Put("mine", "acknowledged"))
	killed := mem.Clone()
	s.Close()
	goOn(t, copied, 8, puts("theirs", "and more"))
	vaulttest.RewriteFile(t, killed, name, vaulttest.ReadAll(killed, name)[:settled+10])
	vaulttest.Remove(t, killed, "checkpoint")
	before := truths(t, killed)
	if r, err := repairWith(killed, copied, ""); !errors.Is(err, base.ErrConflict) {
		t.Errorf("%+v %v", r, err)
	}
	unchanged(t, "the log", killed, before)
}

// TestRepairOfALogThatIsNotOfTheWAL: somebody put the log of one copy beside the write-ahead
// log of another. That is no rot, and nothing is touched.
func TestRepairOfALogThatIsNotOfTheWAL(t *testing.T) {
	mem := fsx.NewMem()
	s := vaulttest.BackedUpVault(t, mem)
	s.Settle()
	common := mem.Clone()
	s.Group(vaulttest.Put("mine", "acknowledged"))
	killed := mem.Clone()
	s.Close()
	other := common.Clone()
	goOn(t, other, 8, puts("theirs"))
	name := vaulttest.MainVault + "/" + vaulttest.LastLog(t, killed)
	vaulttest.RewriteFile(t, killed, name, vaulttest.ReadAll(other, name))
	before := truths(t, killed)
	r, err := repairWith(killed, common, "")
	if err != nil || !r.Failed() || !errors.Is(r.Files[0].Err, base.ErrConflict) {
		t.Errorf("%+v %v", r, err)
	}
	unchanged(t, "the log", killed, before)
}

// TestRepairFromACopyThatWentOn: the copy was opened and written since, and the vault's
// checkpoint is lost. What was damaged comes back, and no more than the vault had.
func TestRepairFromACopyThatWentOn(t *testing.T) {
	tally.FromCI(t)
	mem := fsx.NewMem()
	s := vaulttest.BackedUpVault(t, mem)
	s.Settle()
	killed := mem.Clone()
	s.Close()
	vkey := strings.TrimSpace(string(vaulttest.ReadAll(mem, vaulttest.MainVault+"/"+vaultdir.LogPub)))
	for how, sound := range map[string]*fsx.Mem{"closed": mem, "killed": killed} {
		copied := sound.Clone()
		goOn(t, copied, 9, puts("p", "q", "r"))
		want := truths(t, sound)
		for name, text := range want {
			if strings.HasSuffix(name, "log/current") {
				continue
			}
			for what, damage := range map[string]func(*fsx.Mem) error{
				"first line": func(d *fsx.Mem) error { vaulttest.HurtAt(t, d, name, 20); return nil },
				"middle":     func(d *fsx.Mem) error { vaulttest.HurtAt(t, d, name, int64(len(text)/2)); return nil },
				"last line":  func(d *fsx.Mem) error { vaulttest.HurtAt(t, d, name, int64(len(text)-20)); return nil },
				"cut":        func(d *fsx.Mem) error { vaulttest.RewriteFile(t, d, name, []byte(text[:len(text)/2])); return nil },
				"gone":       func(d *fsx.Mem) error { return d.Remove(name) },
			} {
				what := fmt.Sprint(how, ", ", name, ", ", what)
				disk := sound.Clone()
				vaulttest.Remove(t, disk, "checkpoint")
				if err := damage(disk); err != nil {
					t.Fatal(err)
				}
				if r, err := repairWith(disk, copied, vkey); err != nil || r.Failed() || r.Damaged() != 1 {
					t.Errorf("%s: %+v %v", what, r, err)
					continue
				}
				unchanged(t, what, disk, want)
				goOn(t, disk, 9, puts("goes on"))
			}
		}
	}
}

// TestRepairWithoutTheWAL: the write-ahead log is lost behind an end that was not clean. The
// vault stays read-only, and a repair says why.
func TestRepairWithoutTheWAL(t *testing.T) {
	killed, _ := killedVault(t)
	sound := killed.Clone()
	for _, name := range vaulttest.FilesUnder(t, fsx.Under(killed, vaulttest.MainVault), "wal") {
		vaulttest.Remove(t, killed, name)
	}
	for what, folder := range map[string]bool{"empty": true, "gone": false} {
		disk := killed.Clone()
		if !folder {
			vaulttest.Remove(t, disk, "wal")
		}
		r, err := repairWith(disk, sound, "")
		if err != nil || len(r.Files) != 1 || r.Files[0].Err == nil || !strings.Contains(r.Files[0].Err.Error(), "graven adopt") {
			t.Errorf("%s: %+v %v", what, r, err)
		}
	}
}
