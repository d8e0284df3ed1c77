package events

// This file chooses among the times of an event by the rules of version 2 (docs/format.md §54.6). It is part of the stored
// format: a change requires a new media type.

import (
	"slices"
	"strings"
	"time"
)

const (
	daySeconds = 24 * 60 * 60
	// Earlier times are implausible: the start of 1990, and the first number of seconds with ten digits.
	firstCalendar, firstEpoch = 631152000, 1_000_000_000
)

// laterFields are tried after timeFields.
var laterFields = strings.Fields(`CreationTime CreationDate TimeCreated.value TimeCreated TimeCreated.SystemTime System.TimeCreated.SystemTime
	Event.System.TimeCreated.SystemTime Event.System.TimeCreated.@SystemTime Event.System.TimeCreated.#attributes.SystemTime
	EventTime UtcTime TimeGenerated activityDateTime createdDateTime eventTimestamp event_timestamp id.time t.$date ts.$date
	asctime timeMillis instant.epochSecond record.time.timestamp time_iso8601 time_local start_time StartUTC EdgeStartTimestamp
	unixTime timeStamp TimeStamp TIMESTAMP dateTime DateTime Datetime Date _time occurred_at date_create When t`)

var allFields = slices.Concat(timeFields, laterFields)

// utcFields are in UTC by their definition, also without a zone.
var utcFields = []string{"CreationTime", "UtcTime"}

// moment is a time that an event offers.
type moment struct {
	nanos    int64 // if it is zoneless, as if it were in UTC
	zoneless bool
	assumed  Assumption
}

// reading collects the time of one event. The first plausible time wins, or else the first one.
type reading struct {
	batch *Batch
	moment
	found bool
	// named is set while the stream's settings say where the time is. An implausible number counts only then.
	named bool
	// version3 allows the rules of that version.
	version3 bool
	rivals   [2]uint8
}

// offer reports whether a time is plausible, which ends the search.
func (r *reading) offer(m moment, epoch bool) bool {
	seconds, arrived := m.nanos/1e9, r.batch.Arrived.Unix()
	early := seconds < firstCalendar
	if epoch {
		early = seconds < firstEpoch
	}
	late := arrived >= firstEpoch && seconds > arrived+366*daySeconds // an earlier arrival shows a clock that was never set
	plausible := !early && !late
	counts := !epoch || r.named
	if fallback := counts && !r.found; plausible || fallback {
		r.moment, r.found = m, true
	}
	return plausible
}

// resolve checks the ranges of a time, and gives it a year if it has none.
func (r *reading) resolve(w written) (m moment, ok bool) {
	if w.epoch {
		return moment{nanos: w.nanos}, true
	}
	if name, has := homonyms[r.batch.Zone]; has && name == string(w.zoneName) {
		w.offset, w.hasZone = 0, false
	}
	if w.half != 0 && w.hour <= 12 {
		w.hour %= 12
		if w.half == 'p' {
			w.hour += 12
		}
	}
	if year := []byte(r.batch.Year); !w.hasYear && len(year) > 0 {
		w.year, w.hasYear, m.assumed = digitsAt(year, 0, 4), true, YearOfStream
		if w.month == 0 && w.day == 0 {
			w.month, w.day = digitsAt(year, 5, 2), digitsAt(year, 8, 2)
		}
		if w.month < digitsAt(year, 5, 2) {
			w.year++
		}
	}
	seconds, ok := w.unix()
	if !w.hasYear {
		seconds, ok = w.latestUntil(r.batch.Arrived.Add(48 * time.Hour))
		m.assumed = YearOfArrival
	}
	if w.doubt != 0 && !m.assumed.unsure() {
		m.assumed = w.doubt
	}
	return moment{seconds*1e9 + w.nanos, !w.hasZone, m.assumed}, ok
}

func (w *written) unix() (seconds int64, ok bool) {
	if w.year < 1970 || w.hour > 23 || w.minute > 59 || w.second > 60 {
		return 0, false
	}
	date := time.Date(w.year, time.Month(w.month), w.day, 0, 0, 0, 0, time.UTC)
	seconds = date.Unix() + int64(w.hour*3600+w.minute*60+w.second-w.offset)
	return seconds, int(date.Month()) == w.month && seconds >= 0 && seconds < maxSeconds
}

// latestUntil finds the latest year in which the time exists and is not after a limit.
func (w *written) latestUntil(limit time.Time) (seconds int64, ok bool) {
	for back := range 9 { // leap years can be eight years apart
		w.year = limit.Year() - back
		if seconds, ok = w.unix(); ok && seconds <= limit.Unix() {
			return seconds, true
		}
	}
	return 0, false
}

func (r *reading) object(e *Event) {
	read := func(value []byte) bool { return r.value(textOf(value)) }
	if field := r.batch.TimeField; field != "" {
		r.named = true
		e.visit(field, read)
		return
	}
	members := e.membersFor(func(name []byte) bool {
		return slices.ContainsFunc(allFields, func(field string) bool { return leadsTo(name, field) })
	})
	for _, field := range allFields {
		if visitMembers(members, field, read) {
			r.zoneless = r.zoneless && !slices.Contains(utcFields, field)
			return
		}
	}
}

// value offers the time in the content of a field.
func (r *reading) value(text []byte) (plausible bool) {
	if r.byLayout(text) {
		return true
	}
	if nanos, zoneless, ok := parseCalendar(text); ok {
		return r.offer(moment{nanos: nanos, zoneless: zoneless}, false)
	}
	if nanos, ok := parseEpoch(text); ok {
		return r.offer(moment{nanos: nanos}, true)
	}
	_, plausible = r.header(text)
	return plausible
}

// Read makes e the event of a line of the batch, and returns the lead of the next line. lead is what the call for the previous
// line returned, or the batch's own for its first line. e keeps the line.
func (b *Batch) Read(e *Event, line []byte, lead Lead) (next Lead) {
	if b.Version == StoredTimes {
		readStored(e, line)
		return next
	}
	if b.Version < Version {
		e.Set(line, b.TimeField, b.Arrived)
	} else {
		*e = Event{Line: line, members: e.members[:0]}
		next = b.read(e, b.Version == BatchVersion, lead)
	}
	if b.Doubted > 0 && b.Version != BatchVersion && !e.Untimed {
		return b.addDoubt(e, lead, next)
	}
	return next
}

// read dates an event that has only its line, by the rules of version 2 or 3.
func (b *Batch) read(e *Event, version3 bool, lead Lead) (next Lead) {
	line := e.Line
	r, indented := reading{batch: b, version3: version3}, isIndented(line)
	head := line[:min(len(line), textBytes)]
	switch {
	case e.IsJSON() && version3:
		r.objectOfVersion3(e)
	case e.IsJSON():
		r.object(e)
	case indented && lead.set:
		r.byLayout(head)
		r.assumed = OneOfTwo
	default:
		r.text(head)
	}
	e.rivals = r.rivals
	if !r.found && lead.set && !e.IsJSON() && canContinue(head) {
		e.Time, e.Unsure, e.Zoneless, e.Continued = time.Unix(0, lead.nanos).UTC(), lead.unsure, lead.zoneless, true
		if hasClock(head) {
			e.Unsure, e.Assumed = true, OneOfTwo
		}
		return lead
	}
	r.date(e)
	switch {
	case e.Untimed, e.IsJSON():
		return Lead{}
	case indented:
		return lead
	}
	return Lead{e.Time.UnixNano(), true, e.Unsure, e.Zoneless}
}

// date gives an event the time that was found, or that of its arrival.
func (r *reading) date(e *Event) {
	b, m := r.batch, r.moment
	local := m.zoneless && b.Zone != ""
	if local {
		m.nanos, m.zoneless = m.nanos-int64(b.Offset), b.Repeated
	}
	if !r.found || m.nanos < 0 || m.nanos >= maxSeconds*1e9 {
		e.Time, e.Untimed = b.Arrived, true
		return
	}
	e.Time, e.Zoneless, e.Local = time.Unix(0, m.nanos).UTC(), m.zoneless, local
	e.Assumed, e.Unsure = m.assumed, m.assumed.unsure()
}
