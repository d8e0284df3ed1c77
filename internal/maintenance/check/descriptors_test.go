package check_test

import (
	"errors"
	"sync/atomic"
	"testing"

	"graven/internal/maintenance/check"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

func TestTooFewDescriptorsAreNoDamage(t *testing.T) {
	mem, _ := vaulttest.Settled(t, 3)
	unfinished := 0
	step := tally.Cases(7, 3, 1)
	for allowed, refused := tally.Offset(step), true; refused; allowed += step {
		var left atomic.Int64
		left.Store(1 << 30)
		disk := fsx.Fault(mem.Clone(), func(c fsx.Call) error {
			opens := c.Op == "open" || c.Op == "create" || c.Op == "readdir"
			if opens && left.Add(-1) < 0 {
				return fsx.ErrTooManyFiles
			}
			return nil
		})
		store, _ := vaulttest.OpenMain(t, disk, vaulttest.ScriptOptions())
		left.Store(int64(allowed))
		report, err := check.Run(t.Context(), store, "main", check.Options{})
		refused = left.Swap(1<<30) < 0
		_ = store.Close() // a failed write may have made the vault read-only
		if report != nil && report.Damaged() {
			t.Errorf("after %d opens: %v, %v", allowed, report.Findings, err)
		}
		if errors.Is(err, fsx.ErrTooManyFiles) {
			unfinished++
		}
	}
	if unfinished == 0 {
		t.Error("no check ran out of descriptors")
	}
}

// Which open fails first depends on how the parts of a check are scheduled. So each file is also refused on its own,
// from each of its opens on.
func TestOneFileWithoutADescriptorIsNoDamage(t *testing.T) {
	mem, _ := vaulttest.Settled(t, 3)
	run := func(refuses func(name string) bool) (*check.Report, error) {
		var checking atomic.Bool
		disk := fsx.Fault(mem.Clone(), func(c fsx.Call) error {
			opens := c.Op == "open" || c.Op == "create" || c.Op == "readdir"
			if opens && checking.Load() && refuses(c.Name) {
				return fsx.ErrTooManyFiles
			}
			return nil
		})
		store, _ := vaulttest.OpenMain(t, disk, vaulttest.ScriptOptions())
		defer store.Close()
		checking.Store(true)
		defer checking.Store(false)
		return check.Run(t.Context(), store, "main", check.Options{})
	}
	opens := map[string]int{}
	if _, err := run(func(name string) bool { opens[name]++; return false }); err != nil {
		t.Fatal(err)
	}
	unfinished := 0
	for file, count := range opens {
		for allowed := range count {
			left := allowed
			report, err := run(func(name string) bool {
				if name == file {
					left--
				}
				return name == file && left < 0
			})
			if report != nil && report.Damaged() {
				t.Errorf("after %d opens of %s: %v, %v", allowed, file, report.Findings, err)
			}
			if errors.Is(err, fsx.ErrTooManyFiles) {
				unfinished++
			}
		}
	}
	if unfinished == 0 {
		t.Error("no check ran out of descriptors")
	}
}
