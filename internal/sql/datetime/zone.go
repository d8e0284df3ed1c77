package datetime

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"
	_ "time/tzdata" // a server may have no zone database

	"graven/internal/sql/sqlstate"
	"graven/internal/sql/types"
)

// Lengths of time in microseconds.
const (
	Second = int64(1_000_000)
	Minute = 60 * Second
	Hour   = 60 * Minute
	Day    = 24 * Hour
)

// Zone is a time zone. The zero value is UTC. Zones are immutable.
type Zone struct {
	name   string
	rules  *time.Location // nil: the offset never changes
	offset int64          // east of UTC, in microseconds
	abbrev string
}

// Name returns the name that SHOW TimeZone prints. [LoadZone] finds the same zone by it.
func (z Zone) Name() string {
	if z.name == "" {
		return "UTC"
	}
	return z.name
}

// IsFixed reports whether the zone's offset never changes.
func (z Zone) IsFixed() bool { return z.rules == nil }

// At returns the offset east of UTC, in microseconds, and the abbreviation that apply at an instant.
func (z Zone) At(instant int64) (offset int64, abbrev string) {
	switch {
	case z.name == "":
		return 0, "UTC"
	case z.rules == nil:
		return z.offset, z.abbrev
	}
	abbrev, seconds := types.Time(instant).In(z.rules).Zone()
	return int64(seconds) * Second, abbrev
}

// IsDST reports whether daylight saving time applies at an instant.
func (z Zone) IsDST(instant int64) bool {
	return z.rules != nil && types.Time(instant).In(z.rules).IsDST()
}

// Local returns what clocks in the zone show at an instant.
func (z Zone) Local(instant int64) int64 {
	offset, _ := z.At(instant)
	return instant + offset
}

// Instant returns when clocks in the zone show a time. A time that occurs twice means the later instant.
// A time that is skipped is read with the offset from before the change.
func (z Zone) Instant(local int64) int64 {
	if z.rules == nil {
		return local - z.offset
	}
	before, _ := z.At(local - Day)
	after, _ := z.At(local + Day)
	if offset, _ := z.At(local - after); offset == after {
		return local - after
	}
	return local - before
}

// FixedZone returns the zone with an offset east of UTC in seconds, named as PostgreSQL names it: <+02>-02.
func FixedZone(seconds int64) Zone {
	east := offsetText(seconds*Second, false)
	west := map[byte]string{'+': "-", '-': "+"}[east[0]] + east[1:]
	return Zone{name: "<" + east + ">" + west, offset: seconds * Second, abbrev: east}
}

// offsetText writes an offset as +02, +05:30 or -04:56:02.
func offsetText(offset int64, withMinutes bool) string {
	sign, n := '+', offset/Second
	if n < 0 {
		sign, n = '-', -n
	}
	switch {
	case n%60 != 0:
		return fmt.Sprintf("%c%02d:%02d:%02d", sign, n/3600, n/60%60, n%60)
	case n%3600 != 0 || withMinutes:
		return fmt.Sprintf("%c%02d:%02d", sign, n/3600, n/60%60)
	}
	return fmt.Sprintf("%c%02d", sign, n/3600)
}

// namedZones has a loader for each zone of the database, under its name and under that in lower case.
var namedZones = sync.OnceValue(func() map[string]func() (Zone, error) {
	all := map[string]func() (Zone, error){}
	for _, name := range strings.Fields(zoneNames) {
		load := sync.OnceValues(func() (Zone, error) {
			rules, err := time.LoadLocation(name)
			if err != nil {
				return Zone{}, err
			}
			t := time.Unix(0, 0).In(rules)
			if start, end := t.ZoneBounds(); start.IsZero() && end.IsZero() {
				abbrev, seconds := t.Zone()
				return Zone{name: name, offset: int64(seconds) * Second, abbrev: abbrev}, nil
			}
			return Zone{name: name, rules: rules}, nil
		})
		all[name], all[strings.ToLower(name)] = load, load
	}
	return all
})

// ZoneNames returns the names of the zones in the database.
func ZoneNames() []string { return strings.Fields(zoneNames) }

// LoadZone finds a zone by its name in any case, or reads a POSIX zone specification such as UTC+3, in which a
// positive offset is west of Greenwich.
func LoadZone(name string) (Zone, bool) {
	if name == "UTC" {
		return Zone{}, true
	}
	load := namedZones()[name]
	if load == nil {
		load = namedZones()[lowerASCII(name)]
	}
	if load == nil {
		return posixZone(name)
	}
	z, err := load()
	return z, err == nil
}

var posixSpec = sync.OnceValue(func() *regexp.Regexp {
	const (
		offset = `[+-]?\d{1,3}(?::\d{1,2}){0,2}`
		change = `,(?:M(?:1[0-2]|0?[1-9])\.[1-5]\.[0-6]|J?(?:36[0-5]|3[0-5]\d|[12]\d\d|[1-9]\d?)|0)(?:/` + offset + `)?`
	)
	return regexp.MustCompile(`^(<[^>]*>|[^\d,+<-]*)(` + offset + `)(?:(<[^>]+>|[^\d,+<:-][^\d,+-]*)(` + offset + `)?(` + change + change + `)?)?$`)
})

func posixZone(spec string) (Zone, bool) {
	if len(spec) > 255 {
		return Zone{}, false
	}
	spec = strings.ToUpper(spec)
	m := posixSpec().FindStringSubmatch(spec)
	if m == nil {
		return Zone{}, false
	}
	west, ok := posixOffset(m[2])
	if _, valid := posixOffset(m[4]); !ok || m[4] != "" && !valid {
		return Zone{}, false
	}
	z := Zone{name: spec, offset: -west * Second, abbrev: strings.Trim(m[1], "<>")}
	if m[3] == "" {
		return z, true
	}
	// Package time evaluates such rules only as the footer of a zone file (RFC 8536), so make a file without transitions.
	var file []byte
	for range 2 {
		file = append(append(file, "TZif2"...), make([]byte, 15+4*4)...)
		file = binary.BigEndian.AppendUint32(file, 1) // local time types
		file = binary.BigEndian.AppendUint32(file, 1) // bytes of abbreviations
		file = append(binary.BigEndian.AppendUint32(file, uint32(-west)), 0, 0, 0)
	}
	file = append(file, "\n<"+z.abbrev+">"+m[2]+"<"+strings.Trim(m[3], "<>")+">"+m[4]+m[5]+"\n"...)
	var err error
	z.rules, err = time.LoadLocationFromTZData(spec, file)
	return z, err == nil
}

func posixOffset(text string) (seconds int64, ok bool) {
	unit := int64(3600)
	for i, part := range strings.Split(strings.TrimLeft(text, "+-"), ":") {
		n, err := strconv.ParseInt(part, 10, 16)
		if err != nil || n > []int64{167, 59, 60}[i] {
			return 0, false
		}
		seconds, unit = seconds+n*unit, unit/60
	}
	if text[0] == '-' {
		seconds = -seconds
	}
	return seconds, true
}

// abbreviation is a short zone name such as CEST. Most stand for one offset, whatever the date.
type abbreviation struct {
	name     string
	offset   int64
	daylight bool
	zone     string // if not empty, the offset is what the abbreviation meant in this zone at the time
}

var abbreviations = sync.OnceValue(func() map[string]abbreviation {
	all := map[string]abbreviation{}
	for _, entry := range strings.Fields(abbreviationList) {
		name, meaning, _ := strings.Cut(entry, ":")
		a := abbreviation{name: strings.ToUpper(name), zone: meaning}
		digits, daylight := strings.CutSuffix(meaning, "D")
		if n, err := strconv.ParseInt(digits, 10, 32); err == nil {
			a.offset, a.daylight, a.zone = n*Second, daylight, ""
		}
		all[name] = a
	}
	return all
})

// near returns the offset that the abbreviation last had before a time, or else first had after it.
func (a abbreviation) near(at int64, isLocal bool) int64 {
	if a.zone == "" {
		return a.offset
	}
	z, _ := LoadZone(a.zone)
	instant := at
	if isLocal {
		instant = z.Instant(at)
	}
	const mostChanges = 400 // a zone with daylight saving time changes for ever
	for _, back := range []bool{true, false} {
		t := types.Time(instant)
		for i := 0; i < mostChanges && z.rules != nil; i++ {
			t = t.In(z.rules)
			if name, seconds := t.Zone(); name == a.name {
				return int64(seconds) * Second
			}
			start, end := t.ZoneBounds()
			if back && start.IsZero() || !back && end.IsZero() {
				break
			}
			if t = end; back {
				t = start.Add(-time.Second)
			}
		}
	}
	if isLocal {
		return at - instant
	}
	return z.Local(at) - at
}

// ZoneAt finds the zone that AT TIME ZONE means by a name: an abbreviation comes before a zone of the same name.
// at is the time that is converted, and isLocal says whether it is a clock time or an instant.
func ZoneAt(name string, at int64, isLocal bool) (Zone, error) {
	if a, ok := abbreviations()[lowerASCII(name)]; ok {
		return Zone{name: a.name, offset: a.near(at, isLocal), abbrev: a.name}, nil
	}
	if z, ok := LoadZone(name); ok {
		return z, nil
	}
	return Zone{}, unknownZone(name)
}

// ZoneBehind returns the name of the zone of an abbreviation whose offset has changed, such as MSK. It returns any
// other name as it is.
func ZoneBehind(name string) string { return cmp.Or(abbreviations()[lowerASCII(name)].zone, name) }

func unknownZone(name string) error {
	return sqlstate.New(sqlstate.InvalidParameter, "time zone %.100q not recognized", name)
}

func lowerASCII(s string) string {
	return strings.Map(func(r rune) rune {
		if r >= 'A' && r <= 'Z' {
			return r + 'a' - 'A'
		}
		return r
	}, s)
}

// Shift adds an interval to an instant. Months and days move the date on the zone's clocks, so that a day can have 23 or 25 hours.
func (z Zone) Shift(instant int64, i types.Interval) (any, error) {
	if z.rules == nil && z.offset == 0 || types.InfinitySign(instant) != 0 || i.InfinitySign() != 0 {
		return types.Shift(instant, i)
	}
	for _, step := range []types.Interval{{Months: i.Months}, {Days: i.Days}} {
		if step == (types.Interval{}) {
			continue
		}
		local, err := types.Shift(z.Local(instant), step)
		if err != nil {
			return nil, err
		}
		instant = z.Instant(local.(int64))
	}
	return types.Shift(instant, types.Interval{Micros: i.Micros})
}

// OffsetOrZoneAt is [ZoneAt] for a clock time, except that +02 is an offset east of Greenwich, as it is in a timestamp.
func OffsetOrZoneAt(name string, local int64) (Zone, error) {
	offset, err := readOffset(name)
	switch {
	case err == nil:
		return FixedZone(offset / Second), nil
	case errors.Is(err, errOffset):
		return Zone{}, sqlstate.New(sqlstate.InvalidParameter, "numeric time zone %.100q out of range", name)
	}
	return ZoneAt(name, local, true)
}
