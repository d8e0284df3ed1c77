package pgfmt

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"graven/internal/sql/sqlstate"
	"graven/internal/sql/types"
)

// timePart is a key of a pattern by which times are written and read, such as HH24, or a letter that stands for itself.
type timePart struct {
	key  string // in upper case; empty: it is a letter
	text string // as it stands in the pattern
	bare bool   // FM stands before it: it is not filled up
	th   string // TH or th, if it stands behind it
	mark bool   // of a letter: it is a sign or a space, and is not quoted
}

// timeKeys have those that others begin with behind them. They are all upper or all lower case, or one of titleKeys.
var (
	timeKeys = strings.Fields(`A.D. A.M. AD AM B.C. BC CC DAY DDD DD DY D FF1 FF2 FF3 FF4 FF5 FF6 FX HH24 HH12 HH IDDD ID IW IYYY IYY IY I
		J MI MM MONTH MON MS OF P.M. PM Q RM SSSSS SSSS SS TZH TZM TZ US WW W Y,YYY YYYY YYY YY Y`)
	titleKeys = map[string]string{"DAY": "Day", "DY": "Dy", "MONTH": "Month", "MON": "Mon"}
)

func parseTimeFormat(pattern string) (parts []timePart, err error) {
	if err := shortPattern(pattern); err != nil {
		return nil, err
	}
next:
	for pattern != "" {
		var p timePart
		other := false // TM means names in another language, which are the same here, and bare
		if prefix := pattern[:min(2, len(pattern))]; prefix == "FM" || prefix == "fm" || prefix == "TM" || prefix == "tm" {
			other = prefix[0]|0x20 == 't'
			if pattern, p.bare = pattern[2:], true; pattern == "" {
				break
			}
		}
		for _, key := range timeKeys {
			p.text = pattern[:min(len(key), len(pattern))]
			if !strings.EqualFold(p.text, key) || p.text != key && p.text != strings.ToLower(key) && p.text != titleKeys[key] {
				continue
			}
			p.key, pattern, p.bare = key, pattern[len(key):], p.bare && (!other || titleKeys[key] != "")
			if len(pattern) >= 2 && (pattern[:2] == "TH" || pattern[:2] == "th") {
				p.th, pattern = pattern[:2], pattern[2:]
			}
			parts = append(parts, p)
			continue next
		}
		quoted := pattern[0] == '"'
		var plain string
		plain, pattern = plainPart(pattern)
		for _, r := range plain {
			parts = append(parts, timePart{text: string(r), mark: isMark(r) && !quoted})
		}
	}
	return parts, nil
}

// Clock is a time in parts: a moment, or the length of an interval.
type Clock struct {
	year, month, day, hour, minute, second, micros int

	date   time.Time // the moment
	zone   string    // its name; empty: the type has none
	offset int       // of the zone, in minutes east of UTC
	length bool      // it is an interval
}

// ClockOf takes a local time apart. zone is the abbreviation of its zone, and offset is in microseconds east of UTC.
func ClockOf(t time.Time, zone string, offset int64) *Clock {
	return &Clock{t.Year(), int(t.Month()), t.Day(), t.Hour(), t.Minute(), t.Second(), t.Nanosecond() / 1000, t, zone, int(offset / 60e6), false}
}

func ClockOfInterval(i types.Interval) *Clock {
	return &Clock{
		length: true,
		year:   int(i.Months / 12), month: int(i.Months % 12), day: int(i.Days),
		hour: int(i.Micros / 3600e6), minute: int(i.Micros / 60e6 % 60), second: int(i.Micros / 1e6 % 60), micros: int(i.Micros % 1e6),
	}
}

// number is what a key of digits stands for, and how many there are; 0: it is no such key.
func (c *Clock) number(key string) (n, digits int) {
	isoYear, isoWeek := c.date.ISOWeek()
	weekday := int(c.date.Weekday())
	switch key {
	case "YYYY", "YYY", "YY", "Y":
		return lastDigits(c.inEra(c.year), len(key)), len(key)
	case "IYYY", "IYY", "IY", "I":
		return lastDigits(c.inEra(isoYear), len(key)), len(key)
	case "CC":
		if c.year < 1 {
			return c.year/100 - 1, 2
		}
		return (c.year + 99) / 100, 2
	case "Q":
		return (c.month + 2) / 3, 1
	case "MM":
		return c.month, 2
	case "WW":
		return (c.date.YearDay()-1)/7 + 1, 2
	case "IW":
		return isoWeek, 2
	case "W":
		return (c.day-1)/7 + 1, 1
	case "J":
		return int(types.DateOf(types.Moment(c.date))) + 2451545, 1
	case "DDD":
		return c.date.YearDay(), 3
	case "IDDD":
		return isoWeek*7 - 6 + (weekday+6)%7, 3
	case "DD":
		return c.day, 2
	case "D":
		return weekday + 1, 1
	case "ID":
		return (weekday+6)%7 + 1, 1
	case "HH24":
		return c.hour, 2
	case "HH12", "HH":
		if c.hour%12 == 0 {
			return 12, 2
		}
		return c.hour % 12, 2
	case "MI":
		return c.minute, 2
	case "SS":
		return c.second, 2
	case "SSSS", "SSSSS":
		return c.hour*3600 + c.minute*60 + c.second, 1
	case "MS":
		return c.micros / 1000, 3
	case "US":
		return c.micros, 6
	}
	if digits, is := strings.CutPrefix(key, "FF"); is {
		n := int(digits[0] - '0')
		return c.micros / int(math.Pow10(6-n)), n
	}
	return 0, 0
}

// inEra returns a year as it is written: the year 0 is 1 BC.
func (c *Clock) inEra(year int) int {
	if year < 1 && !c.length {
		return 1 - year
	}
	return year
}

func lastDigits(n, digits int) int {
	if digits == 4 {
		return n
	}
	return n % int(math.Pow10(digits))
}

// word is what any other key stands for, and to which width it is filled up.
func (c *Clock) word(key string) (text string, width int) {
	half := max(c.hour%24/12, 0)
	switch key {
	case "MONTH":
		return c.date.Month().String(), 9
	case "MON":
		return c.date.Month().String()[:3], 0
	case "DAY":
		return c.date.Weekday().String(), 9
	case "DY":
		return c.date.Weekday().String()[:3], 0
	case "RM":
		return roman(int64(c.month)), 4
	case "AM", "PM":
		return []string{"AM", "PM"}[half], 0
	case "A.M.", "P.M.":
		return []string{"A.M.", "P.M."}[half], 0
	case "AD", "BC":
		if c.year < 1 {
			return "BC", 0
		}
		return "AD", 0
	case "A.D.", "B.C.":
		if c.year < 1 {
			return "B.C.", 0
		}
		return "A.D.", 0
	case "TZ":
		return c.zone, 0
	case "TZH", "OF":
		text = fmt.Sprintf("%s%02d", map[bool]string{true: "-", false: "+"}[c.offset < 0], max(c.offset, -c.offset)/60)
		if minutes, _ := c.word("TZM"); key == "OF" && minutes != "00" {
			text += ":" + minutes
		}
		return text, 0
	case "TZM":
		return fmt.Sprintf("%02d", max(c.offset, -c.offset)%60), 0
	case "Y,YYY":
		return fmt.Sprintf("%d,%03d", c.inEra(c.year)/1000, c.inEra(c.year)%1000), 0
	}
	return "", 0
}

// intervalKeys are those that mean something for the length of an interval.
const intervalKeys = " YYYY YYY YY Y MM DD HH24 HH12 HH MI SS SSSS SSSSS MS US FF1 FF2 FF3 FF4 FF5 FF6 AM PM A.M. P.M. FX "

// Write writes a time by a pattern.
func (c *Clock) Write(pattern string) (any, error) {
	parts, err := parseTimeFormat(pattern)
	if err != nil {
		return nil, err
	}
	var b strings.Builder
	for _, p := range parts {
		if p.key == "" {
			b.WriteString(p.text)
			continue
		}
		if c.length && !strings.Contains(intervalKeys, " "+p.key+" ") {
			return nil, sqlstate.New(sqlstate.FeatureNotSupported, "the pattern %q is not supported for an interval", p.text)
		}
		n, digits := c.number(p.key)
		if digits == 0 {
			text, width := c.word(p.key)
			if p.text != titleKeys[p.key] {
				text = map[bool]func(string) string{true: strings.ToUpper, false: strings.ToLower}[p.text == p.key](text)
			}
			if p.bare {
				width = 0
			}
			switch {
			case p.bare && p.key == "OF":
				text = text[:1] + strings.TrimPrefix(text[1:], "0")
			case p.th != "" && p.key == "Y,YYY":
				text += ordinal(text, p.th == "TH")
			}
			fmt.Fprintf(&b, "%-*s", width, text)
			continue
		}
		if n < 0 && p.key != "DD" {
			digits++
		}
		if p.bare && !strings.Contains("MS US FF1 FF2 FF3 FF4 FF5 FF6", p.key) {
			digits = 0
		}
		text := fmt.Sprintf("%0*d", digits, n)
		if p.th != "" {
			text += ordinal(text, p.th == "TH")
		}
		b.WriteString(text)
	}
	if pattern == "" {
		return nil, nil
	}
	return b.String(), nil
}

// timeFields are where keys are read to. Those that are not here can only be written.
var timeFields = map[string]string{
	"YYYY": "year", "YYY": "year", "YY": "year", "Y": "year", "MM": "month", "MON": "month", "MONTH": "month", "DD": "day", "DDD": "day of the year",
	"DAY": "weekday", "DY": "weekday", "D": "weekday", "Q": "quarter", "HH24": "hour", "HH12": "hour", "HH": "hour", "MI": "minute", "SS": "second",
	"AM": "half", "PM": "half", "A.M.": "half", "P.M.": "half", "MS": "millisecond", "US": "microsecond", "FF1": "microsecond", "FF2": "microsecond",
	"FF3": "microsecond", "FF4": "microsecond", "FF5": "microsecond", "FF6": "microsecond", "TZH": "zone hour", "TZM": "zone minute",
}

// NoOffset is what [ReadTime] returns for the offset of a time without a zone.
const NoOffset = math.MinInt64

// timeReader is how far a time was read.
type timeReader struct {
	all, text string // the text, and what of it is still to come
	skipped   int    // spaces and signs that were passed over, beyond those of the pattern
	fields    map[string]int
	west      bool // of Greenwich
}

// ReadTime reads a time by a pattern, and the offset of its zone, which is [NoOffset] if the text has none. Signs between the numbers may be others than in the
// pattern, and there may be more spaces.
func ReadTime(text, pattern string) (at, offset int64, err error) {
	r := &timeReader{all: text, text: text, fields: map[string]int{}}
	parts, err := parseTimeFormat(pattern)
	if err != nil {
		return 0, 0, err
	}
	for i, p := range parts {
		if r.text != "" && (p.key != "" || i == 0) {
			r.spaces()
		}
		switch {
		case r.text == "":
		case p.mark:
			if r.skipped--; isMark(rune(r.text[0])) {
				r.text = r.text[1:]
				r.skipped++
			}
		case p.key == "" && r.skipped > 0:
			r.skipped--
		case p.key == "":
			_, n := utf8.DecodeRuneInString(r.text)
			r.text = r.text[n:]
		default:
			ends := p.bare || p.th != "" || i+1 == len(parts) // no digit can follow that belongs to another number
			if !ends {
				next := parts[i+1]
				_, digits := new(Clock).number(next.key)
				ends = digits == 0 && next.key != "TZM" && strings.Trim(next.text, "0123456789") != ""
			}
			if err := r.field(p, ends); err != nil {
				return 0, 0, err
			}
			r.skipped = 0
			r.spaces()
		}
	}
	return r.time()
}

// isMark reports whether a letter is a space or a sign.
func isMark(r rune) bool {
	return r < 0x7f && (r < '0' || r > '9') && (r|0x20 < 'a' || r|0x20 > 'z')
}

func (r *timeReader) spaces() {
	before := len(r.text)
	r.text = strings.TrimLeft(r.text, " \t\n\r\v\f")
	r.skipped += before - len(r.text)
}

// field reads what a key stands for.
func (r *timeReader) field(p timePart, ends bool) error {
	name := timeFields[p.key]
	if name == "" {
		return sqlstate.New(sqlstate.FeatureNotSupported, "the pattern %q is not supported when parsing a time", p.text)
	}
	if name == "half" || p.key == "HH12" || p.key == "HH" {
		r.fields["twelve"] = 1
	}
	wrong := sqlstate.New(sqlstate.BadDatetime, "invalid value %q for %q", r.text, p.text)
	if names := namesFor(p.key); names != nil {
		i := slices.IndexFunc(names, func(n string) bool { return len(r.text) >= len(n) && strings.EqualFold(r.text[:len(n)], n) })
		if i < 0 {
			return wrong
		}
		r.text = r.text[len(names[i]):]
		switch name {
		case "month":
			return r.set(name, i+1, i+1)
		case "weekday":
			return r.set(name, i, i+1)
		}
		return r.set(name, i, i)
	}
	if name == "zone hour" {
		if strings.Contains("+- ", r.text[:1]) {
			r.west, r.text = r.text[0] == '-', r.text[1:]
		} else { // it may have been taken for a sign of the pattern
			r.west = r.skipped > 0 && r.all[len(r.all)-len(r.text)-1] == '-'
		}
	}
	n, length, err := r.number(p, ends)
	if err != nil {
		return wrong
	}
	if n > math.MaxInt32 {
		return sqlstate.New(sqlstate.DatetimeOverflow, "value for %q is out of range: %d", p.text, n)
	}
	switch {
	case name == "year" && p.key != "YYYY" && length < 4:
		return r.set(name, n, wholeYear(n))
	case name == "microsecond", name == "millisecond":
		return r.set(name, n, fraction(p.key, n, length))
	}
	return r.set(name, n, n)
}

// number reads a number. If ends says so it goes as far as there are digits, else it has as many as the key.
func (r *timeReader) number(p timePart, ends bool) (n, length int, err error) {
	_, digits := new(Clock).number(p.key)
	if digits == 0 { // of a zone
		digits = 2
	}
	text := r.text
	if !ends {
		text = text[:min(digits, len(text))]
	}
	length = len(text) - len(strings.TrimLeft(strings.TrimLeft(text, "+-"), "0123456789"))
	if !ends && length < digits {
		return 0, 0, strconv.ErrSyntax
	}
	n, err = strconv.Atoi(text[:length])
	r.text = r.text[length:]
	if p.th != "" && !strings.HasPrefix(p.key, "TZ") {
		r.text = r.text[min(2, len(r.text)):]
	}
	return n, length, err
}

// wholeYear is the year nearest to 2020 that ends with n.
func wholeYear(n int) int {
	switch {
	case n < 70, n >= 100 && n < 520:
		return n + 2000
	case n < 100:
		return n + 1900
	}
	return n + 1000
}

// fraction is a part of a second: 5 is 500 for MS, and 500000 for US. FF3 is US with three places.
func fraction(key string, n, length int) int {
	places := 6
	if key == "MS" {
		places = 3
	}
	for ; length < places; length++ {
		n *= 10
	}
	if digits, is := strings.CutPrefix(key, "FF"); is {
		return int(types.FitTime(types.Type{Kind: types.Timestamp, Mod: int32(digits[0]-'0') + 1}, int64(n)))
	}
	return n
}

// namesFor are what may stand for a key that is read as text.
func namesFor(key string) (names []string) {
	switch key {
	case "AM", "PM":
		return []string{"AM", "PM"}
	case "A.M.", "P.M.":
		return []string{"A.M.", "P.M."}
	case "MONTH", "MON":
		for m := time.January; m <= time.December; m++ {
			names = append(names, m.String())
		}
	case "DAY", "DY":
		for d := time.Sunday; d <= time.Saturday; d++ {
			names = append(names, d.String())
		}
	}
	if key == "MON" || key == "DY" {
		for i := range names {
			names[i] = names[i][:3]
		}
	}
	return names
}

// set keeps what was read, which means n.
func (r *timeReader) set(name string, read, n int) error {
	if old := r.fields[name]; old != 0 && old != read {
		return sqlstate.New(sqlstate.BadDatetime, "conflicting values for the %s in %q", name, r.all)
	}
	r.fields[name] = n
	return nil
}

// time puts the fields together. What is missing is that of the beginning.
func (r *timeReader) time() (at, offset int64, err error) {
	f := r.fields
	wrong := sqlstate.New(sqlstate.DatetimeOverflow, "date/time field value out of range: %q", r.all)
	first := func(n int) int {
		if n == 0 {
			return 1
		}
		return n
	}
	year, month, day, hour := f["year"], first(f["month"]), first(f["day"]), f["hour"]
	if f["twelve"] != 0 {
		if hour < 1 || hour > 12 {
			return 0, 0, sqlstate.New(sqlstate.BadDatetime, "hour \"%d\" is invalid for the 12-hour clock", hour)
		}
		hour = hour%12 + 12*f["half"]
	}
	if year < 1 || year > 9999 {
		return 0, 0, sqlstate.New(sqlstate.FeatureNotSupported, "a time in the year %d is not supported: %q", year, r.all)
	}
	if n := f["day of the year"]; n != 0 && (month == 1 || day == 1) {
		t := time.Date(year, 1, n, 0, 0, 0, 0, time.UTC)
		if t.Year() != year {
			return 0, 0, wrong
		}
		if month == 1 {
			month = int(t.Month())
		}
		if day == 1 {
			day = t.Day()
		}
	}
	micros := f["millisecond"]*1000 + f["microsecond"]
	t := time.Date(year, time.Month(month), day, hour, f["minute"], f["second"], micros*1000, time.UTC)
	if *ClockOf(t, "", 0) != (Clock{year, month, day, hour, f["minute"], f["second"], micros, t, "", 0, false}) {
		return 0, 0, wrong
	}
	if h, m := f["zone hour"], f["zone minute"]; h < 0 || h > 15 || m < 0 || m > 59 {
		return 0, 0, sqlstate.New("22009", "time zone displacement out of range: %q", r.all)
	}
	_, hasHour := f["zone hour"]
	if _, hasMinute := f["zone minute"]; !hasHour && !hasMinute {
		return types.Moment(t), NoOffset, nil
	}
	offset = int64(f["zone hour"]*60+f["zone minute"]) * 60e6
	if r.west {
		offset = -offset
	}
	return types.Moment(t), offset, nil
}
