package eventfiling

// A file can be read twice. The first reading learns what the file itself settles, and refuses it if a date would still be a guess.

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"

	"graven/internal/format/notice"
	"graven/internal/format/record/events"
)

// ErrGuess means that the dates of a file cannot be read without a further setting of its stream.
var ErrGuess = errors.New("a date would be a guess")

// Survey examines the events of one file.
type Survey struct {
	filer  *Filer
	orders dateOrder // that some date has for certain
	// Each is the number of the first event with that doubt, or 0.
	swappable, yearless, twoFields, unread, turned int
	separator                                      string // in the first date that could be swapped
	rivals                                         [2]string
	untimed                                        int // events with something like a time that was not read
}

// NewSurvey returns a survey by the present settings of a stream, which must have passed [CheckZone].
func NewSurvey(s *events.Stream) *Survey { return &Survey{filer: NewFiler(s, time.Now())} }

// Add takes the file's next event.
func (s *Survey) Add(line []byte) {
	f := s.filer
	f.read(line)
	e, settled := &f.event, s.addOrder(line)
	f.Counts.Add(Counts{Events: 1, Text: one(!e.IsJSON()), Untimed: one(e.Untimed), candidates: f.timeFields()})
	note := func(first *int) {
		if *first == 0 {
			*first = f.Events
		}
	}
	if f.chooser.noteTurn(&f.rules, e); f.chooser.turned {
		note(&s.turned)
	}
	switch {
	case settled:
	case (e.Untimed || e.Assumed == events.MonthFirst) && !f.chooser.inEachOrder(&f.rules, line).at.IsZero():
		if note(&s.swappable); s.separator == "" {
			s.separator = dateSeparator(line)
		}
	case e.Assumed == events.YearOfArrival:
		note(&s.yearless)
	case e.Assumed == events.TwoFields && s.twoFields == 0:
		note(&s.twoFields)
		s.rivals[0], s.rivals[1] = e.Rivals()
	case e.Untimed && timeLike.Match(line):
		if t := f.chooser.choose(&f.rules, e); t.at.Equal(f.rules.Arrived) && t.others.Covers(events.Span{allTimes}) {
			note(&s.unread)
			s.untimed++
		}
	}
}

var numericDate = regexp.MustCompile(`\b\d\d?([-./])\d\d?[-./]\d`)

func dateSeparator(line []byte) string {
	if found := numericDate.FindSubmatch(line); found != nil {
		return string(found[1])
	}
	return "/"
}

// addOrder notes the order of a line's date if only one is possible. It reports whether the order makes no difference to the line.
func (s *Survey) addOrder(line []byte) (settled bool) {
	f := s.filer
	isOpen := f.event.Untimed || f.event.Assumed == events.MonthFirst
	if f.event.Continued || !mayHaveSwappable(line) {
		return false
	}
	american, european := f.chooser.inOrder(&f.rules, line, monthFirst), f.chooser.inOrder(&f.rules, line, dayFirst)
	switch {
	case american.Untimed && european.Untimed:
		return false
	case american.Untimed:
		s.orders |= dayFirst
	case european.Untimed:
		s.orders |= monthFirst
	default:
		return isOpen && american.Time.Equal(european.Time)
	}
	return isOpen
}

// Settle gives a filer what the file has settled.
func (s *Survey) Settle(f *Filer) { f.Origin, f.chooser.order = File, s.orders }

// Check returns an error that matches [ErrGuess] and names the setting, if the date of some event is a guess. A few events without
// a readable time are not refused, because no setting would fit both them and the others.
func (s *Survey) Check() error {
	f := s.filer
	set := func(flag string) notice.Notice { return setting(f.stream, flag) }
	layout := func(first, second string) string {
		return "'" + strings.Join([]string{first, second, "%Y %T'"}, s.separator)
	}
	guess := func(event int, why notice.Notice) error { return fmt.Errorf("%w: event %d %w", ErrGuess, event, why) }
	switch {
	case s.swappable > 0 && s.orders != monthFirst && s.orders != dayFirst:
		return guess(s.swappable, notice.Of("has a day and a month that could be swapped, and the other dates do not tell; describe its form with ",
			set("--time-layout "+layout("%d", "%m")), ", or with ", layout("%m", "%d")))
	case s.turned > 0:
		return guess(s.turned, notice.Of("is far before the event above it, so the log may run past the end of the stream's --year; name the month in which it begins with ",
			set("--year YYYY-MM"), ", and divide a log that is longer than that period"))
	case s.yearless > 0:
		return guess(s.yearless, notice.Of("has no year; name the year and the month in which the log begins with ", set("--year YYYY-MM")))
	case s.twoFields > 0:
		return guess(s.twoFields, notice.Sprintf("has different times in the fields %q and %q; name the one that says when it happened, as with %s",
			s.rivals[0], s.rivals[1], set("--time-field "+shellWord(s.rivals[0]))))
	case 2*s.untimed > f.Events:
		return guess(s.unread, notice.Of("and most others have no time ", f.whyUntimed(f.stream)))
	}
	return nil
}
