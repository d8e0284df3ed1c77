// Package duration reads every length of time that a person types. It accepts the periods of retention, such as 1y6mo
// and "90 days", and Go's durations, such as 1.5h and 500ms. A text that is both has the same length either way.
//
// Months and years follow the calendar in UTC if they count from a known moment. In an interval or a time limit, a year
// has 365 days and a month 30.
package duration

import (
	"fmt"
	"regexp"
	"strings"
	"sync"
	"time"

	"graven/record/retention"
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
	period, err := retention.ParsePeriod(text)
	return span{period: period}, err
}

// parseFinite refuses the words that only a retention period can be, and a length that overflows.
func parseFinite(text string) (span, error) {
	s, err := parse(text)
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
	s, err := parse(text)
	if s.exact < 0 || s.exact%time.Second != 0 {
		return retention.Period{}, fmt.Errorf("the period %.40q is not valid; it must be whole seconds, and not negative", text)
	}
	s.period.Seconds += int64(s.exact / time.Second)
	return s.period, err
}

var minutesAfterYears = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^\s*(\d+) *(?:y|years?) *(\d+) *m(?:[^a-z]|$)`) })

// Warnings says if a text is valid, but probably not what was meant.
func Warnings(text string) []string {
	s, err := parse(text)
	if err != nil || s.period.Months == 0 {
		return nil
	}
	part := minutesAfterYears().FindStringSubmatch(text)
	if part == nil {
		return nil
	}
	return []string{fmt.Sprintf("%.40q means %s, because m stands for minutes; for months, write %sy%smo", text, s.period.Words(), part[1], part[2])}
}

var (
	minutes    = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(?i)(\d+) *m(?:[^a-z]|$)`) })
	partOfADay = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(?i)\d *[hs]`) })
)

// PeriodWarnings is [Warnings] for a time after which data is destroyed. Other programs read 18m as months, and such a
// period seldom has minutes without hours or seconds.
func PeriodWarnings(text string) []string {
	if warnings := Warnings(text); warnings != nil {
		return warnings
	}
	period, err := Period(text)
	part := minutes().FindStringSubmatch(text)
	if err != nil || part == nil || period.IsZero() || partOfADay().MatchString(text) {
		return nil
	}
	return []string{fmt.Sprintf("%.40q means %s, because m stands for minutes; for months, write %smo", text, period.Words(), part[1])}
}
