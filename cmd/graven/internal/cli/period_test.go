package cli

import (
	"testing"
	"time"
)

func TestPeriod(t *testing.T) {
	day := func(d, hour int) time.Time { return time.Date(2026, 3, d, hour, 0, 0, 0, time.UTC) }
	p, err := ParsePeriod("2026-03-02", "2026-03-02", day(9, 0))
	if err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct {
		from, to time.Time
		want     bool
	}{
		{day(1, 23), day(1, 23), false},
		{day(2, 0), day(2, 0), true},
		{day(2, 23), day(2, 23), true},
		{day(3, 0), day(3, 0), false},
		{day(1, 0), day(3, 0), true}, // a gap in a read ledger that covers the whole period
	} {
		if got := p.Overlaps(tc.from, tc.to); got != tc.want {
			t.Errorf("from %v to %v: %t", tc.from, tc.to, got)
		}
	}
}
