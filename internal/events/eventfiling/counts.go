package eventfiling

import (
	"cmp"
	"fmt"
	"strings"

	"graven/internal/format/notice"
	"graven/internal/format/record/events"
)

// Counts says what was filed.
type Counts struct {
	Events int `json:"events"`
	Text   int `json:"text"` // events that are not JSON objects
	// The next four count the events whose time is uncertain, by the reason.
	Untimed  int `json:"untimed"`            // no time could be read
	Zoneless int `json:"zoneless"`           // the time has no zone
	Yearless int `json:"yearless,omitempty"` // the time has no year
	Unsure   int `json:"unsure,omitempty"`   // any other
	// Unattributed are the events that name no data subject, in a stream with a field for it.
	Unattributed int `json:"unattributed"`
	Cut          int `json:"cut,omitempty"`      // events that have the greatest length, as the pieces of a longer line do
	Replaced     int `json:"replaced,omitempty"` // events with U+FFFD, which OTLP and many shippers put for a wrong byte
	// Lists are the events that seem to be lists of events. The first of them has its list in ListField.
	Lists     int    `json:"lists,omitempty"`
	ListField string `json:"list_field,omitempty"`
	Wrappers  int    `json:"wrappers,omitempty"` // events with the members of a wrapper that some of its events lack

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
	c.Yearless += o.Yearless
	c.Unsure += o.Unsure
}

// Warnings says in sentences where events were not filed as their writer may expect.
func (c *Counts) Warnings(s *events.Stream) (list []notice.Notice) {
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
	Text   notice.Notice // empty without events
}

// ByReason returns a warning for each reason, also for those without events.
func (c *Counts) ByReason(s *events.Stream) (list []Warning) {
	add := func(reason string, n int, what ...any) {
		w := Warning{Reason: reason, Events: n}
		if n > 0 {
			w.Text = notice.Of(n, " of ", c.Events, " events ", notice.Of(what...))
		}
		list = append(list, w)
	}
	set := func(flag string) notice.Notice { return setting(s, flag) }
	add("untimed", c.Untimed, "are possible matches for any earlier dates, because they have no time ", c.whyUntimed(s))
	add("zoneless", c.Zoneless, "are possible matches for 14 hours around their time, because that has no zone; name it for later events with ", set("--zone ZONE"))
	add("yearless", c.Yearless, "are possible matches for all earlier years, because their time has no year; log the year, or name it for later events with ", set("--year YYYY-MM"))
	add("unsure", c.Unsure, "are possible matches for more than one time; say which is theirs for later events with ", set("--time-field FIELD"), ", --time-layout or --zone")
	add("unattributed", c.Unattributed, fmt.Sprintf("name no data subject in the field %q, so erasing a person does not reach them", s.SubjectField))
	add("replaced", c.Replaced, "have the character U+FFFD, which stands for a byte that was not valid UTF-8; convert the log before it is sent")
	add("cut", c.Cut, "are pieces of a line that is longer than 16 MiB; if it is a list of events, name it with ", set("--list-field FIELD"), ", and add it without --follow")
	add("list", c.Lists, "seem to be lists of events, so a search may combine the fields of different ones; split later lists with ",
		set("--list-field "+c.ListField), `, or keep them whole with "--list-field -"`)
	add("wrapper", c.Wrappers, "have only the other members of a list's wrapper, which could not be copied into each event of the list")
	return list
}

// setting returns, in quotes, the command that gives a stream a setting.
func setting(s *events.Stream, flag string) notice.Notice {
	return notice.Sprintf(`"%s"`, notice.Run("graven events set %s %s", s.Name, flag))
}

// whyUntimed names the cause, and the setting that helps.
func (c *Counts) whyUntimed(s *events.Stream) notice.Notice {
	layout := notice.Of("describe its form with ", setting(s, "--time-layout LAYOUT"))
	switch fields := c.candidates.names(); {
	case len(fields) > 0:
		text := notice.Sprintf("where the stream looks for one, but each has one in the field %q; if that says when the event happened, then run %s", fields[0], setting(s, "--time-field "+shellWord(fields[0])))
		if len(fields) > 1 {
			text = notice.Of(text, "; other fields with a time in each: "+strings.Join(fields[1:], ", "))
		}
		return text
	case s.Layout != "":
		return notice.Sprintf("with the layout %q, or in another known form; check it, and for JSON also --time-field", s.Layout)
	case s.TimeField != "":
		return notice.Sprintf("that could be read in the field %q; if it has one, %s", s.TimeField, layout)
	case c.Untimed > c.Text:
		return notice.Of("that could be read in a known field; name its field with ", setting(s, "--time-field FIELD"), ", and an unusual form with --time-layout")
	}
	return notice.Of("in a known form and place; ", layout)
}
