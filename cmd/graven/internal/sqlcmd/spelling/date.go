package spelling

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// The orders of day, month and year. A date that begins with a year of four digits, or that names
// its month, has the same reading in all of them.
const (
	DMY = iota
	MDY
	YMD
)

var (
	numericDate = regexp.MustCompile(`^(\d{1,4})([-/.]) ?(\d{1,2})([-/.]) ?(\d{1,4})`)
	dayAndName  = regexp.MustCompile(`^(\d\d?)\.?[- ]([A-Za-z]{3,9})\.?[- ](\d{4}|\d\d)\b`)
	nameAndDay  = regexp.MustCompile(`^([A-Za-z]{3,9})\.? (\d\d?),? (\d{4})`)
	timeOfDay   = regexp.MustCompile(`(?i)^(?:T|,? +)(\d\d?):(\d\d)(?::(\d\d)([.,]\d+)?)?[ \x{202f}]?(AM|PM)? ?(Z|UTC|GMT|[-+]\d\d(?::?\d\d)?)?$`)
)

// Dates returns the date or timestamp that text spells in each order, in the form of ISO 8601, or ""
// where it spells none. A year of two digits is placed in the hundred years from firstYear on.
func Dates(text string, firstYear int) (dates [3]string, traits Traits) {
	var parts [3][3]string // year, month and day, for each order
	same := func(year, month, day string) {
		for i := range parts {
			parts[i] = [3]string{year, month, day}
		}
	}
	rest := ""
	if m := numericDate.FindStringSubmatch(text); m != nil && m[2] == m[4] {
		if rest = text[len(m[0]):]; len(m[1]) == 4 {
			same(m[1], m[3], m[5])
		} else {
			parts = [3][3]string{DMY: {m[5], m[3], m[1]}, MDY: {m[5], m[1], m[3]}, YMD: {m[1], m[3], m[5]}}
		}
	} else if m := dayAndName.FindStringSubmatch(text); m != nil {
		rest = text[len(m[0]):]
		same(m[3], monthNumber(m[2]), m[1])
	} else if m := nameAndDay.FindStringSubmatch(text); m != nil {
		rest = text[len(m[0]):]
		same(m[3], monthNumber(m[1]), m[2])
	} else if len(text) == 8 && allDigits(text) {
		traits = Doubtful
		same(text[:4], text[4:6], text[6:])
	} else if strings.EqualFold(strings.TrimPrefix(text, "-"), "infinity") {
		return [3]string{text, text, text}, Doubtful
	} else {
		return dates, 0
	}
	clock, more, ok := readTime(rest)
	if !ok {
		return dates, 0
	}
	for i, p := range parts {
		if i > 0 && p == parts[i-1] {
			dates[i] = dates[i-1]
		} else if day := calendarDay(p, firstYear); day != "" {
			if dates[i] = day + clock; len(p[0]) == 2 {
				traits |= ShortYear
			}
		}
	}
	return dates, traits | more
}

// calendarDay writes a year, month and day as a date, or returns "" if there is no such day.
func calendarDay(p [3]string, firstYear int) string {
	year, _ := strconv.Atoi(p[0])
	month, _ := strconv.Atoi(p[1])
	day, _ := strconv.Atoi(p[2])
	if len(p[0]) == 2 {
		year = firstYear + (year-firstYear%100+100)%100
	}
	t := time.Date(year, time.Month(month), day, 0, 0, 0, 0, time.UTC)
	if len(p[0])%2 != 0 || len(p[2]) > 2 || year < 1 || int(t.Month()) != month || t.Day() != day {
		return ""
	}
	return t.Format(time.DateOnly)
}

// monthNumber returns the number of an English month, in full or abbreviated, or "0".
func monthNumber(name string) string {
	for m := time.January; m <= time.December; m++ {
		if full := m.String(); len(name) <= len(full) && strings.EqualFold(name, full[:len(name)]) {
			return strconv.Itoa(int(m))
		}
	}
	return "0"
}

// readTime reads what follows a date.
func readTime(text string) (clock string, traits Traits, ok bool) {
	if text == "" {
		return "", Local, true
	}
	m := timeOfDay.FindStringSubmatch(text)
	if m == nil {
		return "", 0, false
	}
	hour, _ := strconv.Atoi(m[1])
	if m[5] != "" {
		if hour < 1 || hour > 12 {
			return "", 0, false
		}
		if hour %= 12; strings.EqualFold(m[5], "PM") {
			hour += 12
		}
	}
	if hour > 24 || m[2] > "59" || m[3] > "60" {
		return "", 0, false
	}
	clock, traits = fmt.Sprintf(" %02d:%s:%s%s", hour, m[2], cmp.Or(m[3], "00"), strings.Replace(m[4], ",", ".", 1)), Timed
	if strings.ContainsAny(clock, "123456789") {
		traits |= Daytime
	}
	switch offset := strings.Replace(m[6], ":", "", 1); {
	case offset == "":
		return clock, traits | Local, true
	case !strings.ContainsAny(offset, "123456789"):
		return clock + "+00:00", traits | Offset, true
	default:
		return clock + offset[:3] + ":" + cmp.Or(offset[3:], "00"), traits | Offset | Shifted, true
	}
}
