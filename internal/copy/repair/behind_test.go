package repair_test

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"graven/internal/engine/vaultdir"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

// TestRepairOfLostBlocksBehindTheCheckpoint: a killed vault has sealed blocks and begun new
// ones since it published a checkpoint. Each file of truth is lost once, and the copy has it.
func TestRepairOfLostBlocksBehindTheCheckpoint(t *testing.T) {
	tally.FromCI(t)
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, vaulttest.Small)
	s.Grow(1)
	var kills []*fsx.Mem
	for i := range 12 {
		s.Group(vaulttest.Wide(fmt.Sprint("w", i), 6))
		s.Group(vaulttest.Put("last", strings.Repeat("v", 50)+fmt.Sprint(i)))
		if size := s.Vault.View().Size(); sizeOf(mem) < size {
			kills = append(kills, mem.Clone())
		}
	}
	s.Close()
	if len(kills) < 4 {
		t.Fatalf("only %d times there was more than the checkpoint", len(kills))
	}
	for i, killed := range kills {
		if i%3 > 0 && testing.Short() {
			continue
		}
		vkey := strings.TrimSpace(string(vaulttest.ReadAll(killed, vaulttest.MainVault+"/"+vaultdir.LogPub)))
		want := valuesAfterKill(t, killed.Clone())
		for name := range truths(t, killed) {
			for _, lost := range []bool{false, true} {
				what := fmt.Sprintf("kill %d, %s, checkpoint lost %v", i, name, lost)
				disk := killed.Clone()
				if err := disk.Remove(name); err != nil {
					t.Fatal(err)
				}
				if lost {
					vaulttest.Remove(t, disk, "checkpoint")
				}
				r, err := repairWith(disk, killed, vkey)
				if err != nil || r.Failed() {
					t.Errorf("%s: %+v %v", what, r, err)
					continue
				}
				if got := valuesAfterKill(t, disk); !maps.Equal(got, want) {
					t.Errorf("%s: repaired %+v, it opens with %d values, wanted %d", what, r.Files, len(got), len(want))
				}
			}
		}
	}
}

// valuesAfterKill opens the vault of a disk for writing; nil if it does not open.
func valuesAfterKill(t *testing.T, d fsx.Disk) map[string]string {
	t.Helper()
	store, err := vaulttest.Open(t.Context(), vaulttest.ScriptHost(d, 9), vaulttest.ScriptOptions())
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	v, err := store.Vault(t.Context(), "main")
	if err != nil {
		t.Log(err)
		return nil
	}
	return vaulttest.ValuesOf(t, v)
}
