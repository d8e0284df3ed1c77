// Package datetime reads and writes dates, times and intervals as a PostgreSQL 15 session does.
//
// Package types has the one spelling in which values are stored: ISO 8601 in UTC. This package has
// everything that depends on a session's settings, which a [Style] holds: the time zone, the order of
// day and month, and the output formats. Values are those of package types, and a timestamptz is always
// an instant in UTC. Nothing here reads the clock; the caller supplies the time for 'now' and 'today'.
//
//	zone, _ := datetime.LoadZone("Europe/Berlin")
//	style := datetime.Style{Zone: zone, Order: datetime.DMY}
//	v, _ := style.Parse(types.Of(types.TimestampTZ), "4.7.2021 10:00")
//	style.Format(types.Of(types.TimestampTZ), v) // 2021-07-04 10:00:00+02
package datetime
