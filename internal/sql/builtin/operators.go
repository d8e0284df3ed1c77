package builtin

import (
	"math"
	"regexp"
	"regexp/syntax"
	"strings"
	"sync"

	"graven/internal/sql/sqlstate"
	"graven/internal/sql/types"
)

// Operators that compute, by name; see funcs.go for how they are written down.
var Operators = sync.OnceValue(func() map[string][]*Overload {
	m := Registry{}
	reckon := func(op string, whole func(a, b int64) (int64, bool), exact func(a, b types.Decimal) (types.Decimal, error), float func(a, b float64) float64) {
		for _, kinds := range []string{"smallint smallint smallint", "smallint integer integer", "integer smallint integer", "integer integer integer", "bigint bigint bigint"} {
			k := strings.Fields(kinds)
			t, _ := types.Named(k[2])
			m.Add(op, k[0]+" "+k[1], k[2], func(_ *Env, a []any) (any, error) {
				x, y := a[0].(int64), a[1].(int64)
				if y == 0 && (op == "/" || op == "%") {
					return nil, sqlstate.New(sqlstate.DivisionByZero, "division by zero")
				}
				z, ok := whole(x, y)
				if !ok {
					return nil, sqlstate.New(sqlstate.OutOfRange, "%s out of range", t)
				}
				return types.FitInt(t, z)
			})
		}
		m.Add(op, "numeric numeric", "numeric", func(_ *Env, a []any) (any, error) { return exact(a[0].(types.Decimal), a[1].(types.Decimal)) })
		if float == nil {
			return
		}
		for _, t := range []string{"real", "float8"} {
			typ := TypeNamed(t)
			m.Add(op, t+" "+t, t, func(_ *Env, a []any) (any, error) {
				x, y := a[0].(float64), a[1].(float64)
				if y == 0 && op == "/" && !math.IsNaN(x) {
					return nil, sqlstate.New(sqlstate.DivisionByZero, "division by zero")
				}
				z, err := Finite(float(x, y), x, y)
				if err != nil {
					return nil, err
				}
				if z == 0.0 && x != 0 && (op == "*" && y != 0 || op == "/" && !math.IsInf(y, 0)) {
					return nil, errUnderflow()
				}
				return types.FitFloat(typ, z.(float64))
			})
		}
	}
	reckon("+", func(a, b int64) (int64, bool) { c := a + b; return c, (c > a) == (b > 0) }, types.Decimal.Add, func(a, b float64) float64 { return a + b })
	reckon("-", func(a, b int64) (int64, bool) { c := a - b; return c, (c < a) == (b > 0) }, types.Decimal.Sub, func(a, b float64) float64 { return a - b })
	reckon("*", multiply, types.Decimal.Mul, func(a, b float64) float64 { return a * b })
	reckon("/", func(a, b int64) (int64, bool) {
		if a == math.MinInt64 && b == -1 {
			return 0, false
		}
		return a / b, true
	}, types.Decimal.Div, func(a, b float64) float64 { return a / b })
	reckon("%", func(a, b int64) (int64, bool) {
		if b == -1 {
			return 0, true
		}
		return a % b, true
	}, types.Decimal.Mod, nil)
	powerOperators(m)

	m.Add("+", "date integer", "date", func(_ *Env, a []any) (any, error) { return addDays(a[0].(int64), a[1].(int64)) })
	m.Add("+", "integer date", "date", func(_ *Env, a []any) (any, error) { return addDays(a[1].(int64), a[0].(int64)) })
	m.Add("-", "date integer", "date", func(_ *Env, a []any) (any, error) { return addDays(a[0].(int64), -a[1].(int64)) })
	m.Add("-", "date date", "integer", daysBetween)
	for _, t := range []string{"timestamptz", "timestamp"} {
		m.Add("-", t+" "+t, "interval", func(_ *Env, a []any) (any, error) { return timeBetween(a[0].(int64), a[1].(int64)) })
	}
	shiftOperators(m)
	clock := func(sign int64) Function {
		return func(_ *Env, a []any) (any, error) {
			if a[1].(types.Interval).InfinitySign() != 0 {
				return nil, sqlstate.New(sqlstate.DatetimeOverflow, "cannot shift a time by an infinite interval")
			}
			const day = 86400_000_000
			return ((a[0].(int64)+sign*(a[1].(types.Interval).Micros%day))%day + day) % day, nil
		}
	}
	m.Add("+", "time interval", "time", clock(1))
	m.Add("-", "time interval", "time", clock(-1))
	m.Add("-", "time time", "interval", func(_ *Env, a []any) (any, error) {
		return types.Interval{Micros: a[0].(int64) - a[1].(int64)}, nil
	})
	m.Add("+", "interval time", "time", swapped(clock(1)))
	dateAndTime := func(_ *Env, a []any) (any, error) {
		return types.TimestampOf(a[0].(int64), a[1].(int64))
	}
	m.Add("+", "date time", "timestamp", dateAndTime)
	m.Add("+", "time date", "timestamp", swapped(dateAndTime))
	m.Add("+", "interval interval", "interval", func(_ *Env, a []any) (any, error) { return a[0].(types.Interval).Plus(a[1].(types.Interval)) })
	m.Add("-", "interval interval", "interval", func(_ *Env, a []any) (any, error) { return a[0].(types.Interval).Minus(a[1].(types.Interval)) })
	intervalOperators(m)

	join := func(_ *Env, a []any) (any, error) {
		if err := Short(len(a[0].(string)) + len(a[1].(string))); err != nil {
			return nil, err
		}
		return a[0].(string) + a[1].(string), nil
	}
	m.Add("||", "text text", "text", join)
	m.Add("||", "bytea bytea", "bytea", func(_ *Env, a []any) (any, error) {
		if err := Short(len(a[0].([]byte)) + len(a[1].([]byte))); err != nil {
			return nil, err
		}
		return append(append([]byte{}, a[0].([]byte)...), a[1].([]byte)...), nil
	})
	m.Add("||", "text anytext", "text", join)
	m.Add("||", "anytext text", "text", join)
	m.Add("||", "jsonb jsonb", "jsonb", joinJSON)

	like := func(fold, not bool) Function {
		return func(e *Env, a []any) (any, error) {
			ok, err := matches(e, a[0].(string), a[1].(string), '\\', fold)
			return ok != not, err
		}
	}
	m.Add("^@", "text text", "boolean", func(_ *Env, a []any) (any, error) { return strings.HasPrefix(a[0].(string), a[1].(string)), nil })
	pattern := func(op string, do Function) {
		m.Add(op, "character text", "boolean", do) // which has its spaces here
		m.Add(op, "text text", "boolean", do)
	}
	pattern("like", like(false, false))
	pattern("ilike", like(true, false))
	pattern("~~", like(false, false))
	pattern("!~~", like(false, true))
	pattern("~~*", like(true, false))
	pattern("!~~*", like(true, true))
	for op, flags := range map[string]string{"~": "", "~*": "(?i)", "!~": "", "!~*": "(?i)"} {
		pattern(op, func(e *Env, a []any) (any, error) {
			found, err := hasMatch(e, flags, a[1].(string), a[0].(string))
			return found != strings.HasPrefix(op, "!"), err
		})
	}
	for op, bit := range map[string]func(a, b int64) int64{"&": func(a, b int64) int64 { return a & b }, "|": func(a, b int64) int64 { return a | b }, "#": func(a, b int64) int64 { return a ^ b }} {
		for _, t := range []string{"smallint", "integer", "bigint"} {
			m.Add(op, t+" "+t, t, func(_ *Env, a []any) (any, error) { return bit(a[0].(int64), a[1].(int64)), nil })
		}
	}
	for t, bits := range map[string]int64{"smallint": 16, "integer": 32, "bigint": 64} {
		count := func(v any) int64 { return v.(int64) & (max(bits, 32) - 1) }
		m.Add("<<", t+" integer", t, func(_ *Env, a []any) (any, error) { // bits that are shifted out are lost, as in PostgreSQL
			return a[0].(int64) << count(a[1]) << (64 - bits) >> (64 - bits), nil
		})
		m.Add(">>", t+" integer", t, func(_ *Env, a []any) (any, error) { return a[0].(int64) >> count(a[1]), nil })
	}
	networkOperators(m)
	jsonOperators(m)
	return m
})

func multiply(a, b int64) (int64, bool) {
	if a == 0 || b == 0 {
		return 0, true
	}
	c := a * b
	return c, c/b == a && !(a == -1 && b == math.MinInt64) && !(b == -1 && a == math.MinInt64)
}

// Finite refuses a float that left the range of its operands.
func Finite(z float64, from ...float64) (any, error) {
	for _, x := range from {
		if !IsFinite(x) {
			return z, nil
		}
	}
	if !IsFinite(z) {
		return nil, sqlstate.New(sqlstate.OutOfRange, "value out of range: overflow")
	}
	return z, nil
}

func errUnderflow() error { return sqlstate.New(sqlstate.OutOfRange, "value out of range: underflow") }

func power(_ *Env, a []any) (any, error) {
	x, y := a[0].(float64), a[1].(float64)
	if x == 0 && y < 0 {
		return nil, sqlstate.New(sqlstate.BadPower, "zero raised to a negative power is undefined")
	}
	if x < 0 && y != math.Trunc(y) && !math.IsNaN(y) {
		return nil, sqlstate.New(sqlstate.BadPower, "a negative number raised to a non-integer power yields a complex result")
	}
	z := math.Pow(x, y)
	if z == 0 && x != 0 && !math.IsInf(x, 0) && !math.IsInf(y, 0) {
		return nil, errUnderflow()
	}
	return Finite(z, x, y)
}

// matches reports whether text fits a pattern of LIKE.
func matches(e *Env, text, pattern string, escape rune, fold bool) (bool, error) {
	lower := func(r rune) rune {
		if fold {
			return e.Ctype.LowerRune(r)
		}
		return r
	}
	type part struct {
		r   rune
		any byte // % or _, 0: r itself
	}
	var parts []part
	runes := []rune(pattern)
	for i := 0; i < len(runes); i++ {
		switch r := runes[i]; {
		case r == escape && escape != 0:
			if i++; i == len(runes) {
				return false, sqlstate.New(sqlstate.BadEscape, "LIKE pattern must not end with escape character")
			}
			parts = append(parts, part{r: lower(runes[i])})
		case r == '%' || r == '_':
			parts = append(parts, part{any: byte(r)})
		default:
			parts = append(parts, part{r: lower(r)})
		}
	}
	// The last % seen can take more whenever what follows does not fit: no other choice must be made again.
	in := []rune(text)
	i, j, star, mark := 0, 0, -1, 0
	for steps := 0; i < len(in); steps++ {
		if steps > maxSteps {
			return false, tooSlow
		}
		switch {
		case j < len(parts) && parts[j].any == '%':
			star, mark = j, i
			j++
		case j < len(parts) && (parts[j].any == '_' || parts[j].any == 0 && parts[j].r == lower(in[i])):
			i, j = i+1, j+1
		case star >= 0:
			mark++
			i, j = mark, star+1
		default:
			return false, nil
		}
	}
	for j < len(parts) && parts[j].any == '%' {
		j++
	}
	return j == len(parts), nil
}

// maxSteps bounds the comparisons of a text with a pattern: nothing ends them before.
const maxSteps = 500_000_000

var tooSlow = sqlstate.New(sqlstate.LimitExceeded, "the pattern is too long for a text of this length")

// Compile reads a regular expression that is meant for a text.
func Compile(flags, pattern, text string) (*regexp.Regexp, error) {
	if len(pattern) > 32<<10 {
		return nil, sqlstate.New(sqlstate.BadRegexp, "invalid regular expression: it has more than 32 KiB")
	}
	pattern, prefers, err := translateRegexp(pattern, flags != "")
	if err != nil {
		return nil, err
	}
	re, err := regexp.Compile(pattern)
	if err != nil {
		return nil, sqlstate.New(sqlstate.BadRegexp, "invalid regular expression: %.300v", err)
	}
	if prefers == longestMatch {
		re.Longest()
	}
	// Each letter may take a step for each instruction. These are about as many as the pattern has letters, unless it counts.
	if len(text) > 64<<10 || 4*len(text)*len(pattern) > maxSteps || len(text) > 100 && strings.Contains(pattern, "{") {
		tree, _ := syntax.Parse(pattern, syntax.Perl) // both were made before
		program, _ := syntax.Compile(tree.Simplify())
		if len(text)*len(program.Inst) > maxSteps {
			return nil, tooSlow
		}
	}
	return re, nil
}
