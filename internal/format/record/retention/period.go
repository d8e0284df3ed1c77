package retention

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// Period is how long values are kept. Months follow the calendar in UTC. The zero value means that values need not
// be kept, and that they never expire.
type Period struct {
	Months    int64
	Seconds   int64
	Unlimited bool // the other fields are zero then
}

const (
	day = 24 * 60 * 60
	// maxYears keeps every end date within the years that a record can name.
	maxYears = 1000
)

// units are those of a period, from the longest to the shortest.
var units = []struct {
	symbol, word    string
	months, seconds int64
}{
	{"y", "year", 12, 0},
	{"mo", "month", 1, 0},
	{"w", "week", 0, 7 * day},
	{"d", "day", 0, day},
	{"h", "hour", 0, 3600},
	{"m", "minute", 0, 60},
	{"s", "second", 0, 1},
}

var periodPart = regexp.MustCompile(`^(\d{1,11}) *([a-z]+) *`)

// ErrMinutesOrMonths matches the error for a period such as "18m" or "1y6m". Other programs read that m as months.
var ErrMinutesOrMonths = errors.New("m could mean months or minutes")

var (
	bareMinutes = regexp.MustCompile(`(?i)([\d.]+) *m(?:[^a-z]|$)`)
	partOfADay  = regexp.MustCompile(`\d *[hs]`)
	calendar    = regexp.MustCompile(`\d *(y|mo)`)
)

// ParsePeriod reads a period that a person has typed, such as "6y", "1y6mo", "90 days" or "30s". The units are y, mo, w, d, h
// and s, or their English words, and minutes. That can be m in a period with hours or seconds, and without years or months.
// "unlimited" and "forever" have no end, and "none" and "0" are the zero period.
func ParsePeriod(text string) (Period, error) {
	if part := bareMinutes.FindStringSubmatch(text); part != nil && (!partOfADay.MatchString(text) || calendar.MatchString(text)) {
		return Period{}, fmt.Errorf("the period %.40q is not valid, because %w; write %.20smo or %.20[3]sminutes", text, ErrMinutesOrMonths, part[1])
	}
	return parseStored(text)
}

// parseStored also reads every m as minutes, as [Period.String] writes them.
func parseStored(text string) (Period, error) {
	rest := strings.TrimSpace(text)
	switch strings.ToLower(rest) {
	case "unlimited", "forever":
		return Period{Unlimited: true}, nil
	case "none", "0":
		return Period{}, nil
	}
	var p Period
	for next := 0; ; {
		part := periodPart.FindStringSubmatch(rest)
		for part != nil && next < len(units) && !isUnit(part[2], next) {
			next++
		}
		if part == nil || next == len(units) {
			return Period{}, fmt.Errorf("the period %.40q is not valid; write whole numbers with the units y, mo, w, d, h, minutes and s, "+
				"such as 6y or 1y6mo, or write unlimited or none", text)
		}
		n, _ := strconv.ParseInt(part[1], 10, 64) // at most 11 digits
		p.Months, p.Seconds = p.Months+n*units[next].months, p.Seconds+n*units[next].seconds
		if rest, next = rest[len(part[0]):], next+1; rest == "" {
			return p, p.check()
		}
	}
}

func isUnit(name string, i int) bool {
	return name == units[i].symbol || strings.TrimSuffix(name, "s") == units[i].word
}

func (p Period) check() error {
	if p.Months < 0 || p.Seconds < 0 || p.Unlimited && p != (Period{Unlimited: true}) {
		return fmt.Errorf("the period %#v is not valid", p)
	}
	if p.Months > 12*maxYears || p.Seconds > maxYears*366*day {
		return fmt.Errorf("a period can have at most %d years; write unlimited instead", maxYears)
	}
	return nil
}

// IsZero reports whether values need not be kept.
func (p Period) IsZero() bool { return p == Period{} }

// String returns the period's one canonical spelling, such as "1y6mo". [Period.UnmarshalText] reads it.
func (p Period) String() string {
	return p.spell("", func(n int64, unit int) string { return strconv.FormatInt(n, 10) + units[unit].symbol })
}

// Words returns the period for people, such as "1 year 6 months".
func (p Period) Words() string {
	return p.spell(" ", func(n int64, unit int) string {
		if n == 1 {
			return "1 " + units[unit].word
		}
		return fmt.Sprintf("%d %ss", n, units[unit].word)
	})
}

func (p Period) spell(separator string, part func(n int64, unit int) string) string {
	switch {
	case p.Unlimited:
		return "unlimited"
	case p.IsZero():
		return "none"
	}
	var parts []string
	for i, u := range units {
		rest, size := &p.Seconds, u.seconds
		if u.months > 0 {
			rest, size = &p.Months, u.months
		}
		if *rest >= size && u.symbol != "w" { // 30d reads better than 4w2d
			parts = append(parts, part(*rest/size, i))
			*rest %= size
		}
	}
	return strings.Join(parts, separator)
}

// MarshalText implements [encoding.TextMarshaler].
func (p Period) MarshalText() ([]byte, error) { return []byte(p.String()), p.check() }

// UnmarshalText implements [encoding.TextUnmarshaler].
func (p *Period) UnmarshalText(text []byte) (err error) {
	*p, err = parseStored(string(text))
	return err
}

// End returns when a period that began at start is over. If the last month lacks the day of start, the months end when
// the next one begins. So a later start never has an earlier end. End must not be called for an unlimited period.
func (p Period) End(start time.Time) time.Time {
	start = start.UTC()
	end := start.AddDate(0, int(p.Months), 0)
	if end.Day() != start.Day() {
		end = time.Date(end.Year(), end.Month(), 1, 0, 0, 0, 0, time.UTC)
	}
	return time.Unix(end.Unix()+p.Seconds, int64(end.Nanosecond())).UTC()
}

// AtLeast reports whether p is certain to end no earlier than q, whenever both begin.
func (p Period) AtLeast(q Period) bool {
	if p.Unlimited || q.Unlimited {
		return p.Unlimited
	}
	if p.Months >= q.Months && p.Seconds >= q.Seconds {
		return true
	}
	// Whole years have 365 days and at most one leap day in four. Other months have 28 to 31 days.
	shortest := p.Months/12*365 + p.Months%12*28
	longest := q.Months/12*365 + (q.Months/12+3)/4 + q.Months%12*31
	return shortest*day+p.Seconds >= longest*day+q.Seconds
}
