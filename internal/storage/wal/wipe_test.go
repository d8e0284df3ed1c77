package wal

import (
	"bytes"
	"errors"
	"math"
	"testing"

	"graven/internal/storage/fsx"
)

// After a power cut at any point of a wipe, the log is undamaged, and begins no earlier than it said before.
func TestWipe(t *testing.T) {
	d := fsx.NewMem()
	w := start(t, folder(d), options(8192))
	const groups = 12
	for h := range uint64(groups) {
		mustPut(t, w, makeGroup(h, 2000))
		if h == 5 {
			w.Forget(h) // so some files are used twice
		}
	}
	if err := w.Wipe(); !errors.Is(err, ErrNotReady) {
		t.Fatalf("a wipe of groups that are not forgotten gives %v", err)
	}
	w.Forget(groups - 1)
	oldest := w.Oldest()
	d.Record()
	if err := w.Wipe(); err != nil {
		t.Fatal(err)
	}
	states := 0
	for state := range d.CrashStates(fsx.CrashOptions{MaxPerPrefix: 20, Seed: 1}) {
		states++
		again, err := Open(folder(state.Disk), options(8192))
		if err != nil {
			t.Fatalf("after operation %d (%s): %v", state.Prefix, state.Desc, err)
		}
		first := uint64(math.MaxUint64)
		report, err := again.Read(func(g Group) error { first = min(first, g.First); return nil })
		if err != nil || report.Damage != nil || first < oldest {
			t.Fatalf("after operation %d (%s): %v, damage %+v, first record %d, expected at least %d", state.Prefix, state.Desc, err, report.Damage, first, oldest)
		}
	}
	if states == 0 {
		t.Error("no crash states")
	}
	for _, f := range w.files {
		b, err := folder(d).ReadFile(f.name, 1<<20)
		if err != nil || len(bytes.Trim(b, "\x00")) > 0 {
			t.Errorf("%s is not all zeros: %v", f.name, err)
		}
	}
	if err := w.Append(makeGroup(groups+1, 10)); !errors.Is(err, ErrOrder) {
		t.Errorf("a group after a gap gives %v", err)
	}
	next := makeGroup(groups, 2000)
	if w.Oldest() != next.First {
		t.Errorf("the oldest record is %d, expected %d", w.Oldest(), next.First)
	}
	mustPut(t, w, next)
	if report, err := w.Read(nil); err != nil || report.Groups != 1 || report.Torn != nil || report.Damage != nil {
		t.Errorf("after the next group the log has %+v, %v", report, err)
	}
}
