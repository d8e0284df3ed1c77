package datetime

import (
	"math/rand/v2"
	"testing"
	"time"

	"graven/internal/sql/sqlstate"
	"graven/internal/sql/types"
)

func zone(t testing.TB, name string) Zone {
	t.Helper()
	z, ok := LoadZone(name)
	if !ok {
		t.Fatalf("there is no zone %s", name)
	}
	return z
}

// TestParse compares with the answers of PostgreSQL 15: a stored text, or the code of an error.
func TestParse(t *testing.T) {
	style := Style{Zone: zone(t, "europe/berlin"), Order: DMY, Now: time.Date(2026, 6, 30, 23, 0, 0, 0, time.UTC)}
	for _, x := range []struct {
		kind       types.Kind
		text, want string
	}{
		{types.Date, "4.7.21", "2021-07-04"},
		{types.Date, "July 4, 2021", "2021-07-04"},
		{types.Date, "today", "2026-07-01"},
		{types.Date, "7/13/2021", sqlstate.DatetimeOverflow},
		{types.Date, "2021-07", sqlstate.BadDatetime},
		{types.Date, "0044-03-15 BC", "0044-03-15 BC"},
		{types.TimestampTZ, "2026-03-29 02:30", "2026-03-29 01:30:00+00"}, // skipped
		{types.TimestampTZ, "2026-10-25 02:30", "2026-10-25 01:30:00+00"}, // repeated
		{types.TimestampTZ, "2021-07-04 10:00 CET", "2021-07-04 09:00:00+00"},
		{types.TimestampTZ, "2012-07-04 10:00 MSK", "2012-07-04 06:00:00+00"},
		{types.TimestampTZ, "20210704T100000-0330", "2021-07-04 13:30:00+00"},
		{types.TimestampTZ, "2021-07-04 10:00 Mars/Olympus", sqlstate.InvalidParameter},
		{types.Time64, "12:05 AM", "00:05:00"},
		{types.IntervalKind, "P2DT90M", "2 days 01:30:00"},
		{types.IntervalKind, "1.5 mons ago", "-1 mons -15 days"},
		{types.IntervalKind, "2147483648 days", "22015"},
	} {
		v, err := style.Parse(types.Of(x.kind), x.text)
		got := types.Format(types.Of(x.kind), v)
		if err != nil {
			got = sqlstate.Of(err)
		}
		if got != x.want {
			t.Errorf("%q is read as %s (%v), expected %s", x.text, got, err, x.want)
		}
	}
}

func TestZoneNames(t *testing.T) {
	for _, name := range append(ZoneNames(), FixedZone(-27000).Name(), "CET-1CEST,M3.5.0,M10.5.0/3", "+03:00") {
		if got := zone(t, name).Name(); got != name {
			t.Errorf("the zone %s is called %s", name, got)
		}
	}
	for _, a := range abbreviations() {
		if a.zone != "" {
			zone(t, a.zone)
		}
	}
	for _, name := range []string{"", "CEST", "../zoneinfo/UTC", "Local", "UTC+168", "A1B,M13.1.0,M1.1.0"} {
		if _, ok := LoadZone(name); ok {
			t.Errorf("%q is taken for a zone", name)
		}
	}
}

// TestRoundTrip checks that each style reads what it writes, and that all styles read a pinned text alike.
func TestRoundTrip(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	zones := []Zone{{}, zone(t, "America/New_York"), zone(t, "Europe/Berlin")}
	field := func(limit int64) int64 { return (random.Int64N(2*limit) - limit) * random.Int64N(2) }
	for range 3000 {
		style := Style{Zone: zones[random.IntN(len(zones))], Dates: DateFormat(random.IntN(4)), Order: Order(random.IntN(2)), Intervals: IntervalFormat(random.IntN(4))}
		if style.Dates == German {
			style.Order = DMY
		}
		for kind, v := range map[types.Kind]any{
			types.Date:         field(700_000),
			types.Timestamp:    field(700_000 * Day),
			types.TimestampTZ:  field(10_000 * Day),
			types.IntervalKind: types.Interval{Months: field(1 << 31), Days: field(1 << 31), Micros: field(1 << 61)},
		} {
			typ := types.Of(kind)
			for _, text := range []string{style.Format(typ, v), Pin(typ, v)} {
				if got, err := style.Parse(typ, text); got != v {
					t.Fatalf("%s, %d: %v is written as %q, which is read as %v, %v", style.DateStyle(), style.Intervals, v, text, got, err)
				}
			}
		}
	}
}

// FuzzParse checks that whatever is accepted can be stored and read again.
func FuzzParse(f *testing.F) {
	for _, text := range []string{"Sun Jul 4 10:00:00.5 2021 PDT", "J2451187.5-08", "y2001m02d04", "@ 1-2 -3 4:05 ago", "P0001-02-03T04:05:06", "-9223372036854775808 us", "2021-07-04 10:00 a1b"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		for kind := types.Date; kind <= types.IntervalKind; kind++ {
			typ := types.Of(kind)
			v, err := Style{}.Parse(typ, text)
			if err != nil {
				if sqlstate.Of(err) == sqlstate.Internal {
					t.Fatalf("%s %q: %v", typ, text, err)
				}
				continue
			}
			if again, err := types.Parse(typ, types.Format(typ, v)); again != v {
				t.Fatalf("%s %q is stored as %q, which is read as %v, %v", typ, text, types.Format(typ, v), again, err)
			}
		}
	})
}
