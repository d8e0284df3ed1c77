package wal

import (
	"errors"
	"fmt"
	"testing"

	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
)

// resumed is what an owner does that keeps everything in its log: lives that each go on behind
// the one before, with groups that are forgotten some time later.
type resumed struct {
	lives []int
	keep  uint64 // a group is forgotten so many groups later
	sizes []int
	loose uint64 // every so many groups one is appended, not synced, and taken back; 0: none
	kill  bool   // a life ends without a last sync, and its last group is a loose one
	reset bool   // defect: what was read is let go
}

func (s *resumed) size(h uint64) int { return s.sizes[h%uint64(len(s.sizes))] }

// draft is the group that is taken back before the one of its height.
func (s *resumed) draft(h uint64) *Group { return makeGroup(h, s.size(h)/2) }

// resume opens a log, reads it and goes on behind it.
func resume(d fsx.Disk, opts Options) (*WAL, Report, error) {
	w, err := Open(folder(d), opts)
	if err != nil {
		return nil, Report{}, err
	}
	report, err := w.Read(nil)
	if err == nil {
		err = w.Resume()
	}
	return w, report, err
}

func (s *resumed) run(m *fsx.Mem, opts Options) error {
	h := uint64(0)
	for _, n := range s.lives {
		w, report, err := resume(m, opts)
		if s.reset && err == nil {
			w.ready = false // as if Resume had never been called
			err = w.Reset()
		}
		if err != nil {
			return err
		}
		if report.Groups > 0 {
			h = report.Last + 1 // a loose group of the life before may count
		}
		for i := range n {
			if s.loose > 0 && h%s.loose == 0 {
				if err := errors.Join(w.Append(s.draft(h)), w.TakeBack()); err != nil {
					return err
				}
			}
			if err := w.put(makeGroup(h, s.size(h))); err != nil {
				return err
			}
			m.Mark(acked(h))
			if h >= s.keep {
				m.Mark(forgotten(h - s.keep))
				w.Forget(h - s.keep)
			}
			h++
			if s.kill && i+1 == n {
				if err := w.Append(s.draft(h)); err != nil {
					return err
				}
			}
		}
		if err := w.Close(); err != nil {
			return err
		}
		m.Kill()
	}
	return nil
}

// judge says what is wrong with what a crash has left.
func (s *resumed) judge(d fsx.Disk, events []any, opts Options) error {
	groups, report, err := read(folder(d), opts)
	if err != nil {
		return err
	}
	if report.Damage != nil {
		return fmt.Errorf("called damage: %+v", *report.Damage)
	}
	next, needed := uint64(0), uint64(0)
	for _, e := range events {
		switch e := e.(type) {
		case acked:
			next = uint64(e) + 1
		case forgotten:
			needed = uint64(e) + 1
		}
	}
	for i, g := range groups {
		if i > 0 && g.Height != groups[i-1].Height+1 {
			return fmt.Errorf("height %d follows %d", g.Height, groups[i-1].Height)
		}
		whole := g.encode() == makeGroup(g.Height, s.size(g.Height)).encode()
		draft := g.encode() == s.draft(g.Height).encode()
		// Of a life that was killed the next one may have kept the draft for good.
		if !whole && (!draft || g.Height < next && !s.kill) {
			return fmt.Errorf("group %d of %d acknowledged ones is not the one that was written", g.Height, next)
		}
	}
	switch {
	case next == needed:
		return nil
	case len(groups) == 0:
		return fmt.Errorf("no group, wanted %d to %d", needed, next-1)
	case groups[0].Height > needed || report.Last+1 < next:
		return fmt.Errorf("groups %d to %d, wanted %d to %d", report.First, report.Last, needed, next-1)
	}
	return nil
}

// TestResumeCrash cuts the power at every moment of lives that follow each other, and goes on
// from what is left.
func TestResumeCrash(t *testing.T) {
	tally.FromCI(t)
	opts := options(4096)
	for name, s := range map[string]*resumed{
		"keep all": {lives: []int{3, 1, 0, 5, 2}, keep: 100, sizes: []int{700, 1800, 50}},
		"forget":   {lives: []int{3, 1, 0, 9, 1, 1, 1, 7}, keep: 3, sizes: []int{700, 1800, 50}},
		"loose":    {lives: []int{1, 6, 1, 9}, keep: 3, sizes: []int{1900, 700, 1500}, loose: 1},
		"killed":   {lives: []int{1, 3, 1, 1, 4}, keep: 4, sizes: []int{700, 1800, 300}, loose: 2, kill: true},
		"alone":    {lives: []int{1, 3, 1, 2}, keep: 4, sizes: []int{3000}, kill: true},
		"long":     {lives: []int{4, 5}, keep: 2, sizes: []int{200, 9000, 300, 5000}, loose: 1},
	} {
		t.Run(name, func(t *testing.T) {
			m := fsx.NewMem()
			m.Record()
			if err := s.run(m, opts); err != nil {
				t.Fatal(err)
			}
			states, torn := 0, 0
			for c := range m.CrashStates(fsx.CrashOptions{MaxPerPrefix: tally.Cases(8, 64, 64), Seed: tally.Seed(7)}) {
				states++
				if err := s.judge(c.Disk, c.Events, opts); err != nil {
					t.Fatalf("%s: %v", c.Desc, err)
				}
				if states%4 != 0 {
					continue
				}
				if err := s.again(c, opts, &torn); err != nil {
					t.Fatalf("%s: %v", c.Desc, err)
				}
			}
			t.Logf("%d states, %d torn", states, torn)
			if states < 50 || torn == 0 {
				t.Errorf("only %d states, %d torn", states, torn)
			}
		})
	}
}

// again resumes what a crash has left, and lets the power fail once more in every moment of that.
func (s *resumed) again(c *fsx.CrashState, opts Options, torn *int) error {
	d := c.Disk
	d.Record()
	for _, e := range c.Events {
		d.Mark(e)
	}
	opts.Rand = newRandom(99)
	w, report, err := resume(d, opts)
	if err != nil {
		return err
	}
	if report.Torn != nil {
		*torn++
	}
	h := uint64(0)
	if report.Groups > 0 {
		h = report.Last + 1
		d.Mark(acked(report.Last)) // whoever reads it may act on it
	}
	for i := range uint64(2) {
		if err := w.put(makeGroup(h+i, s.size(h+i))); err != nil {
			return err
		}
		d.Mark(acked(h + i))
	}
	lenient := *s
	lenient.kill = true // a draft that was found whole is as good as any group
	for c2 := range d.CrashStates(fsx.CrashOptions{MaxPerPrefix: 4, Seed: 5}) {
		if err := lenient.judge(c2.Disk, c2.Events, opts); err != nil {
			return fmt.Errorf("then %s: %w", c2.Desc, err)
		}
	}
	_, report, err = read(folder(d), opts)
	if err == nil && (report.Torn != nil || report.Last != h+1) {
		err = fmt.Errorf("after going on: %+v", report)
	}
	return err
}

// TestResumeCrashFindsBugs resets where it should resume; the test above must see that.
func TestResumeCrashFindsBugs(t *testing.T) {
	m := fsx.NewMem()
	m.Record()
	s := &resumed{lives: []int{5, 5}, keep: 100, sizes: []int{900}, reset: true}
	if err := s.run(m, options(4096)); err != nil {
		t.Fatal(err)
	}
	for c := range m.CrashStates(fsx.CrashOptions{}) {
		if s.judge(c.Disk, c.Events, options(4096)) != nil {
			return
		}
	}
	t.Error("not found")
}

// TestResumeOrder says when Resume, TakeBack and what follows are refused.
func TestResumeOrder(t *testing.T) {
	d := fsx.NewMem()
	w, err := Open(folder(d), options(4096))
	if err != nil {
		t.Fatal(err)
	}
	want := func(err, target error) {
		t.Helper()
		if !errors.Is(err, target) {
			t.Errorf("got %v, wanted %v", err, target)
		}
	}
	want(w.Resume(), ErrNotReady)
	if _, err := w.Read(nil); err != nil {
		t.Fatal(err)
	}
	want(w.Resume(), nil)
	want(w.Resume(), ErrNotReady)
	want(w.TakeBack(), ErrNotReady)
	for h := range uint64(12) {
		mustPut(t, w, makeGroup(h, 900))
	}
	want(w.TakeBack(), ErrNotReady)
	if n, _ := w.Pending(); n != 12 || w.Held() != len(names(t, d)) {
		t.Errorf("%d groups, %d files held of %d", n, w.Held(), len(names(t, d)))
	}
	want(w.Close(), nil)

	w, _, err = resume(d, options(4096))
	if err != nil {
		t.Fatal(err)
	}
	if n, bytes := w.Pending(); n != 12 || bytes < 12*900 {
		t.Errorf("%d groups of %d bytes after reading 12", n, bytes)
	}
	want(w.Append(makeGroup(13, 10)), ErrOrder)
	want(w.Append(makeGroup(11, 10)), ErrOrder)
	held := w.Held()
	w.Forget(10)
	if w.Held() >= held {
		t.Errorf("%d files held, as before", held)
	}
	want(w.put(makeGroup(12, 10)), nil)
	want(w.Close(), nil)

	// A frame that rots before others is damage, which Resume does not paper over.
	flip(t, d, "wal-00000001", content(t, d, "wal-00000001"), 500, 1)
	if _, _, err := resume(d, options(4096)); !errors.Is(err, ErrDamaged) {
		t.Errorf("damage: %v", err)
	}
}

// TestResumeLives keeps the files few while a log is resumed again and again.
func TestResumeLives(t *testing.T) {
	d := fsx.NewMem()
	opts := options(4096)
	for life := range uint64(40) {
		w, _, err := resume(d, opts)
		if err != nil {
			t.Fatal(err)
		}
		if life > 2 {
			w.Forget(life - 2)
		}
		mustPut(t, w, makeGroup(life, 900))
		d.Kill()
	}
	if n := len(names(t, d)); n > 5 {
		t.Errorf("%d files for 2 groups", n)
	}
}

// TestResumeAfterFailedSync lets a sync fail, after which the group can still be read but may not
// be on the disk, whatever later syncs say. Who resumes may act on it, so then it must be there.
func TestResumeAfterFailedSync(t *testing.T) {
	for groups := range uint64(4) {
		d := fsx.NewMem()
		d.Record()
		armed := false
		w, _, err := resume(fsx.Fault(d, func(c fsx.Call) error {
			if armed && c.Op == "sync" {
				return fsx.ErrIO
			}
			return nil
		}), options(4096))
		if err != nil {
			t.Fatal(err)
		}
		for h := range groups {
			mustPut(t, w, makeGroup(h, 300))
		}
		if err := errors.Join(w.Reserve(1000), w.Append(makeGroup(groups, 300))); err != nil {
			t.Fatal(err)
		}
		armed = true
		if err := w.Sync(); !errors.Is(err, fsx.ErrIO) {
			t.Fatal(err)
		}
		d.Kill()
		w, report, err := resume(d, options(4096))
		if err != nil || report.Groups != int(groups)+1 {
			t.Fatal(report, err)
		}
		from := len(d.Ops())
		mustPut(t, w, makeGroup(groups+1, 300))
		states := 0
		for c := range d.CrashStates(fsx.CrashOptions{From: from}) {
			states++
			if _, report, err := read(folder(c.Disk), options(4096)); err != nil || report.Damage != nil || uint64(report.Groups) < groups+1 {
				t.Fatalf("%d groups before, %s: %+v, %v", groups, c.Desc, report, err)
			}
		}
		if states < 3 {
			t.Errorf("only %d states", states)
		}
	}
}
