package witness

import (
	"errors"
	"strings"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/format/proof"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
)

// said is what the world got from a witness: its keys, or a cosignature.
type said struct {
	vkeys string
	head  proof.Checkpoint
	time  uint64
}

// lives has a witness make its keys, and cosign two logs, of which one shows a second history.
func lives(t *testing.T, disk fsx.Disk, tell func(said)) {
	t.Helper()
	c, origins := noon(), []string{"a.example/log", "b.example/log"}
	w := open(t, disk, c, origins...)
	tell(said{vkeys: strings.Join(w.VKeys(), " ")})
	known := map[string]uint64{}
	for size := uint64(1); size < 12; size += 3 {
		for _, origin := range origins {
			h := newHistory(t, origin, 20, 20, "")
			c.Time = c.Add(time.Second)
			lines, err := w.Submit(h.body(known[origin], size))
			check(t, err)
			tell(said{head: h.head(size), time: cosigned(t, w, lines, h.head(size))})
			known[origin] = size
		}
		_, err := w.Submit(newHistory(t, origins[0], 20, 0, " other").body(size, size+1))
		if status(err) != 422 {
			t.Fatal(err)
		}
	}
	check(t, w.Close())
}

// holds opens a witness behind a power cut and has it asked for a second history, and for what is older.
func holds(t *testing.T, disk fsx.Disk, events []any, desc string) {
	t.Helper()
	origins := []string{"a.example/log", "b.example/log"}
	w, err := tryOpen(t, disk, noon(), origins...)
	if err != nil {
		t.Fatalf("%s: %v", desc, err)
	}
	signed := map[string]said{}
	for _, e := range events {
		s := e.(said)
		if s.vkeys != "" && s.vkeys != strings.Join(w.VKeys(), " ") {
			t.Fatalf("%s: its keys are others now", desc)
		}
		signed[s.head.Origin] = s
	}
	for _, origin := range origins {
		s := signed[origin]
		if s.head.Size == 0 {
			continue // nothing was given out
		}
		last := w.logs[origin].last.Load()
		if last == nil || last.head.Size < s.head.Size || last.seconds < s.time {
			t.Fatalf("%s: size %d was cosigned at %d, and it has %+v", desc, s.head.Size, s.time, last)
		}
		other := newHistory(t, origin, 20, 0, " other")
		for old := range last.head.Size + 1 {
			for _, size := range []uint64{old, s.head.Size, last.head.Size + 1} {
				if size >= old {
					if lines, err := w.Submit(other.body(old, size)); err == nil || lines != nil {
						t.Fatalf("%s: a second history from %d to %d was cosigned", desc, old, size)
					}
				}
			}
		}
		lines, err := w.Submit(newHistory(t, origin, 20, 20, "").body(last.head.Size, 19))
		if err != nil || cosigned(t, w, lines, newHistory(t, origin, 20, 20, "").head(19)) < s.time {
			t.Fatalf("%s: the log cannot go on: %v", desc, err)
		}
	}
	check(t, w.Close())
}

// TestCrash: after a power cut at any point of its life a witness has the keys that it told of and
// cosigns neither a second root for a size nor an older one.
func TestCrash(t *testing.T) {
	tally.FromCI(t)
	mem, states := fsx.NewMem(), 0
	mem.Record()
	lives(t, mem, func(s said) { mem.Mark(s) })
	for c := range mem.CrashStates(fsx.CrashOptions{MaxPerPrefix: tally.Cases(16, 16, 128), Seed: tally.Seed(0)}) {
		states++
		holds(t, c.Disk, c.Events, c.Desc)
	}
	if states < 100 {
		t.Errorf("%d states", states)
	}
	tally.Add(t, tally.CrashStates, states)
}

// TestKilledThenCut: a process is killed at any of its calls on the disk, and what the next one finds may
// not have reached the disk yet. What that one shows is there after a power cut all the same.
func TestKilledThenCut(t *testing.T) {
	a, states := newHistory(t, "a.example/log", 20, 20, ""), 0
	for _, old := range []uint64{0, 2} { // the first checkpoint of a log, and a later one
		for call := 1; ; call++ {
			mem, calls := fsx.NewMem(), -1
			w := open(t, fsx.Fault(mem, func(c fsx.Call) error {
				if calls >= 0 && c.Mutates() {
					if calls++; calls == call {
						panic("killed")
					}
				}
				return nil
			}), noon(), "a.example/log")
			if old > 0 {
				_, err := w.Submit(a.body(0, old))
				check(t, err)
			}
			mem.Record()
			killed := func() (killed bool) {
				defer func() { killed = recover() != nil }()
				calls = 0
				_, err := w.Submit(a.body(old, 5))
				check(t, err)
				return false
			}()
			calls = -1
			check(t, w.Close())
			if !killed {
				break
			}
			w = open(t, mem, noon(), "a.example/log")
			from := len(mem.Ops())
			if last := w.logs["a.example/log"].last.Load(); last != nil {
				mem.Mark(said{head: last.head, time: last.seconds})
			}
			check(t, w.Close())
			for c := range mem.CrashStates(fsx.CrashOptions{From: from}) {
				states++
				holds(t, c.Disk, c.Events, c.Desc)
			}
		}
	}
	if states < 10 {
		t.Errorf("%d states", states)
	}
	tally.Add(t, tally.CrashStates, states)
}

// TestFailedCalls: whichever call on the disk fails, no signature leaves for what the disk may not have, and
// behind a restart the log goes on.
func TestFailedCalls(t *testing.T) {
	a, calls := newHistory(t, "a.example/log", 9, 9, ""), 0
	for _, cause := range []error{fsx.ErrIO, fsx.ErrNoSpace, fsx.ErrTooManyFiles} {
		for fail := 0; ; fail++ {
			mem, at, broken := fsx.NewMem(), -1, false
			w := open(t, fsx.Fault(mem, func(c fsx.Call) error {
				if at >= 0 && c.Mutates() {
					if at++; at == fail+1 {
						broken = true
						return cause
					}
				}
				return nil
			}), noon(), "a.example/log")
			_, err := w.Submit(a.body(0, 2))
			check(t, err)
			at = 0
			lines, err := w.Submit(a.body(2, 5))
			at = -1
			if !broken {
				check(t, err)
				break
			}
			calls++
			switch {
			case err == nil: // it was of no consequence
				cosigned(t, w, lines, a.head(5))
			case errors.Is(cause, fsx.ErrIO) && !errors.Is(err, base.ErrPoisoned), errors.Is(cause, fsx.ErrNoSpace) && !errors.Is(err, base.ErrFull), lines != nil:
				t.Errorf("call %d fails with %v: %q, %v", fail, cause, lines, err)
			}
			if _, again := w.Submit(a.body(2, 5)); err != nil && errors.Is(cause, fsx.ErrIO) != errors.Is(again, base.ErrPoisoned) {
				t.Errorf("call %d fails with %v, and then: %v", fail, cause, again)
			}
			check(t, w.Close())
			w = open(t, mem, noon(), "a.example/log")
			size := w.logs["a.example/log"].last.Load().head.Size
			if _, err := w.Submit(a.body(size, 7)); err != nil || size < 2 {
				t.Errorf("call %d failed with %v: it goes on from %d: %v", fail, cause, size, err)
			}
		}
	}
	if calls < 8 {
		t.Errorf("%d calls", calls)
	}
	tally.Add(t, tally.FailedCalls, calls)
}
