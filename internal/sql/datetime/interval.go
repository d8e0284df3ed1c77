package datetime

import (
	"errors"
	"math"
	"math/big"
	"slices"
	"strconv"
	"strings"

	"graven/internal/sql/sqlstate"
	"graven/internal/sql/types"
)

// unitNames maps the spellings of units to their full names. Only the first ten letters of a word count.
var unitNames = func() map[string]string {
	table := map[string]string{}
	for _, group := range []string{
		"microseconds us usec usecs usecond useconds", "milliseconds ms msec msecs msecond mseconds", "second s sec secs seconds",
		"minute m min mins minutes", "hour h hr hrs hours", "day d days", "week w weeks", "month mon mons months", "quarter qtr",
		"year y yr yrs years", "decade dec decs decades", "century c cent centuries", "millennium mil mils millennia", "timezone", "timezone_hour", "timezone_minute",
	} {
		words := strings.Fields(group)
		for _, w := range words {
			table[w[:min(len(w), 10)]] = words[0]
		}
	}
	return table
}()

// Unit returns the full name of a unit of time, such as "minute" for "mins", or false if the word is not a unit.
func Unit(word string) (string, bool) {
	name, ok := unitNames[lowerASCII(word[:min(len(word), 10)])]
	return name, ok
}

var unitLengths = map[string]types.Interval{
	"microseconds": {Micros: 1}, "milliseconds": {Micros: 1000}, "second": {Micros: Second}, "minute": {Micros: Minute}, "hour": {Micros: Hour},
	"day": {Days: 1}, "week": {Days: 7}, "month": {Months: 1}, "year": {Months: 12}, "decade": {Months: 120}, "century": {Months: 1200}, "millennium": {Months: 12000},
}

// sum collects the fields of an interval. Years and months each have 32 bits until the end.
type sum struct {
	years, months, days, micros int64
	overflow                    bool
}

func (s *sum) addTo(total *int64, n, scale int64, bits int) {
	product := new(big.Int).Mul(big.NewInt(n), big.NewInt(scale))
	next := new(big.Int).Add(product, big.NewInt(*total))
	for _, x := range []*big.Int{product, next} {
		s.overflow = s.overflow || !x.IsInt64() || bits == 32 && x.Int64() != int64(int32(x.Int64()))
	}
	*total = next.Int64()
}

// add adds a number of units. The fraction of a year becomes whole months, and other fractions pass down to days and microseconds.
func (s *sum) add(unit string, whole int64, frac float64) {
	length := unitLengths[unit]
	switch {
	case length.Months >= 12:
		s.addTo(&s.years, whole, length.Months/12, 32)
		s.addTo(&s.months, int64(math.RoundToEven(frac*float64(length.Months/12)*12)), 1, 32)
		return
	case length.Micros == 0:
		s.addTo(&s.months, whole, length.Months, 32)
		s.addTo(&s.days, whole, length.Days, 32)
		days, rest := math.Modf(frac * float64(length.Months*30+length.Days))
		s.addTo(&s.days, int64(days), 1, 32)
		whole, frac, length.Micros = 0, rest, Day
	}
	s.addTo(&s.micros, whole, length.Micros, 64)
	micros, rest := math.Modf(frac * float64(length.Micros))
	if math.Abs(rest) > 0.5 {
		micros += math.Copysign(1, rest)
	}
	s.addTo(&s.micros, int64(micros), 1, 64)
}

func (s Style) parseInterval(t types.Type, text string) (any, error) {
	var total sum
	fields, err := splitFields(text)
	if len(fields) == 1 && isInfinity(fields[0].text) {
		return types.Parse(t, fields[0].text)
	}
	if err == nil {
		total, err = s.readInterval(fields, t.IntervalFields())
	}
	if errors.Is(err, errSyntax) {
		total, err = readISOInterval(text)
	}
	if err == nil && total.overflow {
		err = errField
	}
	if err != nil {
		return nil, inputError(err, t, text)
	}
	months := total.years*12 + total.months
	if months != int64(int32(months)) {
		return nil, sqlstate.New(sqlstate.DatetimeOverflow, "interval out of range")
	}
	return types.FitInterval(t, types.Interval{Months: months, Days: total.days, Micros: total.micros})
}

// readInterval goes from right to left, because a unit follows its number. qualifier is the type's, such as "day to hour".
func (s Style) readInterval(fields []field, qualifier string) (total sum, err error) {
	unit := "second"
	if qualifier != "" {
		unit = qualifier[strings.LastIndexByte(qualifier, ' ')+1:]
	}
	// In the standard, a leading sign applies to all fields.
	allNegative := s.Intervals == IntervalSQL && len(fields) > 0 && fields[0].text[0] == '-' &&
		!slices.ContainsFunc(fields[1:], func(f field) bool { return startsWithAny(f.text, "+-") })
	var seen []string
	ago := false
	for _, f := range slices.Backward(fields) {
		var used []string
		var c clock
		isClock := f.shape == timeShape
		if isClock || f.shape == signedShape {
			c, err = readClock(strings.TrimLeft(f.text, "+-"), qualifier == "minute to second")
			if isClock && err != nil {
				return total, err
			}
			isClock = err == nil
		}
		switch {
		case f.text == "ago":
			ago, unit = true, ""
		case f.shape == wordShape:
			var ok bool
			if unit, ok = Unit(f.text); !ok {
				return total, errSyntax
			}
		case isClock:
			total.micros = c.minute*Minute + c.second*Second + c.micros
			if total.addTo(&total.micros, c.hour, Hour, 64); f.text[0] == '-' || allNegative {
				total.micros = -total.micros
			}
			unit, used = "day", []string{"hour", "minute", "second", "milliseconds", "microseconds"}
		default:
			whole, frac, isMonths, err := intervalNumber(f.text)
			if isMonths {
				unit = "month"
			}
			if err != nil {
				return total, err
			}
			if unitLengths[unit] == (types.Interval{}) {
				return total, errSyntax
			}
			if allNegative {
				whole, frac = min(whole, -whole), -math.Abs(frac)
			}
			total.add(unit, whole, frac)
			if used = []string{unit}; unit == "second" && frac != 0 {
				used = append(used, "milliseconds", "microseconds")
			} else if unit == "hour" {
				unit = "day"
			}
		}
		if total.overflow {
			return total, errField
		}
		if slices.ContainsFunc(used, func(u string) bool { return slices.Contains(seen, u) }) {
			return total, errSyntax
		}
		seen = append(seen, used...)
	}
	if seen == nil {
		return total, errSyntax
	}
	if ago {
		was := total
		total = sum{}
		total.addTo(&total.years, was.years, -1, 32)
		total.addTo(&total.months, was.months, -1, 32)
		total.addTo(&total.days, was.days, -1, 32)
		total.addTo(&total.micros, was.micros, -1, 64)
	}
	return total, nil
}

// intervalNumber reads 3, -1.5, or years and months as in 1-2.
func intervalNumber(text string) (whole int64, frac float64, isMonths bool, err error) {
	whole, rest, err := leadingInt(text, 64)
	if err != nil {
		return 0, 0, false, err
	}
	sign := int64(1)
	if text[0] == '-' {
		sign = -1
	}
	if !startsWithAny(rest, "-") {
		frac, err = fraction(rest)
		return whole, float64(sign) * frac, false, err
	}
	months, rest, err := leadingInt(rest[1:], 32)
	switch {
	case err != nil || months < 0 || months > 11 || whole != int64(int32(whole)):
		err = errField
	case rest != "":
		err = errSyntax
	}
	return whole*12 + sign*months, 0, true, err
}

// readISOInterval reads the formats of ISO 8601: P1Y2M3DT4H5M6S, P0001-02-03T04:05:06 and P00010203T040506.
func readISOInterval(text string) (total sum, err error) {
	if len(text) < 2 || text[0] != 'P' {
		return total, errSyntax
	}
	for i, part := range strings.Split(text[1:], "T") {
		units, separator, width := []string{"year", "month", "day"}, "-", 8
		designators := map[byte]string{'Y': "year", 'M': "month", 'W': "week", 'D': "day"}
		if i > 0 {
			units, separator, width = []string{"hour", "minute", "second"}, ":", 6
			designators = map[byte]string{'H': "hour", 'M': "minute", 'S': "second"}
		}
		designated, position := false, 0
		for part != "" {
			unsigned := strings.TrimPrefix(part, "-")
			whole, frac, rest, err := isoNumber(part)
			switch {
			case err != nil:
				return total, err
			case position == 0 && rest != "" && designators[rest[0]] != "":
				total.add(designators[rest[0]], whole, frac)
				designated = true
			case designated || rest != "" && (rest[:1] != separator || position == 2 || len(rest) == 1):
				return total, errSyntax
			case position == 0 && rest == "" && len(unsigned)-len(strings.TrimLeft(unsigned, digits)) == width:
				total.add(units[0], whole/10000, 0)
				total.add(units[1], whole/100%100, 0)
				total.add(units[2], whole%100, 0)
				total.add([]string{"day", "microseconds"}[min(i, 1)], 0, frac)
			default:
				total.add(units[position], whole, frac)
				position++
			}
			part = rest[min(1, len(rest)):]
		}
	}
	return total, nil
}

func isoNumber(text string) (whole int64, frac float64, rest string, err error) {
	rest = strings.TrimLeft(strings.TrimPrefix(text, "-"), digits+".")
	if startsWithAny(rest, "eE") {
		if _, after, _ := leadingInt(rest[1:], 64); after != rest[1:] {
			rest = after
		}
	}
	f, err := strconv.ParseFloat(text[:len(text)-len(rest)], 64)
	if err != nil {
		return 0, 0, "", errSyntax
	}
	if math.Abs(f) > 1e15 {
		return 0, 0, "", errField
	}
	integer, frac := math.Modf(f)
	return int64(integer), frac, rest, nil
}
