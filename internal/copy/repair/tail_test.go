package repair_test

import (
	"slices"
	"strings"
	"testing"

	"graven/internal/engine/vaultdir"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/vaulttest"
)

// TestRepairOfBytesBehindTheLog: an editor or a shell put something behind the last
// commit. The vault opens again, and the bytes are kept.
func TestRepairOfBytesBehindTheLog(t *testing.T) {
	killed, _ := killedVault(t)
	closed := fsx.NewMem()
	vaulttest.BackedUpVault(t, closed).Close()
	for how, sound := range map[string]*fsx.Mem{"closed": closed, "killed": killed} {
		for _, lost := range []bool{false, true} {
			for _, more := range []string{"\n", "no end", "one\ntwo\n"} {
				disk := sound.Clone()
				if lost {
					vaulttest.Remove(t, disk, "checkpoint")
				}
				name := vaulttest.LastLog(t, disk)
				vaulttest.Extend(t, disk, name, []byte(more))
				r, err := repairWith(disk, sound, "")
				if err != nil || r.Failed() || len(r.Files) != 1 || !strings.HasSuffix(string(vaulttest.ReadAll(disk, vaulttest.MainVault+"/"+r.Files[0].Kept)), more) {
					t.Errorf("%s, checkpoint lost %v, %q: %+v %v", how, lost, more, r, err)
					continue
				}
				goOn(t, disk, 9, puts("goes on"))
			}
		}
	}
}

// TestRepairTakesNoRecordAway: what stands behind the last commit begins as a later record
// does, so a group was there.
func TestRepairTakesNoRecordAway(t *testing.T) {
	sound := fsx.NewMem()
	vaulttest.BackedUpVault(t, sound).Close()
	longer := sound.Clone()
	goOn(t, longer, 9, puts("later"))
	name := vaulttest.LastLog(t, sound)
	all, size := vaulttest.ReadAll(longer, vaulttest.MainVault+"/"+name), len(vaulttest.ReadAll(sound, vaulttest.MainVault+"/"+name))
	for _, end := range []int{size + 20, len(all) - 20, len(all)} {
		disk := sound.Clone()
		vaulttest.RewriteFile(t, disk, vaulttest.MainVault+"/"+name, all[:end])
		before := truths(t, disk)
		if r, err := repairWith(disk, sound, ""); err != nil || !r.Failed() {
			t.Errorf("%d bytes more: %+v %v", end-size, r, err)
		}
		unchanged(t, "the log", disk, before)
	}
}

// TestRepairOfAShiftedLogAfterAKill: bytes were put into the log of a vault that was
// killed. What they pushed behind the end does not stay there.
func TestRepairOfAShiftedLogAfterAKill(t *testing.T) {
	killed, _ := killedVault(t)
	name := vaulttest.MainVault + "/" + vaulttest.LastLog(t, killed)
	b := vaulttest.ReadAll(killed, name)
	want := string(b)
	for _, lost := range []bool{false, true} {
		for _, more := range []string{"x", strings.Repeat("something", 100)} {
			for _, at := range []int{100, len(b) / 2, len(b) - 10} {
				disk := killed.Clone()
				if lost {
					vaulttest.Remove(t, disk, "checkpoint")
				}
				vaulttest.RewriteFile(t, disk, name, slices.Insert(slices.Clone(b), at, []byte(more)...))
				if r, err := repairWith(disk, killed, ""); err != nil || r.Failed() || len(r.Files) != 1 {
					t.Errorf("checkpoint lost %v, %d bytes at %d: %+v %v", lost, len(more), at, r, err)
				}
				goOn(t, disk, 9, func(s *vaulttest.Script) {
					if got := vaulttest.ValuesOf(t, s.Vault)["y"]; got != "later, too" {
						t.Errorf("it opens with %q", got)
					}
				})
				if !strings.HasPrefix(string(vaulttest.ReadAll(disk, name)), strings.TrimRight(want, "\x00")) {
					t.Errorf("checkpoint lost %v, %d bytes at %d: the log is not what it was", lost, len(more), at)
				}
			}
		}
	}
}

// TestRepairOfAShiftedFullFile: bytes were put into a log file that others follow.
func TestRepairOfAShiftedFullFile(t *testing.T) {
	killed, _ := killedVault(t)
	closed := fsx.NewMem()
	vaulttest.BackedUpVault(t, closed).Close()
	for how, sound := range map[string]*fsx.Mem{"closed": closed, "killed": killed} {
		for _, lost := range []bool{false, true} {
			want := truths(t, sound)
			name := vaulttest.MainVault + "/" + vaultdir.LogName(0)
			for _, at := range []int{1000, len(want[name]) / 2, len(want[name])} {
				disk := sound.Clone()
				if lost {
					vaulttest.Remove(t, disk, "checkpoint")
				}
				vaulttest.RewriteFile(t, disk, name, slices.Insert([]byte(want[name]), at, 'x'))
				if r, err := repairWith(disk, sound, ""); err != nil || r.Failed() || len(r.Files) != 1 {
					t.Errorf("%s, checkpoint lost %v, at %d: %+v %v", how, lost, at, r, err)
				}
				unchanged(t, how, disk, want)
			}
		}
	}
}

// TestRepairOfAShiftedFullFileKeepsTheEnd: the copy went on, so the vault's last file is full
// there. What the vault has in it behind its checkpoint is its own, and stays.
func TestRepairOfAShiftedFullFileKeepsTheEnd(t *testing.T) {
	mem := fsx.NewMem()
	s := vaulttest.BackedUpVault(t, mem)
	s.Settle()
	copied := mem.Clone()
	s.Group(vaulttest.Put("x", "acknowledged"))
	killed := mem.Clone()
	s.Close()
	goOn(t, copied, 9, func(s *vaulttest.Script) { s.Grow(2) })
	if vaulttest.LastLog(t, copied) == vaulttest.LastLog(t, killed) {
		t.Fatal("the copy has no later file")
	}
	name := vaulttest.MainVault + "/" + vaultdir.LogName(0)
	vaulttest.RewriteFile(t, killed, name, slices.Insert(vaulttest.ReadAll(killed, name), 1000, 'x'))
	if r, err := repairWith(killed, copied, ""); err != nil || r.Failed() || len(r.Files) != 1 {
		t.Errorf("%+v %v", r, err)
	}
	goOn(t, killed, 9, func(s *vaulttest.Script) {
		if got := vaulttest.ValuesOf(t, s.Vault)["x"]; got != "acknowledged" {
			t.Errorf("it opens with %q", got)
		}
	})
}
