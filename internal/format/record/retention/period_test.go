package retention

import (
	"math/rand/v2"
	"testing"
	"time"
)

func TestParsePeriod(t *testing.T) {
	for text, want := range map[string]string{
		"6y": "6 years", "18mo": "1 year 6 months", "1y6mo": "1 year 6 months", "6minutes": "6 minutes", " 90 days ": "90 days", "2w": "14 days",
		"1 year 1 second": "1 year 1 second", "3600s": "1 hour", "0": "none", "0s": "none", "Forever": "unlimited",
	} {
		p, err := ParsePeriod(text)
		var again Period
		_ = again.UnmarshalText([]byte(p.String()))
		if err != nil || p.Words() != want || again != p {
			t.Errorf("%q gives %q, spelled %q, %v; expected %q", text, p.Words(), p, err, want)
		}
	}
	for _, text := range []string{"", "6", "y", "-1d", "1.5y", "6M", "6m", "1d1y", "1d1d", "6ms", "1001y", "99999999999w", "6y and a day"} {
		if p, err := ParsePeriod(text); err == nil {
			t.Errorf("%q is accepted as %v", text, p)
		}
	}
}

func TestEndOfAPeriod(t *testing.T) {
	for _, c := range []struct{ start, period, end string }{
		{"2026-12-26T10:00:00Z", "6y", "2032-12-26T10:00:00Z"},
		{"2028-02-29T10:00:00Z", "1y", "2029-03-01T00:00:00Z"},
		{"2027-01-31T10:00:00Z", "1mo1h", "2027-03-01T01:00:00Z"},
		{"2027-01-01T00:00:00Z", "365000d", "3026-05-04T00:00:00Z"},
	} {
		start, _ := time.Parse(time.RFC3339, c.start)
		p, _ := ParsePeriod(c.period)
		if got := p.End(start).Format(time.RFC3339); got != c.end {
			t.Errorf("%s after %s is %s, expected %s", c.period, c.start, got, c.end)
		}
	}
}

// Compliance mode rests on these two: a later start never ends earlier, and neither does a period that is AtLeast another.
func TestPeriodsAreMonotonic(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	period := func() Period {
		return Period{Months: r.Int64N(50) * r.Int64N(2), Seconds: r.Int64N(1500) * day * r.Int64N(2)}
	}
	for range 100_000 {
		p, q := period(), period()
		start := time.Date(2095, 1, 1, r.IntN(24*365*8), 0, 0, 0, time.UTC)
		if later := start.Add(time.Duration(r.IntN(100)) * time.Hour); p.End(later).Before(p.End(start)) {
			t.Fatalf("%v ends earlier from %v than from %v", p, later, start)
		}
		if p.AtLeast(q) && p.End(start).Before(q.End(start)) {
			t.Fatalf("from %v, %v ends before %v", start, p, q)
		}
	}
}
