package delta_test

import (
	"errors"
	"testing"

	"graven/internal/copy/delta"
	"graven/internal/engine/base"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

// syncStory is a source, and a mirror that lacks half of it; small enough to be cut
// off everywhere. With no mirror yet, old is 0.
func syncStory(t testing.TB, fresh bool) (from, to *fsx.Mem, old uint64) {
	t.Helper()
	from, to = fsx.NewMem(), fsx.NewMem()
	parts := vaulttest.SourceStory(t, from)
	parts[0]()
	if !fresh {
		old = vaulttest.MustSync(t, from, to).Size
	}
	parts[1]()
	return from, to, old
}

// TestSyncCrashStates cuts the power after every disk operation of a sync, in every
// way that the crash model knows: readers keep what was published, and the next sync
// ends with the source's bytes.
func TestSyncCrashStates(t *testing.T) {
	tally.FromCI(t)
	perPrefix := tally.Cases(1, 2, 200)
	for _, fresh := range []bool{true, false} {
		from, to, old := syncStory(t, fresh)
		want := vaulttest.LedgerOf(t, from)
		to.Record()
		vaulttest.MustSync(t, from, &vaulttest.Shown{Disk: to, Mem: to})
		every := tally.RareCases(7, 5, 1, 1)
		states := vaulttest.EachCut(t, vaulttest.Some(every, to.CrashStates(fsx.CrashOptions{MaxPerPrefix: perPrefix, Seed: tally.Seed(4)}), nil), func(state *fsx.CrashState, _ int) error {
			size := uint64(0)
			for _, e := range state.Events {
				size = max(size, e.(uint64))
			}
			return vaulttest.SyncGoesOn(from.Clone(), want, state.Disk, old, size)
		})
		if states < 100/every {
			t.Errorf("%d states are too few", states)
		}
	}
}

// TestEveryCallOfASyncFails lets each call of the target's disk fail, then each of the
// source's: the error is typed, readers keep what they had, and the next sync ends it.
func TestEveryCallOfASyncFails(t *testing.T) {
	tally.FromCI(t)
	from, to, old := syncStory(t, false)
	want := vaulttest.LedgerOf(t, from)
	for _, side := range []string{"target", "source"} {
		run := func(trip func(fsx.Call) error) (*fsx.Mem, int, error) {
			a, b := fsx.Disk(from.Clone()), to.Clone()
			on, counting := fsx.Disk(b), fsx.Fault(a, trip)
			if side == "target" {
				counting = fsx.Fault(b, trip)
				on = counting
			} else {
				a = counting
			}
			_, err := vaulttest.SyncDisks(a, on, delta.Options{})
			return b, counting.Calls(), err
		}
		_, calls, err := run(func(fsx.Call) error { return nil })
		if err != nil {
			t.Fatal(err)
		}
		vaulttest.EachCall(t, 0, calls, 1, tally.RareCases(37, 7, 1, 1), func(f vaulttest.Failure) error {
			left, _, failed := run(fsx.FailCall(f.Call, f.Err, f.Onwards))
			if errors.Is(failed, base.ErrFork) || errors.Is(failed, base.ErrConflict) {
				t.Errorf("%s, %v: %v", side, f, failed)
			}
			left.Kill()
			if err := vaulttest.SyncGoesOn(from.Clone(), want, left, old, old); err != nil {
				t.Errorf("%s, %v: %v", side, f, err)
			}
			return failed
		})
	}
}
