package datetime

import (
	"errors"
	"math"
	"regexp"
	"strconv"
	"strings"
	"sync"

	"graven/internal/sql/sqlstate"
	"graven/internal/sql/types"
)

// The ways in which a text can be wrong. inputError gives them their messages.
var (
	errSyntax = errors.New("syntax")
	errField  = errors.New("field out of range")
	errOffset = errors.New("zone offset out of range")
)

var dayOrMonthFirst = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^\s*\d\d?[-./]\d\d?[-./]`) })

func inputError(err error, t types.Type, text string) error {
	switch {
	case errors.Is(err, errSyntax):
		return sqlstate.New(sqlstate.BadDatetime, "invalid input syntax for type %s: %.200q", t.Plain(), text)
	case errors.Is(err, errField) && t.Kind == types.IntervalKind:
		return sqlstate.New("22015", "interval field value out of range: %.200q", text)
	case errors.Is(err, errField):
		e := sqlstate.New(sqlstate.DatetimeOverflow, "date/time field value out of range: %.200q", text)
		if dayOrMonthFirst().MatchString(text) {
			e.Hint = "Perhaps you need a different DateStyle, such as 'ISO, DMY'."
		}
		return e
	case errors.Is(err, errOffset):
		return sqlstate.New("22009", "time zone displacement out of range: %.200q", text)
	}
	return err
}

// shape is what a field of a date, time or interval looks like.
type shape uint8

const (
	numberShape shape = iota // 12, 12.5, 20210704
	wordShape                // july, utc, -infinity
	dateShape                // 2021-07-04, 4-jul-21, and also europe/berlin
	timeShape                // 10:30:00.5
	signedShape              // +02, -1:30
)

type field struct {
	shape shape
	text  string // in lower case
}

const (
	digits  = "0123456789"
	letters = "abcdefghijklmnopqrstuvwxyz"
	spaces  = " \t\n\r\v\f"
)

func startsWithAny(s, set string) bool { return s != "" && strings.IndexByte(set, s[0]) >= 0 }

// splitFields cuts a text into fields, by the rules in appendix B.1 of PostgreSQL's manual.
func splitFields(text string) ([]field, error) {
	const mostFields = 25
	fields := make([]field, 0, 4)
	for rest := lowerASCII(text); rest != ""; {
		start, f := rest, field{}
		skip := func(set string) { rest = strings.TrimLeft(rest, set) }
		switch c := rest[0]; {
		case startsWithAny(rest, digits):
			f.shape, rest = numericShape(rest)
		case c == '.':
			rest = rest[1:]
			skip(digits)
		case startsWithAny(rest, letters):
			skip(letters)
			f.shape = wordShape
			if startsWithAny(rest, "-/.") || startsWithAny(rest, "+"+digits) && !isKeyword(start[:len(start)-len(rest)]) {
				f.shape = dateShape
				skip("+-/_.:" + digits + letters)
			}
		case c == '+' || c == '-':
			rest = strings.TrimLeft(rest[1:], spaces)
			start, f.text = rest, string(c)
			switch {
			case startsWithAny(rest, digits):
				f.shape = signedShape
				skip(digits + ":.-")
			case startsWithAny(rest, letters):
				f.shape = wordShape
				skip(letters)
			default:
				return nil, errSyntax
			}
		case c >= ' ' && c <= '~' || startsWithAny(rest, spaces):
			rest = rest[1:]
			continue
		default:
			return nil, errSyntax
		}
		f.text += start[:len(start)-len(rest)]
		if fields = append(fields, f); len(fields) > mostFields || len(f.text) > 255 {
			return nil, errSyntax
		}
	}
	return fields, nil
}

// numericShape reads a field that begins with a digit, and returns what follows it.
func numericShape(text string) (shape, string) {
	rest := strings.TrimLeft(text, digits)
	switch {
	case startsWithAny(rest, ":"):
		return timeShape, strings.TrimLeft(rest, digits+":.")
	case !startsWithAny(rest, "-/."):
		return numberShape, rest
	}
	separator, rest := rest[:1], rest[1:]
	if !startsWithAny(rest, digits) {
		return dateShape, strings.TrimLeft(rest, digits+letters+separator)
	}
	rest = strings.TrimLeft(rest, digits)
	switch {
	case strings.HasPrefix(rest, separator):
		return dateShape, strings.TrimLeft(rest, digits+separator)
	case separator == ".":
		return numberShape, rest
	}
	return dateShape, rest
}

// leadingInt reads the integer at the start of a text. Without digits, it returns 0 and the whole text.
func leadingInt(text string, bits int) (n int64, rest string, err error) {
	rest = text
	if startsWithAny(rest, "+-") {
		rest = rest[1:]
	}
	if !startsWithAny(rest, digits) {
		return 0, text, nil
	}
	rest = strings.TrimLeft(rest, digits)
	if n, err = strconv.ParseInt(text[:len(text)-len(rest)], 10, bits); err != nil {
		return 0, rest, errField
	}
	return n, rest, nil
}

// fraction reads a point and the digits after it. An empty text is 0.
func fraction(text string) (float64, error) {
	if text == "" || text == "." {
		return 0, nil
	}
	if text[0] != '.' || strings.TrimLeft(text[1:], digits) != "" {
		return 0, errSyntax
	}
	f, _ := strconv.ParseFloat(text, 64) // the syntax was just checked
	return f, nil
}

func fractionMicros(text string) (int64, error) {
	f, err := fraction(text)
	return int64(math.RoundToEven(f * 1e6)), err
}

// clock is a time of day, or the time part of an interval.
type clock struct{ hour, minute, second, micros int64 }

func (c clock) total() int64 { return c.hour*Hour + c.minute*Minute + c.second*Second + c.micros }

// readClock reads h:m, h:m:s.f or m:s.f. With minutesFirst, two numbers are minutes and seconds.
func readClock(text string, minutesFirst bool) (c clock, err error) {
	if c.hour, text, err = leadingInt(text, 64); err != nil {
		return c, err
	}
	if !startsWithAny(text, ":") {
		return c, errSyntax
	}
	if c.minute, text, err = leadingInt(text[1:], 32); err != nil {
		return c, err
	}
	switch {
	case startsWithAny(text, ":"):
		if c.second, text, err = leadingInt(text[1:], 32); err != nil {
			return c, err
		}
	case text != "" || minutesFirst:
		c = clock{minute: c.hour, second: c.minute}
	}
	if c.micros, err = fractionMicros(text); err != nil {
		return c, err
	}
	if min(c.hour, c.minute, c.second) < 0 || c.minute > 59 || c.second > 60 {
		return c, errField
	}
	return c, nil
}

// readOffset reads +02, -0530 or +05:30:15, and returns microseconds east of UTC.
func readOffset(text string) (int64, error) {
	if !startsWithAny(text, "+-") {
		return 0, errSyntax
	}
	var parts [3]int64
	rest := ":" + text[1:]
	n := 0
	for ; n < len(parts) && startsWithAny(rest, ":"); n++ {
		var err error
		if parts[n], rest, err = leadingInt(rest[1:], 32); err != nil {
			return 0, errOffset
		}
	}
	if n == 1 && rest == "" && len(text) > 3 {
		parts[0], parts[1] = parts[0]/100, parts[0]%100
	}
	switch {
	case min(parts[0], parts[1], parts[2]) < 0 || parts[0] > 15 || parts[1] > 59 || parts[2] > 59:
		return 0, errOffset
	case rest != "":
		return 0, errSyntax
	}
	offset := clock{parts[0], parts[1], parts[2], 0}.total()
	if text[0] == '-' {
		offset = -offset
	}
	return offset, nil
}

// wordValues builds a table from groups of words. The words of the first group have the value 1.
func wordValues(groups ...string) map[string]int64 {
	table := map[string]int64{}
	for i, group := range groups {
		for _, word := range strings.Fields(group) {
			table[word] = int64(i + 1)
		}
	}
	return table
}

var (
	monthWords = wordValues("jan january", "feb february", "mar march", "apr april", "may", "jun june", "jul july", "aug august",
		"sep sept september", "oct october", "nov november", "dec december")
	weekdayWords = wordValues("sun sunday mon monday tue tues tuesday wed weds wednesday thu thur thurs thursday fri friday sat saturday")
	labelWords   = wordValues("y m d h mm s j jd julian dow doy isodow isoyear")
	otherWords   = wordValues("ad bc am pm at on t dst allballs epoch infinity now today tomorrow yesterday")
)

func isKeyword(word string) bool {
	return monthWords[word]+weekdayWords[word]+labelWords[word]+otherWords[word] > 0
}
