package eventfiling

import (
	"bytes"
	"fmt"
	"sync"
	"time"
	_ "time/tzdata" // a machine may have no database of zones

	"graven/internal/format/record/events"
)

// CheckZone returns an error unless this program knows the zone of a stream.
func CheckZone(name string) error {
	_, err := LoadZone(name)
	return err
}

// zones has the *time.Location of each name that was found, because loading one reads a file.
var zones sync.Map

// LoadZone returns the zone of a stream, or UTC and an error.
func LoadZone(name string) (*time.Location, error) {
	if zone, known := zones.Load(name); known {
		return zone.(*time.Location), nil
	}
	if t, err := time.Parse("-07:00", name); err == nil && offsetAt(t).Abs() <= events.MaxOffset {
		return time.FixedZone(name, int(offsetAt(t).Seconds())), nil
	}
	zone, err := time.LoadLocation(name)
	if err != nil || name == "Local" || name == "localtime" { // those two differ between writers
		return time.UTC, fmt.Errorf("zone %q: expected a name such as Europe/Berlin or UTC, or an offset such as +05:30", name)
	}
	zones.Store(name, zone)
	return zone, nil
}

// namesOtherZone reports whether a line has the key dtz of CEF with another value than zone.
func namesOtherZone(line []byte, zone string) bool {
	before, value, found := bytes.Cut(line, []byte("dtz="))
	return found && bytes.Contains(before, []byte("CEF:")) && !bytes.HasPrefix(value, []byte(zone))
}

func offsetAt(t time.Time) time.Duration {
	_, seconds := t.Zone()
	return time.Duration(seconds) * time.Second
}

// localClock finds the offsets of the local times of one input.
type localClock struct {
	zone *time.Location
	last int64 // the previous time in seconds since 1970, or 0
}

// offsetOf takes a local time as if it were in UTC. A time that the zone skipped has the offset from before. One that it
// repeated is the first, unless the input has already passed that, or the second is the time of arrival.
func (c *localClock) offsetOf(wall, arrived time.Time) (offset time.Duration, repeated bool) {
	const day, disorder, delay = 24 * time.Hour, time.Minute, 15 * time.Minute
	valid := func(offset time.Duration) bool { return offsetAt(wall.Add(-offset).In(c.zone)) == offset }
	offset, after := offsetAt(wall.Add(-day).In(c.zone)), offsetAt(wall.Add(day).In(c.zone))
	if after != offset && valid(after) {
		repeated = valid(offset)
		passed := time.Unix(c.last, 0).Sub(wall.Add(-offset)) > disorder
		live := arrived.Sub(wall.Add(-after)).Abs() < delay
		if !repeated || passed || live {
			offset = after
		}
	}
	c.last = wall.Add(-offset).Unix()
	return offset, repeated
}
