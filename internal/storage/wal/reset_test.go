package wal

import (
	"testing"

	"graven/internal/storage/fsx"
)

// TestResetLeavesTheNewest cuts the power while a log of several files is reset: what is
// still read has no gap and ends with the newest group.
func TestResetLeavesTheNewest(t *testing.T) {
	const groups = 20
	d := fsx.NewMem()
	w := start(t, folder(d), options(8192))
	for h := range uint64(groups) {
		mustPut(t, w, makeGroup(h, 2000))
	}
	d.Kill()
	w, err := Open(folder(d), options(8192))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := w.Read(func(Group) error { return nil }); err != nil {
		t.Fatal(err)
	}
	d.Record()
	if err := w.Reset(); err != nil {
		t.Fatal(err)
	}
	left := map[int]bool{}
	for state := range d.CrashStates(fsx.CrashOptions{Seed: 1}) {
		found, report, err := read(folder(state.Disk), options(8192))
		if err != nil || report.Damage != nil || len(found) == 0 {
			t.Errorf("after operation %d (%s): %d groups, %+v, %v", state.Prefix, state.Desc, len(found), report, err)
			continue
		}
		for i, g := range found {
			if want := uint64(groups - len(found) + i); g.Height != want {
				t.Errorf("after operation %d (%s): group %d, wanted %d", state.Prefix, state.Desc, g.Height, want)
			}
		}
		left[len(found)] = true
	}
	if len(left) < 3 {
		t.Errorf("only %d different logs were left", len(left))
	}
}
