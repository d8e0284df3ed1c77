package builtin

import (
	"database/sql/driver"
	"errors"
	"math"
	"slices"
	"strings"

	"graven/internal/sql/engine"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/types"
)

// Aggregates are those that the engine has not, or has with another meaning.
var Aggregates = withStatistics(withMoving(map[string]func() engine.Aggregate{
	"sum_int":      func() engine.Aggregate { return &sumInt{} },
	"sum_numeric":  func() engine.Aggregate { return &sumNumeric{} },
	"avg_numeric":  func() engine.Aggregate { return &sumNumeric{average: true} },
	"sum_real":     func() engine.Aggregate { return &sumFloat{single: true} },
	"join_strings": func() engine.Aggregate { return &stringAgg{} },
	"sum_float":    func() engine.Aggregate { return &sumFloat{} },
	"avg_float":    func() engine.Aggregate { return &sumFloat{average: true} },
	"sum_interval": func() engine.Aggregate { return &sumInterval{} },
	"avg_interval": func() engine.Aggregate { return &sumInterval{average: true} },
	"single":       func() engine.Aggregate { return &single{} },
	"collect":      func() engine.Aggregate { return &collect{} },
	"pack":         func() engine.Aggregate { return &pack{} },

	"json_agg":         gathering(false, false),
	"jsonb_agg":        gathering(false, true),
	"json_object_agg":  gathering(true, false),
	"jsonb_object_agg": gathering(true, true),
}))

// sumInt adds whole numbers up to a bigint.
type sumInt struct {
	n   int64
	sum int64
}

func (s *sumInt) Add(args []driver.Value) error {
	v, ok := args[0].(int64)
	if !ok {
		return nil
	}
	sum := s.sum + v
	if (sum > s.sum) != (v > 0) && v != 0 {
		return sqlstate.New(sqlstate.OutOfRange, "bigint out of range")
	}
	s.n, s.sum = s.n+1, sum
	return nil
}

func (s *sumInt) Remove(args []driver.Value) error {
	if v, ok := args[0].(int64); ok {
		s.n, s.sum = s.n-1, s.sum-v
	}
	return nil
}

func (s *sumInt) Value() (driver.Value, error) {
	if s.n == 0 {
		return nil, nil
	}
	return s.sum, nil
}

// sumNumeric adds exactly.
type sumNumeric struct {
	average bool
	n       int64
	sum     types.Decimal
	small   int64 // a part of the sum that is still a small whole number
	scales  []scaleCount
	special [3]int64 // how many values are -Infinity, NaN and Infinity; they are not in sum
}

// scaleCount says how many values of a sum have a scale. The sum has the greatest scale among the values still in it.
type scaleCount struct {
	scale int
	n     int64
}

func (s *sumNumeric) add(v driver.Value, sign int64) (err error) {
	switch x := v.(type) {
	case int64:
		if x > -1<<40 && x < 1<<40 && s.small > -1<<60 && s.small < 1<<60 {
			s.small += sign * x
			break
		}
		d := types.DecimalOf(x)
		if sign < 0 {
			d = d.Neg()
		}
		s.sum, err = s.sum.Add(d)
	case string:
		var d types.Decimal
		if d, err = types.ParseNumeric(x); err != nil {
			return err
		}
		return s.addDecimal(d, sign)
	default:
		return nil
	}
	s.n += sign
	return err
}

func (s *sumNumeric) addDecimal(d types.Decimal, sign int64) (err error) {
	s.n += sign
	if !d.IsFinite() {
		s.special[d.Sign()+1] += sign
		return nil
	}
	i := slices.IndexFunc(s.scales, func(c scaleCount) bool { return c.scale == d.Scale() })
	if i < 0 {
		i, s.scales = len(s.scales), append(s.scales, scaleCount{scale: d.Scale()})
	}
	s.scales[i].n += sign
	if sign < 0 {
		d = d.Neg()
	}
	s.sum, err = s.sum.Add(d)
	return err
}

// scaled returns sum with the scale of the values that are still in it.
func (s *sumNumeric) scaled() types.Decimal {
	scale := 0
	for _, c := range s.scales {
		if c.n > 0 {
			scale = max(scale, c.scale)
		}
	}
	return s.sum.Round(scale)
}

func (s *sumNumeric) Add(args []driver.Value) error    { return s.add(args[0], 1) }
func (s *sumNumeric) Remove(args []driver.Value) error { return s.add(args[0], -1) }

func (s *sumNumeric) Value() (driver.Value, error) {
	switch negative, nan, positive := s.special[0] > 0, s.special[1] > 0, s.special[2] > 0; {
	case s.n == 0:
		return nil, nil
	case nan, negative && positive:
		return "NaN", nil
	case negative:
		return "-Infinity", nil
	case positive:
		return "Infinity", nil
	}
	sum, err := s.scaled().Add(types.DecimalOf(s.small))
	if err == nil && s.average {
		sum, err = sum.Div(types.DecimalOf(s.n))
	}
	return sum.String(), err
}

// errRemove is returned by aggregates that a moving frame must use through their [Moving] variant.
var errRemove = errors.New("this aggregate cannot remove a row")

// sumFloat adds floating-point numbers in the order in which they come.
type sumFloat struct {
	average bool
	single  bool // each sum is rounded to a real
	n       int64
	sum     float64
	squares float64 // of the deviations from the mean; PostgreSQL's average fails if this overflows
}

func (s *sumFloat) Add(args []driver.Value) error {
	f, there := engineFloat(args[0])
	if !there {
		return nil
	}
	sum := s.sum + f
	switch s.n++; {
	case s.single && s.n > 1:
		sum = float64(float32(sum))
	case s.n == 1 && !s.average:
		sum = f // which may be -0
	case s.average && s.n > 1 && !math.IsInf(sum, 0):
		n := float64(s.n)
		d := f*n - sum
		if s.squares += d * d / (n * (n - 1)); math.IsInf(s.squares, 0) {
			sum = s.squares
		}
	}
	if math.IsInf(sum, 0) || math.IsNaN(sum) {
		if _, err := Finite(sum, s.sum, f); err != nil {
			return err
		}
	}
	s.sum = sum
	return nil
}

func (s *sumFloat) Remove([]driver.Value) error { return errRemove }

func (s *sumFloat) Value() (driver.Value, error) {
	switch {
	case s.n == 0:
		return nil, nil
	case math.IsNaN(s.sum):
		return EngineNaN, nil
	case s.average:
		return s.sum / float64(s.n), nil
	}
	return s.sum, nil
}

// single is the one value of a query that may have no more.
type single struct {
	n     int
	value driver.Value
}

func (s *single) Add(args []driver.Value) error {
	if s.n++; s.n > 1 {
		return sqlstate.New(sqlstate.CardinalityViolation, "more than one row returned by a subquery used as an expression")
	}
	s.value = args[0]
	if b, ok := s.value.([]byte); ok {
		s.value = append([]byte{}, b...)
	}
	return nil
}

func (s *single) Remove([]driver.Value) error  { return nil }
func (s *single) Value() (driver.Value, error) { return s.value, nil }

// collect makes one array of many. They come as text.
type collect struct {
	parts []string
	size  int
}

func (c *collect) Add(args []driver.Value) error {
	if text, ok := args[0].(string); ok {
		c.parts = append(c.parts, text[1:len(text)-1])
		c.size += len(text) + 16 // of each there is a header too
		return Short(c.size)
	}
	return nil
}

func (c *collect) Kept() int { return c.size }

func (c *collect) Remove([]driver.Value) error { return errRemove }

func (c *collect) Value() (driver.Value, error) {
	if c.parts == nil {
		return nil, nil
	}
	return "{" + strings.Join(c.parts, ",") + "}", nil
}

// stringAgg joins texts or byte strings. Each but the first comes after its delimiter.
type stringAgg struct {
	all          []byte
	some, binary bool
}

func (s *stringAgg) Add(args []driver.Value) error {
	if args[0] == nil {
		return nil
	}
	if s.some {
		s.append(args[1])
	}
	s.some = true
	s.append(args[0])
	return Short(len(s.all))
}

func (s *stringAgg) append(v driver.Value) {
	switch x := v.(type) {
	case string:
		s.all = append(s.all, x...)
	case []byte:
		s.all, s.binary = append(s.all, x...), true
	}
}

func (s *stringAgg) Kept() int { return len(s.all) }

func (s *stringAgg) Remove([]driver.Value) error { return errRemove }

func (s *stringAgg) Value() (driver.Value, error) {
	switch {
	case !s.some:
		return nil, nil
	case s.binary:
		return s.all, nil
	}
	return string(s.all), nil
}
