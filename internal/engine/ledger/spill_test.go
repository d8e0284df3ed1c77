package ledger_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/record"
	"graven/internal/maintenance/check"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

const spillFile = "vaults/main/tmp/run"

func spill(s *vaulttest.Script) error {
	s.Settle()
	return s.Vault.Ledger().Spill(s.Vault.Published(), func() bool { return true })
}

func mustSpill(s *vaulttest.Script) {
	s.T.Helper()
	if err := spill(s); err != nil {
		s.T.Fatal(err)
	}
}

// spilled writes several runs and blocks with some restarts, and returns the files and all answers. It calls between
// after each group, with one more group that is not synced yet.
func spilled(t *testing.T, mem *fsx.Mem, disk fsx.Disk, between func(s *vaulttest.Script, size uint64, i int)) map[string]string {
	s := newSaving(t, disk, func(g *record.Genesis) { g.RunOps, g.BlockBytes, g.Shards = 22, 90000, 1 })
	var answers []string
	for i := range 14 {
		tx := mixedGroup("k", i)
		first := s.Group(tx)[0]
		s.Settle()
		size := s.Vault.Published()
		s.Group(vaulttest.Put("old", fmt.Sprint(i)))
		between(s, size, i)
		if again := s.Group(tx)[0]; again.Seq != first.Seq {
			t.Errorf("the transaction of record %d was committed again as record %d", first.Seq, again.Seq)
		}
		answers = append(answers, vaulttest.SaysOf(t, s.Vault)...)
		if i%5 == 3 {
			s.Close()
			answers = append(answers, string(vaulttest.ReadAll(mem, savedRunFile)), string(vaulttest.ReadAll(mem, "vaults/main/"+ledger.PrefixesFile)))
			reopenSaving(s)
		}
	}
	s.Close()
	all := vaulttest.LedgerOf(t, mem)
	all["answers"] = strings.Join(answers, "\n")
	return all
}

// Whenever a vault spills, and whatever happens to the file, it gives the same answers and writes the same files.
func TestSpillChangesNothing(t *testing.T) {
	mem := fsx.NewMem()
	want := spilled(t, mem, mem, func(*vaulttest.Script, uint64, int) {})
	for name, c := range map[string]struct {
		every int
		write error // of every third write to the file
	}{"always": {1, nil}, "sometimes": {3, nil}, "full disk": {1, fsx.ErrNoSpace}} {
		t.Run(name, func(t *testing.T) {
			mem, files, failed := fsx.NewMem(), 0, 0
			disk := fsx.Fault(mem, func(call fsx.Call) error {
				if call.Name == spillFile && call.Op == "create" {
					files++
				}
				if call.Name == spillFile && call.Op == "write" && files%3 == 0 {
					return c.write
				}
				return nil
			})
			got := spilled(t, mem, disk, func(s *vaulttest.Script, size uint64, i int) {
				if i%c.every != 0 {
					return
				}
				if err := s.Vault.Ledger().Spill(size, func() bool { return true }); c.write != nil && errors.Is(err, c.write) {
					failed++
				} else if err != nil {
					t.Fatal(err)
				}
			})
			if !maps.Equal(got, want) || files < 4 || failed == 0 && c.write != nil {
				t.Errorf("%d spills, of which %d failed; equal files and answers: %t", files, failed, maps.Equal(got, want))
			}
		})
	}
}

func TestSpillFreesMemory(t *testing.T) {
	s := newSaving(t, fsx.NewMem(), nil)
	s.Group(vaulttest.Wide("k", 2000))
	for range 2 { // the second time, the run is a saved run
		l := s.Vault.Ledger()
		before := l.RunWeight()
		if mustSpill(s); before < 200_000 || l.RunWeight() > 2000 {
			t.Errorf("%d bytes before the spill, and %d after it", before, l.RunWeight())
		}
		s.Close()
		reopenSaving(s)
	}
	s.Close()
}

func TestDamagedSpillIsMended(t *testing.T) {
	files := 0
	s := newSaving(t, fsx.Fault(fsx.NewMem(), func(c fsx.Call) error {
		if c.Name == spillFile && c.Op == "create" {
			files++
		}
		if c.Name == spillFile && c.Op == "write" && files == 1 && c.Len > 10_000 {
			return fsx.Flip(8 * 5000)
		}
		return nil
	}), nil)
	defer s.Close()
	s.Group(vaulttest.Wide("k", 300))
	s.Settle()
	want := fmt.Sprint(vaulttest.SaysOf(t, s.Vault))
	mustSpill(s)
	if got := fmt.Sprint(vaulttest.SaysOf(t, s.Vault)); got != want || files != 2 {
		t.Errorf("%d files were written; equal answers: %t", files, got == want)
	}
}

// The seal of a spilled run reads its records again. It reports damage there, and succeeds after a repair.
func TestSealOfASpilledRunReportsDamage(t *testing.T) {
	const name = "vaults/main/blocks/open/log-00000000.blk"
	mem := fsx.NewMem()
	s := newSaving(t, mem, func(g *record.Genesis) { g.RunOps = 500 })
	defer s.Close()
	s.Group(vaulttest.Wide("a", 300))
	mustSpill(s)
	s.Group(vaulttest.Wide("b", 300))
	whole := vaulttest.ReadAll(mem, name)
	vaulttest.RewriteFile(t, mem, name, append(append(bytes.Clone(whole[:5000]), ^whole[5000]), whole[5001:]...))
	err := s.Vault.Publish()
	if found := s.Vault.Status().Damage; !errors.Is(err, base.ErrDamaged) || len(found) != 1 || !strings.HasSuffix(name, found[0].File) {
		t.Errorf("%v; the status has %+v", err, found)
	}
	vaulttest.RewriteFile(t, mem, name, whole)
	if s.Settle(); len(s.Vault.Ledger().Index.Ends()) != 1 {
		t.Error("the run is not sealed after the repair")
	}
}

// The power fails while a run is spilled, and while its segment and its block are made.
func TestCrashWithSpills(t *testing.T) {
	tally.FromCI(t)
	mem := fsx.NewMem()
	s := newSaving(t, mem, shortRuns)
	mem.Record()
	for i := range 5 {
		s.Group(mixedGroup("k", i))
		mustSpill(s)
	}
	s.Close()
	o := fsx.CrashOptions{MaxPerPrefix: 3, Seed: 1}
	every := max(1, mem.CountCrashStates(o).States/tally.Cases(40, 200, 4000))
	states := vaulttest.Some(every, mem.CrashStates(o), func(*fsx.CrashState) bool { return true })
	vaulttest.EachCut(t, states, func(state *fsx.CrashState, _ int) error {
		store, err := vaulttest.Open(context.Background(), vaulttest.ScriptHost(state.Disk, 5), savingOptions())
		if err != nil {
			return err
		}
		report, err := check.Run(context.Background(), store, "main", check.Options{})
		if err == nil && (report.Damaged() || vaulttest.ReadAll(state.Disk, spillFile) != nil) {
			err = fmt.Errorf("check finds %v, or %s is left", report.Findings, spillFile)
		}
		return errors.Join(err, store.Close())
	})
}
