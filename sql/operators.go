package sql

import (
	"math"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"

	"graven/sql/internal/pgfmt"
	"graven/sql/sqlstate"
	"graven/sql/types"
)

// binary checks an operator between two expressions.
func (b *binder) binary(op string, l, r *node, at int) (*node, error) {
	switch op {
	case "and", "or":
		l, err := b.boolean(l, strings.ToUpper(op))
		if err != nil {
			return nil, err
		}
		r, err := b.boolean(r, strings.ToUpper(op))
		if err != nil {
			return nil, err
		}
		return native(types.Of(types.Bool), "("+b.emit(l)+" "+strings.ToUpper(op)+" "+b.emit(r)+")", l, r), nil
	case "=", "<>", "<", "<=", ">", ">=", "is distinct from", "is not distinct from":
		return b.compare(op, l, r, at)
	}
	return b.operate(op, l, r, at)
}

// boolean wants a condition.
func (b *binder) boolean(n *node, what string) (*node, error) {
	if n.typ.Kind != types.Bool && n.typ.Kind != types.Unknown || n.typ.Array {
		return nil, b.wrong(n.at, sqlstate.DatatypeMismatch, "argument of %s must be type boolean, not type %s", what, n.typ.Plain())
	}
	return b.cast(n, types.Of(types.Bool), implicitly)
}

// engineOps are what the engine calls comparisons.
var engineOps = map[string]string{"=": "=", "<>": "<>", "<": "<", "<=": "<=", ">": ">", ">=": ">=", "is distinct from": "IS NOT", "is not distinct from": "IS"}

// compare checks a comparison. Values that the engine can order it compares itself: so it can use an index.
func (b *binder) compare(op string, l, r *node, at int) (*node, error) {
	l, r, err := b.match(op, l, r, at)
	if err != nil {
		return nil, err
	}
	t := l.typ
	if pgfmt.Comparable(t) == nil {
		return native(types.Of(types.Bool), "("+b.ordered(l)+" "+engineOps[op]+" "+b.emit(r)+")", l, r), nil
	}
	if t.Kind == types.JSON || t.Kind == types.Record {
		return nil, b.noOperator(op, l, r, at)
	}
	if t.Kind == types.JSONB && strings.ContainsAny(op[:1], "<>") && op != "<>" {
		return nil, b.wrong(at, sqlstate.FeatureNotSupported, "ordering jsonb values is not supported")
	}
	n := apply(op, types.Of(types.Bool), func(_ *env, args []any) (any, error) {
		if args[0] == nil || args[1] == nil {
			switch op {
			case "is distinct from":
				return args[0] != args[1], nil
			case "is not distinct from":
				return args[0] == args[1], nil
			}
			return nil, nil
		}
		return holds(op, cmp(t, args[0], args[1])), nil
	}, l, r)
	n.lenient = true
	return n, nil
}

func cmp(t types.Type, a, b any) int {
	if t.Kind == types.JSONB && !t.Array {
		if sameJSON(types.ReadJSON(a.(string)), types.ReadJSON(b.(string))) {
			return 0
		}
		return 1
	}
	return types.Cmp(t, a, b)
}

func holds(op string, c int) bool {
	switch op {
	case "=", "is not distinct from":
		return c == 0
	case "<>", "is distinct from":
		return c != 0
	case "<":
		return c < 0
	case "<=":
		return c <= 0
	case ">":
		return c > 0
	}
	return c >= 0
}

// match gives two expressions one type in which they compare.
func (b *binder) match(op string, l, r *node, at int) (*node, *node, error) {
	lt, rt := l.typ, r.typ
	t := lt
	switch {
	case lt.Kind == types.Unknown && rt.Kind == types.Unknown:
		t = types.Of(types.Text)
	case lt.Kind == types.Unknown:
		t = rt
	case rt.Kind == types.Unknown, lt.Plain() == rt.Plain():
	case lt.Kind == types.Varchar && rt.Kind == types.Padded:
		t = rt
	case lt.Kind == types.Padded && rt.Kind == types.Varchar:
	case lt.Kind == types.Text && rt.Kind == types.Padded, lt.Kind == types.Padded && rt.Kind == types.Text:
		t = types.Of(types.Text)
	case lt.IsNumber() && rt.IsNumber() && (lt.Kind == types.Float4 || rt.Kind == types.Float4):
		t = types.Of(types.Float8) // so a real is not 0.1
	case converts(lt, rt, implicitly) && (rank(lt.Kind) < rank(rt.Kind) || !converts(rt, lt, implicitly)):
		t = rt
	case converts(rt, lt, implicitly):
	default:
		return nil, nil, b.noOperator(op, l, r, at)
	}
	if t.IsText() && t.Kind != types.Padded {
		t = types.Of(types.Text)
	}
	l, err := b.cast(l, t.Plain(), implicitly)
	if err != nil {
		return nil, nil, err
	}
	r, err = b.cast(r, t.Plain(), implicitly)
	return l, r, err
}

func (b *binder) noOperator(op string, l, r *node, at int) error {
	err := b.wrong(at, sqlstate.UndefinedFunction, "operator does not exist: %s %s %s", l.typ.Plain(), op, r.typ.Plain())
	err.Hint = "No operator matches the given name and argument types. You might need to add explicit type casts."
	return err
}

// operate checks an operator that computes something.
func (b *binder) operate(op string, l, r *node, at int) (*node, error) {
	if l.typ.Kind == types.Unknown && r.typ.Kind == types.Unknown && strings.Contains("+-*/%^", op) {
		return nil, b.wrong(at, sqlstate.AmbiguousFunction, "operator is not unique: unknown %s unknown", op)
	}
	if l.typ.Kind == types.Unknown && r.typ.Kind != types.Unknown && operators[op] != nil && r.typ.IsNumber() && strings.Contains("+-*/%^", op) {
		if l2, err := b.cast(l, r.typ, implicitly); err == nil {
			l = l2
		}
	} else if r.typ.Kind == types.Unknown && l.typ.IsNumber() && strings.Contains("+-*/%^", op) {
		r2, err := b.cast(r, l.typ, implicitly)
		if err != nil {
			return nil, err
		}
		r = r2
	}
	if short := types.Of(types.Float4); l.typ.IsNumber() && r.typ.IsNumber() && (l.typ == short) != (r.typ == short) { // both become the longer one
		for _, n := range []**node{&l, &r} {
			var err error
			if *n, err = b.cast(*n, types.Of(types.Float8), implicitly); err != nil {
				return nil, err
			}
		}
	}
	if op == "||" && l.typ.Array != r.typ.Array && l.typ.Kind != types.Unknown && r.typ.Kind != types.Unknown {
		return b.appendElement(l, r, at)
	}
	literal := l.typ.Array && r.typ.Kind == types.Unknown || r.typ.Array && l.typ.Kind == types.Unknown // it is an array too
	if l.typ.Array && r.typ.Array || literal && strings.Contains(" || @> <@ && ", " "+op+" ") {
		return b.arrays(op, l, r, at)
	}
	f := alike(operators[op], l.typ, r.typ)
	if f == nil {
		f = pick(operators[op], []*node{l, r})
	}
	if f == nil {
		return nil, b.noOperator(op, l, r, at)
	}
	n, err := b.applied(op, f, []*node{l, r})
	if err == nil {
		n.at = at
	}
	return n, err
}

// alike finds the operator for two values of one type, which a quoted literal beside such a value is taken for.
func alike(list []*overload, l, r types.Type) *overload {
	t := l.Plain()
	if l.Kind == types.Unknown {
		t = r.Plain()
	} else if r.Kind != types.Unknown {
		return nil
	}
	i := slices.IndexFunc(list, func(f *overload) bool { return f.args[0] == t && f.args[1] == t })
	if i < 0 || t.Kind == types.Unknown {
		return nil
	}
	return list[i]
}

// unary checks an operator before its operand.
func (b *binder) unary(op string, x *node, at int) (*node, error) {
	switch op {
	case "not":
		x, err := b.boolean(x, "NOT")
		if err != nil {
			return nil, err
		}
		return native(types.Of(types.Bool), "(NOT "+b.emit(x)+")", x), nil
	case "+":
		return x, nil
	case "-":
		if x.typ.Kind == types.Unknown {
			var err error
			if x, err = b.cast(x, types.Of(types.Float8), implicitly); err != nil {
				return nil, err
			}
		}
		op = "negate"
	case "@":
		op = "abs"
	case "|/":
		var err error
		if x, err = b.cast(x, types.Of(types.Float8), implicitly); err != nil {
			return nil, err
		}
		op = "sqrt"
	}
	f := pick(functions[op], []*node{x})
	if f == nil {
		return nil, b.wrong(at, sqlstate.UndefinedFunction, "operator does not exist: %s %s", op, x.typ.Plain())
	}
	return b.applied(op, f, []*node{x})
}

// operators that compute, by name; see funcs.go for how they are written down.
var operators = func() map[string][]*overload {
	m := registry{}
	reckon := func(op string, whole func(a, b int64) (int64, bool), exact func(a, b types.Decimal) (types.Decimal, error), float func(a, b float64) float64) {
		for _, kinds := range []string{"smallint smallint smallint", "smallint integer integer", "integer smallint integer", "integer integer integer", "bigint bigint bigint"} {
			k := strings.Fields(kinds)
			t, _ := types.Named(k[2])
			m.add(op, k[0]+" "+k[1], k[2], func(_ *env, a []any) (any, error) {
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
		m.add(op, "numeric numeric", "numeric", func(_ *env, a []any) (any, error) { return exact(a[0].(types.Decimal), a[1].(types.Decimal)) })
		if float == nil {
			return
		}
		for _, t := range []string{"real", "float8"} {
			m.add(op, t+" "+t, t, func(_ *env, a []any) (any, error) {
				x, y := a[0].(float64), a[1].(float64)
				if y == 0 && op == "/" {
					return nil, sqlstate.New(sqlstate.DivisionByZero, "division by zero")
				}
				z, err := finite(float(x, y), x, y)
				if err != nil {
					return nil, err
				}
				return types.FitFloat(typeNamed(t), z.(float64))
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

	m.add("+", "date integer", "date", func(_ *env, a []any) (any, error) { return types.FitDate(a[0].(int64) + a[1].(int64)) })
	m.add("+", "integer date", "date", func(_ *env, a []any) (any, error) { return types.FitDate(a[0].(int64) + a[1].(int64)) })
	m.add("-", "date integer", "date", func(_ *env, a []any) (any, error) { return types.FitDate(a[0].(int64) - a[1].(int64)) })
	m.add("-", "date date", "integer", func(_ *env, a []any) (any, error) { return a[0].(int64) - a[1].(int64), nil })
	for _, t := range []string{"timestamptz", "timestamp"} {
		m.add("+", t+" interval", t, func(_ *env, a []any) (any, error) { return types.Shift(a[0].(int64), a[1].(types.Interval)) })
		m.add("+", "interval "+t, t, func(_ *env, a []any) (any, error) { return types.Shift(a[1].(int64), a[0].(types.Interval)) })
		m.add("-", t+" interval", t, func(_ *env, a []any) (any, error) {
			return types.Shift(a[0].(int64), a[1].(types.Interval).Neg())
		})
		m.add("-", t+" "+t, "interval", func(_ *env, a []any) (any, error) {
			d := a[0].(int64) - a[1].(int64)
			const day = 86400_000_000
			return types.Interval{Days: d / day, Micros: d % day}, nil
		})
	}
	m.add("+", "date interval", "timestamp", func(_ *env, a []any) (any, error) {
		return types.Shift(types.MidnightOf(a[0].(int64)), a[1].(types.Interval))
	})
	m.add("-", "date interval", "timestamp", func(_ *env, a []any) (any, error) {
		return types.Shift(types.MidnightOf(a[0].(int64)), a[1].(types.Interval).Neg())
	})
	clock := func(sign int64) function {
		return func(_ *env, a []any) (any, error) {
			const day = 86400_000_000
			return ((a[0].(int64)+sign*(a[1].(types.Interval).Micros%day))%day + day) % day, nil
		}
	}
	m.add("+", "time interval", "time", clock(1))
	m.add("-", "time interval", "time", clock(-1))
	m.add("-", "time time", "interval", func(_ *env, a []any) (any, error) {
		return types.Interval{Micros: a[0].(int64) - a[1].(int64)}, nil
	})
	m.add("+", "date time", "timestamp", func(_ *env, a []any) (any, error) { return types.MidnightOf(a[0].(int64)) + a[1].(int64), nil })
	m.add("+", "interval interval", "interval", func(_ *env, a []any) (any, error) {
		return a[0].(types.Interval).Add(a[1].(types.Interval)), nil
	})
	m.add("-", "interval interval", "interval", func(_ *env, a []any) (any, error) {
		return a[0].(types.Interval).Add(a[1].(types.Interval).Neg()), nil
	})
	intervalOperators(m)

	join := func(_ *env, a []any) (any, error) {
		if err := short(len(a[0].(string)) + len(a[1].(string))); err != nil {
			return nil, err
		}
		return a[0].(string) + a[1].(string), nil
	}
	m.add("||", "text text", "text", join)
	m.add("||", "bytea bytea", "bytea", func(_ *env, a []any) (any, error) {
		if err := short(len(a[0].([]byte)) + len(a[1].([]byte))); err != nil {
			return nil, err
		}
		return append(append([]byte{}, a[0].([]byte)...), a[1].([]byte)...), nil
	})
	m.add("||", "text anytext", "text", join)
	m.add("||", "anytext text", "text", join)
	m.add("||", "jsonb jsonb", "jsonb", joinJSON)

	like := func(fold, not bool) function {
		return func(_ *env, a []any) (any, error) {
			ok, err := matches(a[0].(string), a[1].(string), '\\', fold)
			return ok != not, err
		}
	}
	m.add("^@", "text text", "boolean", func(_ *env, a []any) (any, error) { return strings.HasPrefix(a[0].(string), a[1].(string)), nil })
	pattern := func(op string, do function) {
		m.add(op, "character text", "boolean", do) // which has its spaces here
		m.add(op, "text text", "boolean", do)
	}
	pattern("like", like(false, false))
	pattern("ilike", like(true, false))
	pattern("~~", like(false, false))
	pattern("!~~", like(false, true))
	pattern("~~*", like(true, false))
	pattern("!~~*", like(true, true))
	for op, flags := range map[string]string{"~": "", "~*": "(?i)", "!~": "", "!~*": "(?i)"} {
		pattern(op, func(_ *env, a []any) (any, error) {
			re, err := compile(flags, a[1].(string), a[0].(string))
			if err != nil {
				return nil, err
			}
			return re.MatchString(a[0].(string)) != strings.HasPrefix(op, "!"), nil
		})
	}
	for op, bit := range map[string]func(a, b int64) int64{"&": func(a, b int64) int64 { return a & b }, "|": func(a, b int64) int64 { return a | b }, "#": func(a, b int64) int64 { return a ^ b }} {
		for _, t := range []string{"integer", "bigint"} {
			m.add(op, t+" "+t, t, func(_ *env, a []any) (any, error) { return bit(a[0].(int64), a[1].(int64)), nil })
		}
	}
	m.add("<<", "bigint integer", "bigint", func(_ *env, a []any) (any, error) { return a[0].(int64) << uint(a[1].(int64)&63), nil })
	m.add(">>", "bigint integer", "bigint", func(_ *env, a []any) (any, error) { return a[0].(int64) >> uint(a[1].(int64)&63), nil })
	jsonOperators(m)
	return m
}()

func multiply(a, b int64) (int64, bool) {
	if a == 0 || b == 0 {
		return 0, true
	}
	c := a * b
	return c, c/b == a && !(a == -1 && b == math.MinInt64) && !(b == -1 && a == math.MinInt64)
}

// finite refuses a float that left the range of its operands.
func finite(z float64, from ...float64) (any, error) {
	if math.IsNaN(z) {
		return nil, sqlstate.New(sqlstate.FeatureNotSupported, "NaN is not supported")
	}
	for _, x := range from {
		if math.IsInf(x, 0) {
			return z, nil
		}
	}
	if math.IsInf(z, 0) {
		return nil, sqlstate.New(sqlstate.OutOfRange, "value out of range: overflow")
	}
	return z, nil
}

func power(_ *env, a []any) (any, error) {
	x, y := a[0].(float64), a[1].(float64)
	if x == 0 && y < 0 {
		return nil, sqlstate.New(sqlstate.BadPower, "zero raised to a negative power is undefined")
	}
	if x < 0 && y != math.Trunc(y) {
		return nil, sqlstate.New(sqlstate.BadPower, "a negative number raised to a non-integer power yields a complex result")
	}
	return finite(math.Pow(x, y), x, y)
}

// matches reports whether text fits a pattern of LIKE.
func matches(text, pattern string, escape rune, fold bool) (bool, error) {
	if fold {
		text, pattern = strings.ToLower(text), strings.ToLower(pattern)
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
			parts = append(parts, part{r: runes[i]})
		case r == '%' || r == '_':
			parts = append(parts, part{any: byte(r)})
		default:
			parts = append(parts, part{r: r})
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
		case j < len(parts) && (parts[j].any == '_' || parts[j].any == 0 && parts[j].r == in[i]):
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

// compile reads a regular expression that is meant for a text.
func compile(flags, pattern, text string) (*regexp.Regexp, error) {
	if len(pattern) > 32<<10 {
		return nil, sqlstate.New(sqlstate.BadRegexp, "invalid regular expression: it has more than 32 KiB")
	}
	pattern = "(?s)" + flags + pattern
	re, err := regexp.Compile(pattern)
	if err != nil {
		return nil, sqlstate.New(sqlstate.BadRegexp, "invalid regular expression: %.300v", err)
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
