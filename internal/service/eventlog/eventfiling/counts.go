package eventfiling

import (
	"cmp"
	"fmt"
	"strings"

	"graven/record/events"
)

// Counts says what was filed.
type Counts struct {
	Events   int `json:"events"`
	Text     int `json:"text"`     // events that are not JSON objects
	Untimed  int `json:"untimed"`  // events without a time that could be read
	Zoneless int `json:"zoneless"` // events whose time has no zone
	// Unattributed are the events that name no data subject, in a stream with a field for it.
	Unattributed int `json:"unattributed"`
	Cut          int `json:"cut,omitempty"`         // events that have the greatest length, as the pieces of a longer line do
	Yearless     int `json:"yearless,omitempty"`    // events whose year comes from their arrival
	Continued    int `json:"continued,omitempty"`   // events that have the time of the line before them
	Repeated     int `json:"repeated,omitempty"`    // events whose local time occurs twice in the stream's zone
	Replaced     int `json:"replaced,omitempty"`    // events with U+FFFD, which OTLP and many shippers put for a wrong byte
	YearSet      int `json:"year_set,omitempty"`    // events whose year comes from the stream's setting
	MonthFirst   int `json:"month_first,omitempty"` // events whose day and month could be swapped
	TwoTimes     int `json:"two_times,omitempty"`   // lines that have a time, and could also continue an event
	OtherZone    int `json:"other_zone,omitempty"`  // events of CEF that were read in the stream's zone, but name another
	// Lists are the events that seem to be lists of events. The first of them has its list in ListField.
	Lists     int    `json:"lists,omitempty"`
	ListField string `json:"list_field,omitempty"`
	Wrappers  int    `json:"wrappers,omitempty"` // events with the members of a wrapper that some of its events lack

	UnreadZone int `json:"unread_zone,omitempty"` // events with something like an offset that was not read with certainty
	UnreadHalf int `json:"unread_half,omitempty"` // events with something like AM or PM that was not read
	TwoFields  int `json:"two_fields,omitempty"`  // events with two known fields whose times are far apart
	Borrowed   int `json:"borrowed,omitempty"`    // events that have the time of their collector or their wrapper
	Outdated   int `json:"outdated,omitempty"`    // events to which the newest rules would have given another time

	rivals     [2]string  // the fields of the first of TwoFields, the chosen one first
	candidates candidates // the fields that have a time in every event; empty unless all are untimed
}

// Add adds other counts.
func (c *Counts) Add(o Counts) {
	switch {
	case c.Events == 0:
		c.candidates = o.candidates
	case o.Events > 0:
		c.candidates = c.candidates.common(o.candidates)
	}
	c.Events += o.Events
	c.Text += o.Text
	c.Untimed += o.Untimed
	c.Zoneless += o.Zoneless
	c.Unattributed += o.Unattributed
	c.Cut += o.Cut
	c.Replaced += o.Replaced
	c.Lists += o.Lists
	c.ListField = cmp.Or(c.ListField, o.ListField)
	c.Wrappers += o.Wrappers
	c.YearSet += o.YearSet
	c.MonthFirst += o.MonthFirst
	c.TwoTimes += o.TwoTimes
	c.OtherZone += o.OtherZone
	c.Yearless += o.Yearless
	c.Continued += o.Continued
	c.Repeated += o.Repeated
	c.UnreadZone += o.UnreadZone
	c.UnreadHalf += o.UnreadHalf
	c.TwoFields += o.TwoFields
	c.rivals = cmp.Or(c.rivals, o.rivals)
	c.Borrowed += o.Borrowed
	c.Outdated += o.Outdated
}

// Warnings says in sentences where events were not filed as their writer may expect.
func (c *Counts) Warnings(s *events.Stream) (list []string) {
	for _, w := range c.ByReason(s) {
		if w.Events > 0 {
			list = append(list, w.Text)
		}
	}
	return list
}

// Warning is one way in which events were not filed as their writer may expect.
type Warning struct {
	Reason string // a word for programs
	Events int
	Text   string // empty without events
}

// ByReason returns a warning for each reason, also for those without events.
func (c *Counts) ByReason(s *events.Stream) (list []Warning) {
	add := func(reason string, n int, what string) {
		w := Warning{Reason: reason, Events: n}
		if n > 0 {
			w.Text = fmt.Sprintf("%d of %d events %s", n, c.Events, what)
		}
		list = append(list, w)
	}
	set := func(flag string) string { return fmt.Sprintf(`"graven events set %s %s"`, s.Name, flag) }
	add("untimed", c.Untimed, "count at the time of their arrival, because they have no time "+c.whyUntimed(s))
	add("zoneless", c.Zoneless, "have a time without a zone, which was read as UTC; if it is local time, name the zone for later events with "+set("--zone ZONE"))
	add("yearless", c.Yearless, "have a time without a year, which was read as one of the last twelve months; before you add an older log, run "+set("--year YYYY-MM")+" with its first month")
	add("year_set", c.YearSet, "are dated by the stream's --year "+s.Year+", which is wrong for lines after that period; before live events, run "+set("--year ''"))
	add("month_first", c.MonthFirst, "have a date that was read with the month first; confirm that with "+set("--time-layout '%m/%d/%Y %T'")+", or correct it with the layout '%d/%m/%Y %T'")
	add("two_times", c.TwoTimes, "seem to continue an earlier line, but have a time too, so their date is a guess; if that time is their own, describe it with "+set("--time-layout LAYOUT"))
	add("unread_zone", c.UnreadZone, "have something like an offset from UTC after their time that could not be read with certainty, so their hour is a guess; "+
		"put its text into the layout and name the true zone, with "+set("--time-layout '%F %T TEXT' --zone ZONE"))
	add("unread_half", c.UnreadHalf, "have something like AM or PM after their time that could not be read, so they may be 12 hours off; "+
		"write out what follows the time in a layout, with %p for AM or PM, as in "+set("--time-layout '%F %T?%p'")+", or log with a 24-hour clock")
	add("two_fields", c.TwoFields, fmt.Sprintf("have two times that are more than 5 minutes apart, as in the fields %q and %q, so their date is a guess; confirm the first with %s, or name the other",
		c.rivals[0], c.rivals[1], set("--time-field "+shellWord(c.rivals[0]))))
	add("borrowed", c.Borrowed, "have no certain time of their own, only that of their collector or their wrapper, so their date is a guess; name the field with their time with "+
		set("--time-field FIELD")+", which for live records of OTLP is observedTime")
	add("outdated", c.Outdated, "were dated by older rules, and the newest ones would give them another time; "+whyOutdated(s))
	add("other_zone", c.OtherZone, "name another zone in dtz, but were read in "+s.Zone+", so their hour may be wrong; give each zone a stream of its own")
	add("repeated", c.Repeated, fmt.Sprintf("have a time that %s has twice, because its clocks went back; their order and their arrival decided", s.Zone))
	add("continued", c.Continued, "take the time of the line before them")
	add("unattributed", c.Unattributed, fmt.Sprintf("name no data subject in the field %q, so erasing a person does not reach them", s.SubjectField))
	add("replaced", c.Replaced, "have the character U+FFFD, which stands for a byte that was not valid UTF-8; convert the log before it is sent")
	add("cut", c.Cut, "are pieces of a line that is longer than 16 MiB; if it is a list of events, name it with "+set("--list-field FIELD")+", and add it without --follow")
	add("list", c.Lists, "seem to be lists of events, so a search may combine the fields of different ones; split later lists with "+
		set("--list-field "+c.ListField)+`, or keep them whole with "--list-field -"`)
	add("wrapper", c.Wrappers, "have only the other members of a list's wrapper, which could not be copied into each event of the list")
	return list
}

func whyOutdated(s *events.Stream) string {
	switch {
	case s.Version != events.Version:
		return `this stream has the rules of 0.3.0, and "graven events set ` + s.Name + `" gives it newer ones`
	case s.Takes < events.BatchVersion:
		return "upgrade the server, and every node of its cluster, to 0.5.0"
	}
	return "upgrade the program that adds them to 0.5.0"
}

// whyUntimed names the cause, and the setting that helps later events.
func (c *Counts) whyUntimed(s *events.Stream) string {
	set := `"graven events set ` + s.Name
	layout := "describe its form with " + set + ` --time-layout LAYOUT"`
	switch fields := c.candidates.names(); {
	case len(fields) > 0:
		text := fmt.Sprintf(`where the stream looks for one, but each has one in the field %q; if that says when the event happened, then for later events, run %s --time-field %s"`, fields[0], set, shellWord(fields[0]))
		if len(fields) > 1 {
			text += "; other fields with a time in each: " + strings.Join(fields[1:], ", ")
		}
		return text
	case s.Version != events.Version:
		return "in the form of RFC 3339 or in epoch units; this stream has the rules of 0.3.0, and " + set + `" gives it newer ones`
	case s.Layout != "":
		return fmt.Sprintf("with the layout %q, or in another known form; check it, and for JSON also --time-field", s.Layout)
	case s.TimeField != "":
		return fmt.Sprintf("that could be read in the field %q; if it has one, %s", s.TimeField, layout)
	case c.Untimed > c.Text:
		return "that could be read in a known field; name its field with " + set + ` --time-field FIELD", and an unusual form with --time-layout`
	}
	return "in a known form and place, or their day and month could be swapped; " + layout
}
