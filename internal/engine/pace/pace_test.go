package pace

import (
	"testing"
	"time"
)

// steady returns the Rounds of a committer that has long had such rounds.
func steady(callers int, round, each time.Duration) *Rounds {
	r, now := new(Rounds), time.Unix(0, 0)
	for range 100 {
		r.Added(callers, each*time.Duration(callers))
		r.Begin(now)
		now = now.Add(round)
		r.End(now, callers)
	}
	return r
}

func TestShare(t *testing.T) {
	const us = time.Microsecond
	for name, c := range map[string]struct {
		rounds *Rounds
		want   int
	}{
		"nothing is known":       {new(Rounds), All},
		"a lone caller":          {steady(1, 100*us, 5000*us), All},
		"few callers":            {steady(16, 600*us, 10*us), All},
		"many callers":           {steady(63, 600*us, 10*us), 32},
		"many, and a slow disk":  {steady(64, 5000*us, 10*us), All},
		"two large transactions": {steady(2, 2000*us, 5000*us), 1},
		"a clock that stands":    {steady(64, 0, 0), All},
		"a clock that goes back": {steady(64, -time.Hour, -time.Second), All},
	} {
		if got := c.rounds.Share(); got != c.want {
			t.Errorf("%s: a share of %d, want %d", name, got, c.want)
		}
	}
}

func TestHashAhead(t *testing.T) {
	split, unsplit := steady(256, 600*time.Microsecond, 10*time.Microsecond), steady(256, 0, 0)
	if split.HashAhead() != 64 || unsplit.HashAhead() != 16 {
		t.Errorf("a group may have %d and %d transactions that are not hashed, want 64 of a share of 128, and 16", split.HashAhead(), unsplit.HashAhead())
	}
}

func TestOneStallChangesNoShare(t *testing.T) {
	split, whole := steady(64, 600*time.Microsecond, 10*time.Microsecond), steady(16, 600*time.Microsecond, 10*time.Microsecond)
	split.Begin(time.Unix(0, 0))
	split.End(time.Unix(5, 0), 64)
	whole.Added(1, time.Second)
	if a, b := split.Share(), whole.Share(); a != 32 || b != All {
		t.Errorf("shares of %d and %d, want 32 and all", a, b)
	}
}

func TestAnOldMeasurementFades(t *testing.T) {
	r := steady(2, time.Millisecond, 10*time.Millisecond)
	for range 50 {
		r.Begin(time.Unix(0, 0))
		r.End(time.Unix(0, 0).Add(time.Millisecond), 2)
	}
	if got := r.Share(); got != All {
		t.Errorf("a share of %d long after the large transactions", got)
	}
}

func TestManyCallersFollowALoneOne(t *testing.T) {
	r, now := steady(64, 600*time.Microsecond, 10*time.Microsecond), time.Unix(0, 0)
	for round := range 1050 {
		callers := 1 // groups of one are not timed
		if round >= 1000 {
			callers = 64
			r.Added(callers, 640*time.Microsecond)
		}
		r.Begin(now)
		r.End(now.Add(600*time.Microsecond), callers)
	}
	if got := r.Share(); got != 32 {
		t.Errorf("a share of %d, want 32", got)
	}
}

func TestGather(t *testing.T) {
	const round = time.Millisecond
	var now time.Time
	// gather lets so many callers come back, one every so often. It returns how often Gather waited.
	gather := func(r *Rounds, callers, coming int, every time.Duration) (waits int) {
		r.Begin(now)
		now = now.Add(round)
		r.End(now, callers)
		have := 1
		r.Gather(have, func() time.Time { return now }, func(wait time.Duration) (int, bool) {
			if waits++; have > coming {
				now = now.Add(wait)
			} else {
				now, have = now.Add(every), have+1
			}
			return have, true
		})
		return waits
	}
	if waits := gather(new(Rounds), 1, 5, 0); waits != 0 {
		t.Errorf("a lone caller waited %d times", waits)
	}
	if waits := gather(new(Rounds), 8, 20, 0); waits != 7 {
		t.Errorf("%d waits for the 7 other callers", waits)
	}
	if waits := gather(new(Rounds), 100, 100, round/4); waits != 4 {
		t.Errorf("%d waits of a quarter round, want one round in all", waits)
	}
	gone, waits := new(Rounds), 0
	for range 200 {
		waits += gather(gone, 8, 0, 0)
	}
	if waits < 4 || waits > 10 {
		t.Errorf("%d of 200 groups waited for callers that never come back, want a few", waits)
	}
}
