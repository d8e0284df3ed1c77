package types

import (
	"cmp"
	"math"
	"math/big"
	"strconv"

	"graven/internal/sql/sqlstate"
)

// The modifier of an interval is PostgreSQL's: the mask of its fields in the high 16 bits, and its precision in the low ones.
const (
	allFields    = 0x7fff
	anyPrecision = 0xffff
)

// intervalFields are the qualifiers that may follow INTERVAL, each with its mask and the length of its last field.
var intervalFields = []struct {
	name string
	mask int32
	unit Interval
}{
	{"", allFields, Interval{Micros: 1}},
	{"year", 1 << 2, Interval{Months: 12}},
	{"month", 1 << 1, Interval{Months: 1}},
	{"year to month", 1<<2 | 1<<1, Interval{Months: 1}},
	{"day", 1 << 3, Interval{Days: 1}},
	{"hour", 1 << 10, Interval{Micros: 3600 * second}},
	{"day to hour", 1<<3 | 1<<10, Interval{Micros: 3600 * second}},
	{"minute", 1 << 11, Interval{Micros: 60 * second}},
	{"hour to minute", 1<<10 | 1<<11, Interval{Micros: 60 * second}},
	{"day to minute", 1<<3 | 1<<10 | 1<<11, Interval{Micros: 60 * second}},
	{"second", 1 << 12, Interval{Micros: 1}},
	{"minute to second", 1<<11 | 1<<12, Interval{Micros: 1}},
	{"hour to second", 1<<10 | 1<<11 | 1<<12, Interval{Micros: 1}},
	{"day to second", 1<<3 | 1<<10 | 1<<11 | 1<<12, Interval{Micros: 1}},
}

// IntervalOf returns the interval type with a qualifier such as "day to second", which may be empty, and with a
// number of digits after the seconds, which is negative if none is given. It returns false for an unknown qualifier.
func IntervalOf(fields string, precision int) (Type, bool) {
	if fields == "" && precision < 0 {
		return Of(IntervalKind), true
	}
	for _, f := range intervalFields {
		if f.name == fields {
			return Type{Kind: IntervalKind, Mod: f.mask<<16 | int32(precision&anyPrecision) + 1}, true
		}
	}
	return Type{}, false
}

// intervalModifier takes the modifier of an interval apart. precision is negative if none is given.
func (t Type) intervalModifier() (fields string, unit Interval, precision int) {
	for _, f := range intervalFields {
		if t.Mod != 0 && f.mask == (t.Mod-1)>>16 {
			return f.name, f.unit, int(int16(t.Mod - 1))
		}
	}
	return "", Interval{Micros: 1}, -1
}

// IntervalFields returns the qualifier of an interval type, such as "day to second". It is empty if there is none.
func (t Type) IntervalFields() string {
	fields, _, _ := t.intervalModifier()
	return fields
}

func (t Type) intervalSuffix() (text string) {
	fields, _, precision := t.intervalModifier()
	if fields != "" {
		text = " " + fields
	}
	if precision >= 0 {
		text += "(" + strconv.Itoa(precision) + ")"
	}
	return text
}

func errInterval() error { return sqlstate.New(sqlstate.DatetimeOverflow, "interval out of range") }

// FitInterval drops the fields that an interval's type does not have, and rounds its seconds. It refuses more
// months or days than 32 bits hold.
func FitInterval(t Type, i Interval) (any, error) {
	if i.InfinitySign() != 0 {
		return i, nil
	}
	if i.Months != int64(int32(i.Months)) || i.Days != int64(int32(i.Days)) {
		return nil, errInterval()
	}
	switch _, unit, precision := t.intervalModifier(); {
	case unit.Months > 0:
		return Interval{Months: i.Months - i.Months%unit.Months}, nil
	case unit.Days > 0:
		i.Micros = 0
	case precision >= 0 && precision < 6:
		if i.Micros > math.MaxInt64-second || i.Micros < math.MinInt64+second {
			return nil, errInterval()
		}
		i.Micros = FitTime(Type{Kind: Time64, Mod: int32(precision) + 1}, i.Micros)
	default:
		i.Micros -= i.Micros % unit.Micros
	}
	return i, nil
}

// Plus returns i + o, or an error if a field overflows.
func (i Interval) Plus(o Interval) (any, error) {
	switch a, b := i.InfinitySign(), o.InfinitySign(); {
	case a*b < 0:
		return nil, errInterval()
	case a != 0 || b != 0:
		return InfiniteInterval(cmp.Or(a, b)), nil
	}
	sum := i.Add(o)
	if (sum.Micros > i.Micros) != (o.Micros > 0) {
		return nil, errInterval()
	}
	return FitInterval(Of(IntervalKind), sum)
}

// Minus returns i - o, or an error if a field overflows.
func (i Interval) Minus(o Interval) (any, error) {
	if i.InfinitySign() != 0 || o.InfinitySign() != 0 {
		return i.Plus(o.Neg())
	}
	rest := i.Add(o.Neg())
	if (rest.Micros < i.Micros) != (o.Micros > 0) {
		return nil, errInterval()
	}
	return FitInterval(Of(IntervalKind), rest)
}

// span is what intervals compare by. A month counts as 30 days, and a day as 24 hours.
func (i Interval) span() (days, micros int64) {
	if sign := i.InfinitySign(); sign != 0 {
		return InfiniteTime(sign), 0
	}
	days, micros = i.Micros/day, i.Micros%day
	if micros < 0 {
		days, micros = days-1, micros+day
	}
	return i.Months*30 + i.Days + days, micros
}

func compareIntervals(a, b Interval) int {
	aDays, aMicros := a.span()
	bDays, bMicros := b.span()
	return cmp.Or(cmp.Compare(aDays, bDays), cmp.Compare(aMicros, bMicros))
}

// appendIntervalKey writes the length in seconds as a numeric, so that '1 day' and '24 hours' have one key.
func appendIntervalKey(key []byte, i Interval) []byte {
	if sign := i.InfinitySign(); sign != 0 {
		return appendDecimal(key, specialDecimal(sign))
	}
	days, micros := i.span()
	total := new(big.Int).Mul(big.NewInt(days), big.NewInt(day))
	return appendDecimal(key, Decimal{total.Add(total, big.NewInt(micros)), 6})
}
