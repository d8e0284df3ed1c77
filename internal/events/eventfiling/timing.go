package eventfiling

// The rules of package events find one time in an event, and say if that is a guess. This file finds every time that the event may
// have. A batch stores the result, so it can change without a new version of the format.

import (
	"bytes"
	"regexp"
	"slices"
	"strings"
	"time"

	"graven/internal/format/record/events"
	"graven/internal/format/record/retention"
)

// Origin says where the events of an input come from, and so what their arrival says about their time.
type Origin uint8

const (
	// Live events come from a shipper or a pipe. One without any time has just happened.
	Live Origin = iota
	// File events may be of any earlier time.
	File
	// Program events are live, and have no shipper around them.
	Program
)

// OtherTimes are the fields that date a line of a log, but in a program's value rather belong to the thing that it is about. The
// Python and TypeScript clients have the same list; testdata/format/events/stamps.jsonl has cases.
var OtherTimes = strings.Fields("published created_at createdAt date Date CreationTime CreationDate createdDateTime date_create start_time StartUTC")

const (
	day = 24 * time.Hour
	// misread is how far a time may be off if it was read in a wrong zone, or without its PM.
	misread = 2 * events.MaxOffset
	// delay is how long a live event may be on its way, without that being worth a second time.
	delay = 5 * time.Minute
)

// timing is the time under which an event is filed, and the others that it may have. The zero value has none.
type timing struct {
	at     time.Time
	others events.Span
}

var allTimes = retention.Dates{}

// ruled returns what a batch without stored times says of an event.
func ruled(e *events.Event) timing {
	if !e.Doubtful() {
		return timing{at: e.Time}
	}
	return timing{e.Time, e.Span()}
}

// size bounds the bytes that a batch needs to store it.
func (t *timing) size() int { return 20 + 24*min(len(t.others), 4) }

func (t *timing) known() bool { return !t.at.IsZero() }

func (t *timing) allow(d retention.Dates) {
	if !t.others.Covers(events.Span{d}) {
		t.others = append(slices.Clip(t.others), d) // timings share their spans
	}
}

func (t *timing) around(margin time.Duration) { t.allow(retention.Instant(t.at).Widened(margin)) }

// add allows the times of another timing, or takes it if t has none.
func (t *timing) add(other timing) {
	if !t.known() {
		*t = other
		return
	}
	for _, d := range other.others {
		t.allow(d)
	}
	if other.known() && !other.at.Equal(t.at) {
		t.allow(retention.Instant(other.at))
	}
}

func (t *timing) equals(other timing) bool {
	return t.at.Equal(other.at) && t.others.Covers(other.others) && other.others.Covers(t.others)
}

// timeLike matches what may be a date or a time in a form that no rule reads. The clients have the same pattern;
// testdata/format/events/timelike.jsonl has cases.
var timeLike = regexp.MustCompile(`\d:\d\d|\d\\?/\d\d?\\?/\d|(?:^|[^\d.-])(?:\d\d-\d\d-\d\d|\d\d\.\d\d\.\d\d)(?:[^\d.-]|$)|` +
	`(?:^|\D)(?:(?:19|20)\d\d(?:[-._ ]\d\d?[-._ ]\d|[01]\d[0-3]\d|年)|\d\d?[-._]\d\d?[-._](?:19|20)\d\d|1\d{9}(?:\d{3}){0,3}(?:\D|$))|` +
	`(?i:\b(?:jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)[a-z]*[-./ ]+\d|\d[-./ ]*(?:jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)[a-z]*\b)`)

// chooser gives the events of one input their timings.
type chooser struct {
	origin Origin
	order  dateOrder
	clock  localClock
	// lead is the timing of the last text that a line can continue, and carried that of the last line which a shipper has wrapped.
	lead, carried timing
	// resumed is set while lead is that of an earlier transaction.
	resumed bool
	// lastAssumed is the last time whose year or day the stream has given. turned is set once such a time has gone far back.
	lastAssumed time.Time
	turned      bool
}

// noteTurn notices a log that runs past the end of the year or the day which its stream names, and so seems to begin again.
func (c *chooser) noteTurn(rules *events.Batch, e *events.Event) {
	if e.Assumed != events.YearOfStream || c.origin == Program {
		return
	}
	half := 183 * day
	if len(rules.Year) == len(time.DateOnly) && e.Time.Sub(c.lastAssumed).Abs() < day {
		half = day / 2
	}
	c.turned, c.lastAssumed = c.turned || e.Time.Before(c.lastAssumed.Add(-half)), e.Time
}

// read dates a line by itself.
func (c *chooser) read(rules events.Batch, line []byte) (e events.Event) {
	rules.Offset, rules.Repeated = 0, false
	if rules.Read(&e, line, events.Lead{}); e.Local {
		clock := c.clock
		offset, repeated := clock.offsetOf(e.Time, rules.Arrived)
		e.Time, e.Zoneless = e.Time.Add(-offset), repeated
	}
	return e
}

// timingOf returns the zero timing if a line has no time that can be read.
func (c *chooser) timingOf(rules events.Batch, line []byte) timing {
	e := c.read(rules, line)
	return c.widen(&rules, &e)
}

// widen returns the times that a reading allows.
func (c *chooser) widen(rules *events.Batch, e *events.Event) timing {
	if e.Untimed || e.Assumed == events.MonthFirst {
		if t := c.inEachOrder(rules, e.Line); t.known() || e.Untimed {
			return t
		}
	}
	t := bounded(rules, e)
	if c.turned && e.Assumed == events.YearOfStream {
		t.allow(retention.Dates{From: e.Time})
	}
	if !e.Unsure || !e.IsJSON() || rules.TimeField != "" {
		return t
	}
	chosen, _ := e.Rivals()
	isOwn := c.origin == Program && e.Assumed == events.TwoFields && !slices.Contains(OtherTimes, chosen)
	for _, field := range e.KnownFields() {
		if named := *rules; !isOwn || !slices.Contains(OtherTimes, field) {
			named.TimeField = field
			t.add(c.timingOf(named, e.Line))
		}
	}
	return t
}

// bounded returns the times that the doubts about one written time allow.
func bounded(rules *events.Batch, e *events.Event) timing {
	t := timing{at: e.Time}
	switch {
	case e.Assumed == events.UnreadZone, e.Assumed == events.UnreadHalf, e.Local && namesOtherZone(e.Line, rules.Zone):
		t.around(misread)
	case e.Zoneless:
		t.around(events.MaxOffset)
	}
	t.add(inOtherZones(rules, e))
	switch e.Assumed {
	case events.YearOfArrival:
		t.allow(retention.Dates{Before: e.Time.Add(misread - 365*day)})
	case events.YearOfStream: // the setting may have outlived the log for which it was made
		if now := e.Time.AddDate(rules.Arrived.Year()-e.Time.Year(), 0, 0); !now.Equal(e.Time) && now.Sub(rules.Arrived).Abs() < misread {
			t.allow(retention.Instant(now).Widened(events.MaxOffset))
		}
	case events.MonthFirst:
		t.allow(allTimes)
	case events.Borrowed:
		if string(e.JSON(events.BorrowedMember)) != `"`+events.FromObserver+`"` || timeLike.Match(e.JSON("attributes")) {
			t.allow(allTimes)
		}
	}
	return t
}

// homonyms are the names that the rules take for zones of the US, although another zone has them too. The rules ignore such a name
// in a stream of that zone.
var homonyms = [...]struct {
	name, zone string
	offset     time.Duration
}{{"PST", "Asia/Manila", 8 * time.Hour}, {"CDT", "America/Havana", -4 * time.Hour}}

// inOtherZones returns the other meaning of the name of a time's zone. An event that has just happened in the US has none.
func inOtherZones(rules *events.Batch, e *events.Event) (t timing) {
	if rules.Zone != "" || e.Time.Sub(rules.Arrived).Abs() < delay {
		return t
	}
	for _, h := range homonyms {
		if !bytes.Contains(e.Line, []byte(h.name)) {
			continue
		}
		var wall events.Event
		there := *rules
		there.Zone = h.zone
		if there.Read(&wall, e.Line, events.Lead{}); !wall.Untimed && !wall.Time.Equal(e.Time) {
			t.add(timing{at: wall.Time.Add(-h.offset)})
		}
	}
	return t
}

// choose returns the timing of the input's next event, which the rules have read.
func (c *chooser) choose(rules *events.Batch, e *events.Event) (t timing) {
	c.noteTurn(rules, e)
	if e.IsJSON() {
		c.lead = timing{}
		return c.ofObject(rules, e)
	}
	c.carried = timing{}
	if e.Continued {
		if t = c.continued(rules, e); e.Assumed == events.OneOfTwo {
			t.add(c.timingOf(*rules, bytes.TrimLeft(e.Line, " \t")))
		}
		return t
	}
	switch t = c.widen(rules, e); {
	case e.Assumed == events.OneOfTwo:
		t.add(c.lead)
		return t
	case !t.known() && c.lead.known() && events.CanContinue(e.Line):
		return c.continued(rules, e)
	}
	t = c.withArrival(rules, e.Line, t)
	if c.lead, c.resumed = t, false; e.Untimed && t.equals(timing{at: rules.Arrived}) {
		c.lead = timing{}
	}
	return t
}

// continued returns the timing of a line that belongs to an earlier one.
func (c *chooser) continued(rules *events.Batch, e *events.Event) timing {
	t := c.lead
	if !t.known() {
		t = ruled(e)
	}
	if c.resumed && c.origin != File && !isBlank(e.Line[0]) { // after a pause, it may as well be an event of its own
		t.add(arrivalBeside(rules, t))
	}
	t.add(timing{t.at, mentionedDates(e.Line)})
	return t
}

func isBlank(c byte) bool { return c == ' ' || c == '\t' }

// arrivalBeside returns the arrival, unless a timing is about then anyway.
func arrivalBeside(rules *events.Batch, t timing) timing {
	if t.at.Sub(rules.Arrived).Abs() < delay {
		return timing{}
	}
	return timing{at: rules.Arrived}
}

// withArrival completes the timing of an event that has no time, or that of a clock which was never set.
func (c *chooser) withArrival(rules *events.Batch, line []byte, t timing) timing {
	const firstPlausible = 1990
	if t.known() && t.at.Year() >= firstPlausible && t.at.Before(rules.Arrived.Add(366*day)) {
		return t
	}
	arrival := timing{at: rules.Arrived}
	switch {
	case !t.known() && timeLike.Match(line):
		arrival.allow(allTimes)
	case c.origin == File:
		arrival.allow(retention.Dates{Before: rules.Arrived.Add(1)})
	}
	t.add(arrival)
	return t
}

func (c *chooser) ofObject(rules *events.Batch, e *events.Event) timing {
	t, before := c.widen(rules, e), c.carried
	if !t.known() && c.origin != Program && hasUnreadTime(rules, e) {
		t = timing{rules.Arrived, events.Span{allTimes}}
	}
	if c.carried = (timing{}); c.origin == Program || rules.TimeField != "" {
		return c.withArrival(rules, e.Line, t)
	}
	if c.origin == Live && t.known() && hasOnlyOtherTimes(e) {
		t.add(arrivalBeside(rules, t))
		c.addEarlierValues(rules, e, &t)
	}
	t = c.withArrival(rules, e.Line, t)
	for _, field := range events.Carriers {
		for line := range e.ValuesSeq(field) {
			t = c.withCarried(rules, t, field, line, before)
			if e.Assumed == events.Borrowed && !c.carried.known() && timeLike.Match(line) {
				t.allow(allTimes)
			}
		}
	}
	return t
}

// hasUnreadTime reports whether a field for the time has something that may have a year, such as [2026,3,15,10,0].
func hasUnreadTime(rules *events.Batch, e *events.Event) bool {
	fields := []string{rules.TimeField}
	if rules.TimeField == "" {
		fields = e.KnownFields()
	}
	return slices.ContainsFunc(fields, func(field string) bool { return hasDigits(e.JSON(field)) })
}

func hasOnlyOtherTimes(e *events.Event) bool {
	fields := e.KnownFields()
	return len(fields) > 0 && !slices.ContainsFunc(fields, func(field string) bool { return !slices.Contains(OtherTimes, field) })
}

// addEarlierValues allows the times in unknown fields that precede the event's, which may only be that of a shipper's reading.
func (c *chooser) addEarlierValues(rules *events.Batch, e *events.Event, t *timing) {
	tried := 0
	eachLeaf(bytes.TrimLeft(e.Line, whiteSpace), "", func(field string, value []byte) bool {
		if len(value) > 2 && value[1]-'0' < 10 && bytes.Contains(value, []byte(":")) && !slices.Contains(events.Carriers, field) {
			if own := c.timingOf(*rules, value[1:]); own.at.Before(t.at.Add(events.MaxOffset)) {
				t.add(own)
			}
		}
		tried++
		return tried < maxTried
	})
}

// withCarried adds the time of a line that a shipper may have wrapped. It comes first if it is likely the event's own. previous is
// the timing of the line in the event before.
func (c *chooser) withCarried(rules *events.Batch, outer timing, field string, line []byte, previous timing) timing {
	if len(line) == 0 {
		return outer
	}
	var own timing
	if hasDigits(line) {
		inner := c.read(*rules, line)
		if own = c.widen(rules, &inner); own.known() && inner.IsJSON() && hasOnlyOtherTimes(&inner) {
			outer.add(own)
			return outer
		}
		if !own.known() && (inner.IsJSON() || !events.CanContinue(line)) && timeLike.Match(line) {
			own = timing{outer.at, events.Span{allTimes}}
		}
	}
	hasOwn := own.known()
	if !hasOwn && (field == "log" && line[0] != '{' || isBlank(line[0])) { // Filebeat describes the file in an object of that name
		own = previous
	}
	if !hasOwn && field != "msg" { // loggers use that name, and shippers hardly do
		if dates := mentionedDates(line); dates != nil {
			own.add(timing{outer.at, dates})
		}
	}
	isLive := len(own.others) > 0 && outer.at.Sub(own.at) < events.MaxOffset+delay // the reading then knows the zone better
	if c.carried = own; !own.known() || field == "msg" || isLive || !own.at.Before(outer.at) {
		outer.add(own)
		return outer
	}
	own.add(outer)
	return own
}

// hasDigits spares most messages a closer look. Each time has four digits in a row, or digits around a colon.
func hasDigits(text []byte) bool {
	run := 0
	for _, c := range text {
		if run++; c-'0' >= 10 && (c != ':' || run == 1) {
			run = 0
		}
		if run == 4 {
			return true
		}
	}
	return false
}
