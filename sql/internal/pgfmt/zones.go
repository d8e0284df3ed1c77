package pgfmt

import (
	"path"
	"strings"
	"sync"
	"time"
	_ "time/tzdata" // a server may have no list of zones

	"graven/sql/sqlstate"
	"graven/sql/types"
)

// zones remembers those that were asked for, as reading one takes longer than all else that is done with it. There are
// some hundreds, and they are the same for everybody.
var zones sync.Map // of names to *time.Location

// zoneNamed finds a time zone by its name. Of short names PostgreSQL takes many for a distance to UTC that never
// changes, where here they would be that of a place: so only names such as Asia/Tokyo are there.
func zoneNamed(name string) (*time.Location, error) {
	switch strings.ToUpper(name) {
	case "UTC", "GMT", "Z", "ETC/UTC":
		return time.UTC, nil
	}
	if z, ok := zones.Load(name); ok {
		return z.(*time.Location), nil
	}
	if strings.Contains(name, "/") && path.Clean(name) == name {
		if z, err := time.LoadLocation(name); err == nil {
			zones.Store(name, z)
			return z, nil
		}
	}
	return nil, sqlstate.New(sqlstate.FeatureNotSupported, "time zone %q is not supported; UTC is, and names such as Asia/Tokyo", name)
}

// InZone is what clocks in a zone show at a moment.
func InZone(zone string, at int64) (int64, error) {
	z, err := zoneNamed(zone)
	if err != nil {
		return 0, err
	}
	return at + offset(z, at), nil
}

func offset(z *time.Location, at int64) int64 {
	_, seconds := types.Time(at).In(z).Zone()
	return int64(seconds) * 1e6
}

// FromZone is the moment at which clocks in a zone show something. What they show twice, when summer ends, is the later
// moment; what they pass over, when it begins, is reckoned as if they had not been changed yet.
func FromZone(zone string, clock int64) (int64, error) {
	z, err := zoneNamed(zone)
	if err != nil {
		return 0, err
	}
	before, after := offset(z, clock-86400e6), offset(z, clock+86400e6)
	if at := clock - after; offset(z, at) == after {
		return at, nil
	}
	return clock - before, nil
}
