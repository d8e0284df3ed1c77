// Package duration reads every length of time that a person types. It accepts the periods of retention, such as 1y6mo
// and "90 days", and Go's durations, such as 1.5h and 500ms. A text that is both has the same length either way.
//
// Months and years follow the calendar in UTC if they count from a known moment. In an interval or a time limit, a year
// has 365 days and a month 30.
package duration

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"graven/internal/format/record/retention"
)

const (
	day = 24 * 60 * 60 // in seconds
	// maxDays keeps a length within the range of [time.Duration].
	maxDays = 100_000
)

// span is a length of time. At most one of its fields is set.
type span struct {
	period retention.Period
	exact  time.Duration
}

func parse(text string) (span, error) {
	if exact, err := time.ParseDuration(text); err == nil {
		return span{exact: exact}, nil
	}
	var s span
	if err := s.period.UnmarshalText([]byte(text)); err != nil || s.period.Months == 0 {
		return s, err
	}
	return s, CheckPeriod(text) // minutes after years are probably months
}

// parseFinite refuses the words that only a retention period can be, and a length that overflows.
func parseFinite(text string) (span, error) {
	s, err := parse(text)
	if errors.Is(err, retention.ErrMinutesOrMonths) {
		return span{}, err
	}
	isWord := !strings.ContainsAny(text, "0123456789")
	if err != nil || isWord || s.periodSeconds() > maxDays*day {
		return span{}, fmt.Errorf("duration %.40q: expected one such as 500ms, 2h, 90d or 1y6mo", text)
	}
	return s, nil
}

func (s span) periodSeconds() int64 {
	return (s.period.Months/12*365+s.period.Months%12*30)*day + s.period.Seconds
}

// Fixed reads an interval or a time limit, which may be negative.
func Fixed(text string) (time.Duration, error) {
	s, err := parseFinite(text)
	return s.exact + time.Duration(s.periodSeconds())*time.Second, err
}

// After returns the time that is so long after start.
func After(text string, start time.Time) (time.Time, error) {
	s, err := parseFinite(text)
	return s.period.End(start).Add(s.exact), err
}

// Before returns the time that is so long before end. A day that the earlier month lacks becomes its last one.
func Before(text string, end time.Time) (time.Time, error) {
	s, err := parseFinite(text)
	start := end.UTC().AddDate(0, -int(s.period.Months), 0)
	if start.Day() != end.UTC().Day() {
		start = start.AddDate(0, 0, -start.Day())
	}
	return start.Add(-time.Duration(s.period.Seconds) * time.Second).Add(-s.exact).In(end.Location()), err
}

// Period reads a retention period: whole seconds, "none" or "unlimited".
func Period(text string) (retention.Period, error) {
	if err := CheckPeriod(text); err != nil {
		return retention.Period{}, err
	}
	s, err := parse(text)
	if s.exact < 0 || s.exact%time.Second != 0 {
		return retention.Period{}, fmt.Errorf("the period %.40q is not valid; it must be whole seconds, and not negative", text)
	}
	s.period.Seconds += int64(s.exact / time.Second)
	return s.period, err
}

// CheckPeriod returns only [retention.ErrMinutesOrMonths], for a text that may also be a date.
func CheckPeriod(text string) error {
	if _, err := retention.ParsePeriod(text); errors.Is(err, retention.ErrMinutesOrMonths) {
		return err
	}
	return nil
}

// Check is [CheckPeriod] for an interval or a time limit, in which m stands for minutes unless it follows years or months.
func Check(text string) error {
	if _, err := parse(text); errors.Is(err, retention.ErrMinutesOrMonths) {
		return err
	}
	return nil
}

// PeriodText returns a period in a form that [Period] reads.
func PeriodText(p retention.Period) string {
	if CheckPeriod(p.String()) != nil {
		return p.Words()
	}
	return p.String()
}
