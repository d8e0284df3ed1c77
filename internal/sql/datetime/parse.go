package datetime

import (
	"strings"
	"time"

	"graven/internal/sql/sqlstate"
	"graven/internal/sql/types"
)

// parts is a set of the things that a text has specified. Each may be specified once.
type parts uint16

const (
	hasYear parts = 1 << iota
	hasMonth
	hasDay
	hasHour
	hasMinute
	hasSecond
	hasZone
	hasDaylight
	hasEra
	hasMeridiem
	hasWeekday
	hasSpecial

	hasDate = hasYear | hasMonth | hasDay
	hasTime = hasHour | hasMinute | hasSecond
)

// julianEpoch is the Julian day of 2000-01-01.
const julianEpoch = 2451545

// reader interprets the fields of a date or time from left to right.
type reader struct {
	style    Style
	timeOnly bool // the type is time
	fields   []field
	seen     parts

	year, month, day int64
	dayOfYear        int64
	clock
	shortYear  bool   // the year has at most two digits
	exactYear  bool   // the year was computed, not written
	namedMonth bool   // the month was a word
	label      string // says what the next field is: t, j, y and so on
	era        string
	meridiem   string
	special    string // epoch, infinity or -infinity

	offset int64
	zone   *Zone         // nil: none was named
	abbrev *abbreviation // nil: none was named whose meaning depends on the date
}

func (s Style) parseTime(t types.Type, text string) (any, error) {
	fields, err := splitFields(text)
	r := reader{style: s, timeOnly: t.Kind == types.Time64, fields: fields}
	for i := 0; i < len(fields) && err == nil; i++ {
		err = r.field(i)
	}
	if err == nil {
		err = r.validate()
	}
	if err != nil {
		return nil, inputError(err, t, text)
	}
	switch {
	case r.timeOnly:
		return types.FitTime(t, r.total()), nil
	case r.special == "epoch":
		r = reader{year: 1970, month: 1, day: 1, seen: hasZone}
	case r.special != "" && len(fields) > 1:
		return nil, inputError(errSyntax, t, text)
	case r.special != "":
		return types.Parse(t, r.special)
	}
	if r.year < -4713 || r.year > 294277 && t.Kind != types.Date { // its microseconds could overflow into the valid range
		return nil, sqlstate.New(sqlstate.DatetimeOverflow, "%s out of range: %q", t.Plain(), text)
	}
	var v any
	switch local := types.MidnightOf(r.days()) + r.total(); t.Kind {
	case types.Date:
		v, err = types.FitDate(r.days())
	case types.TimestampTZ:
		v, err = types.FitTimestamp(types.FitTime(t, r.instant(local)))
	default:
		v, err = types.FitTimestamp(types.FitTime(t, local))
	}
	if err != nil {
		return nil, sqlstate.New(sqlstate.DatetimeOverflow, "%s out of range: %q", t.Plain(), text)
	}
	return v, nil
}

func isInfinity(word string) bool { return strings.TrimLeft(word, "+-") == "infinity" }

// days counts from 2000-01-01.
func (r *reader) days() int64 {
	const unixDays = 10957
	return time.Date(int(r.year), time.Month(r.month), int(r.day), 0, 0, 0, 0, time.UTC).Unix()/86400 - unixDays
}

func (r *reader) setDays(n int64) {
	y, m, d := time.Date(2000, 1, 1+int(n), 0, 0, 0, 0, time.UTC).Date()
	r.year, r.month, r.day, r.exactYear = int64(y), int64(m), int64(d), true
}

func (r *reader) setClock(micros int64) {
	r.clock = clock{micros / Hour, micros / Minute % 60, micros / Second % 60, micros % Second}
}

func (r *reader) instant(local int64) int64 {
	switch {
	case r.zone != nil:
		return r.zone.Instant(local)
	case r.abbrev != nil:
		return local - r.abbrev.near(local, true)
	case r.has(hasZone):
		return local - r.offset
	}
	return r.style.Zone.Instant(local)
}

func (r *reader) has(p parts) bool { return r.seen&p == p }

func (r *reader) add(p parts) error {
	if r.seen&p != 0 {
		return errSyntax
	}
	r.seen |= p
	return nil
}

func (r *reader) field(i int) (err error) {
	f := r.fields[i]
	// In a time, a date can only come first.
	leadingDate := i == 0 && len(r.fields) > 1 && (r.fields[len(r.fields)-1].shape == dateShape || f.shape == dateShape && r.fields[1].shape == timeShape)
	switch f.shape {
	case wordShape:
		return r.word(i)
	case signedShape:
		return r.zoneOffset(f.text)
	case timeShape:
		if r.label != "" && r.label != "t" {
			return errSyntax
		}
		r.label = ""
		if r.clock, err = readClock(f.text, false); err != nil {
			return err
		}
		if r.hour > 24 || r.total() > Day {
			return errField
		}
		return r.add(hasTime)
	case dateShape:
		if r.timeOnly && leadingDate || !r.timeOnly && r.label == "" && !r.has(hasMonth|hasDay) {
			return r.date(f.text)
		}
		return r.zoneField(f.text)
	}
	point := strings.IndexByte(f.text, '.')
	switch {
	case r.label != "":
		return r.labelled(f.text)
	case point >= 0 && (r.timeOnly && leadingDate || !r.timeOnly && r.seen&hasDate == 0):
		return r.date(f.text)
	case r.timeOnly && point >= 0 && point <= 2:
		return errSyntax
	case r.timeOnly:
		return r.runTogether(f.text, true)
	case point > 2, len(f.text) >= 6 && (r.seen&hasDate == 0 || r.seen&hasTime == 0):
		return r.runTogether(f.text, r.has(hasDate))
	}
	return r.number(f.text, r.namedMonth)
}

func (r *reader) zoneOffset(text string) (err error) {
	if r.offset, err = readOffset(text); err != nil {
		return err
	}
	return r.add(hasZone)
}

// zoneField reads a field that looks like a date where none can be: a zone's name, or a number and an offset as in 040506-08.
func (r *reader) zoneField(text string) error {
	if r.label == "" && !startsWithAny(text, digits) {
		z, ok := LoadZone(text)
		if !ok {
			return unknownZone(text)
		}
		r.zone = &z
		return r.add(hasZone)
	}
	at := strings.IndexByte(text, '-')
	if at < 0 || r.has(hasTime) {
		return errSyntax
	}
	if err := r.zoneOffset(text[at:]); err != nil {
		return err
	}
	if r.label != "" {
		return r.labelled(text[:at])
	}
	return r.runTogether(text[:at], r.has(hasDate))
}

// labelled reads the number after a word that says what it is, as in J2451187, T040506 or y2001m02d04.
func (r *reader) labelled(text string) error {
	label := r.label
	r.label = ""
	n, rest, err := leadingInt(text, 32)
	if err != nil {
		return err
	}
	f, err := fraction(rest)
	if err != nil {
		return err
	}
	if label == "m" && r.has(hasMonth|hasHour) {
		label = "mm"
	}
	set := func(to *int64, p parts) error {
		if *to = n; rest != "" && p != hasSecond {
			return errSyntax
		}
		return r.add(p)
	}
	switch label {
	case "t":
		return r.runTogether(text, true)
	case "j", "jd", "julian":
		if r.setDays(n - julianEpoch); rest == "" {
			return r.add(hasDate)
		}
		r.setClock(int64(f * float64(Day)))
		return r.add(hasDate | hasTime)
	case "y":
		return set(&r.year, hasYear)
	case "m":
		return set(&r.month, hasMonth)
	case "d":
		return set(&r.day, hasDay)
	case "h":
		return set(&r.hour, hasHour)
	case "mm":
		return set(&r.minute, hasMinute)
	case "s":
		r.micros, _ = fractionMicros(rest)
		return set(&r.second, hasSecond)
	}
	return errSyntax
}

// date reads a field with separators, which must complete the date.
func (r *reader) date(text string) error {
	var numbers []string
	namedMonth := false
	for text != "" {
		if text = strings.TrimLeft(text, "+-/_.:"); text == "" {
			return errSyntax
		}
		set := letters
		if startsWithAny(text, digits) {
			set = digits
		}
		rest := strings.TrimLeft(text, set)
		piece := text[:len(text)-len(rest)]
		if text = rest[min(1, len(rest)):]; set == digits {
			numbers = append(numbers, piece)
			continue
		}
		if r.month, namedMonth = monthWords[piece], true; r.month == 0 || r.add(hasMonth) != nil {
			return errSyntax
		}
	}
	for _, n := range numbers {
		if err := r.number(n, namedMonth); err != nil {
			return err
		}
	}
	if r.seen&^hasZone != hasDate {
		return errSyntax
	}
	return nil
}

// number reads a number whose meaning follows from the parts of the date that are known, and from the order in DateStyle.
func (r *reader) number(text string, namedMonth bool) error {
	n, rest, err := leadingInt(text, 32)
	if err != nil {
		return err
	}
	if rest == text {
		return errSyntax
	}
	if rest != "" {
		if r.micros, err = fractionMicros(rest); err != nil {
			return err
		}
	}
	long := len(text) >= 3
	next := hasDay
	switch known := r.seen & hasDate; {
	case known == hasDate:
		return r.runTogether(text, true)
	case known == hasYear && len(text) == 3 && n >= 1 && n <= 366:
		r.dayOfYear = n
		return r.add(hasMonth | hasDay)
	case known == hasMonth|hasDay, (known == 0 || known == hasMonth && namedMonth) && (long || r.style.Order == YMD):
		next = hasYear
	case known == 0 && r.style.Order == MDY, known == hasYear, known == hasDay:
		next = hasMonth
	case known == hasYear|hasMonth && namedMonth && long && r.shortYear: // 08-Jan-1999 under YMD
		r.year, n, r.shortYear = n, r.year, false
	case known == hasYear|hasDay:
		return errSyntax
	}
	switch next {
	case hasYear:
		r.year, r.shortYear = n, !long
	case hasMonth:
		r.month = n
	default:
		r.day = n
	}
	return r.add(next)
}

// runTogether reads a date or time without separators: 20210704, 1030 or 103000.5.
func (r *reader) runTogether(text string, isTime bool) (err error) {
	number := func(s string) int64 {
		n, _, bad := leadingInt(s, 32)
		if bad != nil {
			err = bad
		}
		return n
	}
	if point := strings.IndexByte(text, '.'); point >= 0 {
		if r.micros, err = fractionMicros(text[point:]); err != nil {
			return err
		}
		text, isTime = text[:point], true
	}
	n, found := len(text), hasTime
	switch {
	case !isTime && n >= 6:
		r.year, r.month, r.day, r.shortYear, found = number(text[:n-4]), number(text[n-4:n-2]), number(text[n-2:]), n == 6, hasDate
	case n == 4 || n == 6:
		r.hour, r.minute, r.second = number(text[:2]), number(text[2:4]), number(text[4:])
	default:
		return errSyntax
	}
	if err != nil {
		return err
	}
	return r.add(found)
}

func (r *reader) word(i int) error {
	word := r.fields[i].text
	if a, ok := abbreviations()[word]; ok {
		if r.offset += a.offset; a.zone != "" {
			r.abbrev = &a
		}
		if a.daylight {
			return r.add(hasZone | hasDaylight)
		}
		return r.add(hasZone)
	}
	switch word {
	case "at", "on":
		return nil
	case "am", "pm":
		r.meridiem = word
		return r.add(hasMeridiem)
	case "ad", "bc":
		r.era = word
		return r.add(hasEra)
	case "dst":
		r.offset += Hour
		return r.add(hasDaylight)
	case "t":
		if !r.timeOnly && !r.has(hasDate) || i+1 == len(r.fields) || r.fields[i+1].shape == wordShape || r.fields[i+1].shape == signedShape {
			return errSyntax
		}
		r.label = word
		return nil
	case "allballs":
		return r.add(hasTime | hasZone)
	case "now", "today", "tomorrow", "yesterday":
		return r.present(word)
	}
	special := word == "epoch" || isInfinity(word)
	switch month := monthWords[word]; {
	case labelWords[word] > 0:
		r.label = word
		return nil
	case r.timeOnly && (special || isKeyword(word)):
		return errSyntax
	case special:
		r.special = word
		return r.add(hasSpecial)
	case weekdayWords[word] > 0:
		return r.add(hasWeekday)
	case month > 0:
		found := hasMonth
		if r.has(hasMonth) && !r.namedMonth && !r.has(hasDay) && r.month >= 1 && r.month <= 31 { // the 4 in "4 July" was the day
			r.day, found = r.month, hasDay
		}
		r.month, r.namedMonth = month, true
		return r.add(found)
	}
	z, ok := LoadZone(word)
	if !ok {
		return errSyntax
	}
	r.zone = &z
	return r.add(hasZone)
}

// present reads now, today, tomorrow or yesterday.
func (r *reader) present(word string) error {
	if r.timeOnly && word != "now" {
		return errSyntax
	}
	if r.style.Now.IsZero() {
		return sqlstate.New(sqlstate.FeatureNotSupported, "the time %q is not supported here; use now() or current_date", word)
	}
	now := types.Moment(r.style.Now)
	local := r.style.Zone.Local(now)
	r.setDays(types.DateOf(local) + map[string]int64{"tomorrow": 1, "yesterday": -1}[word])
	if word != "now" {
		return r.add(hasDate)
	}
	r.setClock(local - types.MidnightOf(types.DateOf(local)))
	r.offset = local - now
	return r.add(hasDate | hasTime | hasZone)
}

// validate completes the year and the hour, and checks that the fields make a date or a time.
func (r *reader) validate() error {
	switch {
	case !r.has(hasYear) || r.exactYear:
	case r.year == 0 && (r.era == "bc" || !r.shortYear):
		return errField
	case r.era == "bc":
		r.year = 1 - r.year
	case r.shortYear && r.year < 70:
		r.year += 2000
	case r.shortYear && r.year < 100:
		r.year += 1900
	}
	if r.dayOfYear > 0 {
		r.month, r.day = 1, r.dayOfYear
		r.setDays(r.days())
	}
	if r.has(hasMonth) && (r.month < 1 || r.month > 12) || r.has(hasDay) && (r.day < 1 || r.day > 31) || r.meridiem != "" && r.hour > 12 {
		return errField
	}
	if r.has(hasDate) && time.Date(int(r.year), time.Month(r.month), int(r.day), 0, 0, 0, 0, time.UTC).Day() != int(r.day) {
		return errField
	}
	if r.meridiem != "" {
		r.hour = r.hour%12 + map[string]int64{"pm": 12}[r.meridiem]
	}
	switch {
	case r.special != "":
	case r.timeOnly && (r.hour > 24 || r.minute > 59 || r.second > 60 || r.total() > Day):
		return errField
	case r.timeOnly && (!r.has(hasTime) || r.seen&hasDate != 0 && !r.has(hasDate) || r.zone != nil && !r.zone.IsFixed() && !r.has(hasDate)):
		return errSyntax
	case !r.timeOnly && !r.has(hasDate), r.has(hasDaylight) && (!r.has(hasZone) || r.zone != nil || r.abbrev != nil):
		return errSyntax
	}
	return nil
}
