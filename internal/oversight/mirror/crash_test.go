package mirror

import (
	"errors"
	"math"
	"testing"

	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
)

// survives opens a mirror behind a crash: it has all that it signed for, takes neither less nor another
// history, and goes on.
func survives(t *testing.T, disk fsx.Disk, h, other *history, signed uint64, desc string) {
	t.Helper()
	m := open(t, disk)
	if got := m.serves(h); got < signed {
		t.Fatalf("%s: size %d was cosigned, %d is served", desc, signed, got)
	}
	if signed > 0 && (m.bring(other, signed) == nil || m.bring(other, 800) == nil || m.bring(h, signed-1) == nil) {
		t.Fatalf("%s: behind size %d it cosigns another history, or less", desc, signed)
	}
	if err := m.bring(h, 800); err != nil || m.serves(h) != 800 {
		t.Fatalf("%s: the log cannot go on: %v", desc, err)
	}
}

// cutEverywhere holds what each power cut leaves against the sizes that were marked before it.
func cutEverywhere(t *testing.T, mem *fsx.Mem, h *history, o fsx.CrashOptions) (states int) {
	other := newHistory(origin, 800, 0, "x")
	for c := range mem.CrashStates(o) {
		signed := uint64(0)
		for _, e := range c.Events {
			signed = e.(uint64)
		}
		survives(t, c.Disk, h, other, signed, c.Desc)
		states++
	}
	tally.Add(t, tally.CrashStates, states)
	return states
}

// TestCrash cuts the power at every point of a mirror's life.
func TestCrash(t *testing.T) {
	tally.FromCI(t)
	mem, h := fsx.NewMem(), newHistory(origin, 800, 0, "")
	mem.Record()
	m := open(t, mem)
	for _, size := range []uint64{3, 200, 256, 770} {
		check(t, m.bring(h, size))
		mem.Mark(size)
	}
	states := cutEverywhere(t, mem, h, fsx.CrashOptions{MaxPerPrefix: tally.Cases(16, 16, 128), Seed: tally.Seed(0)})
	if t.Logf("%d states", states); states < 100 {
		t.Error("too few")
	}
}

// TestFailedCalls lets each call on the disk fail, alone or with all behind it, as when the process is
// killed. What the next process then signs or shows outlasts a power cut.
func TestFailedCalls(t *testing.T) {
	tally.FromCI(t)
	h, before, calls := newHistory(origin, 800, 0, ""), fsx.NewMem(), 0
	m := open(t, before)
	check(t, errors.Join(m.bring(h, 200), m.Close()))
	killed := errors.New("killed")
	for _, cause := range []error{fsx.ErrIO, fsx.ErrNoSpace, killed} {
		for fail := 1; ; fail++ {
			mem, at := before.Clone(), math.MinInt
			mem.Record()
			m := open(t, fsx.Fault(mem, func(c fsx.Call) error {
				if c.Mutates() {
					if at++; at == fail || at > fail && cause == killed {
						return cause
					}
				}
				return nil
			}))
			at = 0
			err := m.bring(h, 300)
			if at < fail {
				break
			}
			if again := m.bring(h, 300); err != nil && (again == nil) != (cause == fsx.ErrNoSpace) {
				t.Errorf("call %d fails with %v, and then: %v", fail, cause, again)
			}
			mem.Kill()
			m = open(t, mem)
			from := len(mem.Ops())
			mem.Mark(m.serves(h))
			check(t, m.bring(h, 300))
			mem.Mark(uint64(300))
			if calls++; cause == killed && fail%tally.Cases(7, 1, 1) == 0 {
				cutEverywhere(t, mem, h, fsx.CrashOptions{From: from, MaxPerPrefix: tally.Cases(1, 2, 32), Seed: tally.Seed(0)})
			}
		}
	}
	if calls < 60 {
		t.Errorf("%d calls", calls)
	}
	tally.Add(t, tally.FailedCalls, calls)
}
