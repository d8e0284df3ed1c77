package bind

import (
	"math"
	"slices"
	"strings"

	"graven/internal/sql/builtin"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/types"
)

// frame writes the rows that a window function goes over, as ROWS BETWEEN 1 PRECEDING AND CURRENT ROW says them.
func (b *Binder) frame(w *syntax.Window, order []*Node, s *Scope, at int) (string, error) {
	wrong := func(format string, args ...any) (string, error) {
		return "", b.Wrong(at, sqlstate.Windowing, format, args...)
	}
	words := strings.Fields(w.Frame)
	mode := words[0]
	// end reads where the frame begins or ends: 0 is the first row of all, 2 the current one, 4 the last one.
	end := func() int {
		if len(words) < 2 {
			return -1
		}
		which, known := map[string]int{
			"unbounded preceding": 0, "? preceding": 1, "current row": 2, "? following": 3, "unbounded following": 4,
		}[words[0]+" "+words[1]]
		if !known {
			return -1
		}
		words = words[2:]
		return which
	}
	words = words[1:]
	from, to := 0, 2
	between := len(words) > 0 && words[0] == "between"
	if between {
		words = words[1:]
	}
	from = end()
	if between {
		if from < 0 || len(words) == 0 || words[0] != "and" {
			return "", b.Wrong(at, sqlstate.Syntax, "syntax error in a window frame")
		}
		words = words[1:]
		to = end()
	}
	switch {
	case from < 0, to < 0, !slices.Contains([]string{"", "exclude current row", "exclude group", "exclude ties", "exclude no others"}, strings.Join(words, " ")):
		return "", b.Wrong(at, sqlstate.Syntax, "syntax error in a window frame")
	case from == 4, to == 0, from > to:
		return wrong("a window frame cannot end before it begins")
	case mode == "groups" && len(order) == 0:
		return wrong("GROUPS mode requires an ORDER BY clause")
	case mode == "range" && w.Offsets != nil && len(order) != 1:
		return wrong("RANGE with offset PRECEDING/FOLLOWING requires exactly one ORDER BY column")
	}
	text, rest := "", w.Frame
	for _, x := range w.Offsets {
		n, err := b.Expr(x, s)
		if err != nil {
			return "", err
		}
		if n.Cols != nil || n.far {
			return "", b.Wrong(at, sqlstate.BadColumnReference, "argument of %s must not contain variables", strings.ToUpper(mode))
		}
		key := rowCount
		if mode == "range" {
			key = order[0].Typ.Plain()
		}
		if n, err = b.offset(n, key, at); err != nil {
			return "", err
		}
		before, after, _ := strings.Cut(rest, "?")
		text, rest = text+before+b.Emit(n), after
	}
	// With any EXCLUDE, the engine reads the whole frame again for each row.
	return text + strings.Replace(rest, "exclude no others", "", 1), nil
}

// rangeKey prepares the sort key of a RANGE frame, to which the engine adds offsets. A date becomes a timestamp, and an
// infinite timestamp becomes an infinite float, which no offset changes.
func (b *Binder) rangeKey(n *Node, offsets []syntax.Expr, s *Scope) (_ *Node, err error) {
	if n.Typ == types.Of(types.Float8) && slices.ContainsFunc(offsets, func(x syntax.Expr) bool { return b.isInfinite(x, s) }) {
		return Apply("range key", n.Typ, func(_ *builtin.Env, a []any) (any, error) {
			if math.IsInf(a[0].(float64), 0) { // the engine would make NULL of infinity minus infinity
				return nil, sqlstate.New(sqlstate.FeatureNotSupported, "an infinite frame offset is not supported for infinite values; use UNBOUNDED")
			}
			return a[0], nil
		}, n), nil
	}
	if n.Typ == types.Of(types.Date) {
		n, err = b.Cast(n, types.Of(types.Timestamp), builtin.Implicitly)
	}
	if err != nil || n.Typ.Array || n.Typ.Kind != types.Timestamp && n.Typ.Kind != types.TimestampTZ {
		return n, err
	}
	return Apply("range key", n.Typ, func(_ *builtin.Env, a []any) (any, error) {
		if sign := types.InfinitySign(a[0].(int64)); sign != 0 {
			return math.Inf(sign), nil
		}
		return a[0], nil
	}, n), nil
}

// isInfinite reports whether a frame offset is an infinite float. [Binder.frame] reports its errors.
func (b *Binder) isInfinite(offset syntax.Expr, s *Scope) bool {
	n, err := b.Expr(offset, s)
	if err == nil {
		n, err = b.offset(n, types.Of(types.Float8), 0)
	}
	return err == nil && n.Value == math.Inf(1)
}

// known reports whether a node has a value before anything runs.
func (n *Node) known() bool {
	return n.IsConst || n.Do != nil && !n.Wild && !slices.ContainsFunc(n.args, func(a *Node) bool { return !a.known() })
}

// rowCount stands for the type of the sort key where a frame counts rows or groups.
var rowCount = types.Type{Kind: types.Int8, Mod: 1}

// offset makes a distance in a window frame a number that the engine can add to what it orders by.
func (b *Binder) offset(n *Node, key types.Type, at int) (*Node, error) {
	of, how := types.Of(types.Int8), builtin.Implicitly
	switch {
	case key == rowCount && n.Typ.IsNumber():
		how = builtin.Assigned // as in PostgreSQL, which rounds it
	case key.Kind == types.Timestamp || key.Kind == types.TimestampTZ:
		if of = types.Of(types.IntervalKind); n.Typ.Kind != types.Unknown && n.Typ.Plain() != of {
			return nil, b.Wrong(at, sqlstate.FeatureNotSupported, "a frame offset of type %s is not supported for dates and times; use an interval", n.Typ.Plain())
		}
	case key.Kind == types.Float8:
		of = key
	case !key.IsInteger() || !n.Typ.IsInteger() && n.Typ.Kind != types.Unknown:
		return nil, b.Wrong(at, sqlstate.FeatureNotSupported, "a frame offset of type %s is not supported for type %s", n.Typ.Plain(), key)
	}
	n, err := b.Cast(n, of, how)
	if err != nil {
		return nil, err
	}
	if n.Param > 0 && of.Kind == types.Int8 { // the engine checks its value
		return n, nil
	}
	if !n.known() && n.Settled() && !n.Wild && of.Kind == types.Int8 { // the engine takes no call here
		b.Offsets = append(b.Offsets, n)
		return Native(of, "?"+itoa(len(b.Params)+len(b.Offsets))), nil
	}
	if !n.known() {
		return nil, b.Wrong(at, sqlstate.FeatureNotSupported, "a frame offset has to be a constant")
	}
	v, err := n.Eval(b.Env, nil)
	if err != nil {
		return nil, b.At(err, at)
	}
	negative := false
	switch x := v.(type) {
	case nil:
		return nil, b.Wrong(at, sqlstate.NullNotAllowed, "frame offset must not be null")
	case int64:
		if negative = x < 0; key == rowCount { // the engine adds to it without a check
			v = min(x, 1<<50)
		}
	case float64:
		if math.IsNaN(x) {
			return nil, b.Wrong(at, sqlstate.BadFrame, "frame offset must not be NaN")
		}
		negative = x < 0
	case types.Interval:
		if x.InfinitySign() != 0 {
			return nil, b.Wrong(at, sqlstate.FeatureNotSupported, "an infinite frame offset is not supported; use UNBOUNDED")
		}
		if x.Months != 0 {
			return nil, b.Wrong(at, sqlstate.FeatureNotSupported, "a frame offset of months is not supported")
		}
		if x.Days != 0 && key.Kind == types.TimestampTZ && !b.Env.Zone().IsFixed() {
			return nil, b.Wrong(at, sqlstate.FeatureNotSupported, "a frame offset of days is not supported for timestamptz in time zone %s, where days differ in length; write it in hours", b.Env.Zone().Name())
		}
		const day = 24 * 60 * 60 * 1_000_000
		micros := x.Days*day + x.Micros
		of, v, negative = types.Of(types.Int8), micros, micros < 0
	}
	if negative {
		return nil, b.Wrong(at, sqlstate.BadFrame, "frame offset must not be negative")
	}
	return Constant(of, v), nil
}
