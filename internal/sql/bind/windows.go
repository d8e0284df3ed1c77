package bind

import (
	"slices"
	"strings"

	"graven/internal/sql/builtin"
	"graven/internal/sql/pgfmt"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/types"
)

// windowFunction describes a function that requires OVER.
type windowFunction struct {
	returns     types.Kind // Unknown: the type of its first argument
	least, most int        // arguments
}

var windowFunctions = map[string]*windowFunction{
	"row_number": {types.Int8, 0, 0}, "rank": {types.Int8, 0, 0}, "dense_rank": {types.Int8, 0, 0}, "ntile": {types.Int4, 1, 1},
	"percent_rank": {types.Float8, 0, 0}, "cume_dist": {types.Float8, 0, 0},
	"lag": {types.Unknown, 1, 3}, "lead": {types.Unknown, 1, 3},
	"first_value": {types.Unknown, 1, 1}, "last_value": {types.Unknown, 1, 1}, "nth_value": {types.Unknown, 2, 2},
}

// Codes for a count that is not positive.
const (
	badNtile    = "22014"
	badNthValue = "22016"
)

// windowArguments returns the scope for the arguments of a call with OVER.
func (b *Binder) windowArguments(x *syntax.Call, s *Scope) (*Scope, error) {
	switch {
	case s.NoWindows != "" || s.NoAggs != "" || s.steps == nil:
		code := sqlstate.Windowing
		if s.inside {
			code = sqlstate.Grouping
		}
		return nil, b.Wrong(x.At, code, "window functions are not allowed in %s", s.NoWindows)
	case x.Distinct:
		return nil, b.Wrong(x.At, sqlstate.FeatureNotSupported, "DISTINCT is not supported for window functions")
	case x.Order != nil && !x.Within:
		return nil, b.Wrong(x.At, sqlstate.FeatureNotSupported, "aggregate ORDER BY is not implemented for window functions")
	}
	in := *s
	in.NoWindows, in.sets = "the arguments of a window function", false
	return &in, nil
}

// windowCall checks a call of one of windowFunctions.
func (b *Binder) windowCall(x *syntax.Call, s *Scope) (*Node, error) {
	name, f := x.Name.Name, windowFunctions[x.Name.Name]
	switch {
	case x.Within && f.most == 0 && name != "row_number":
		return nil, b.Wrong(x.At, sqlstate.FeatureNotSupported, "%s WITHIN GROUP is not supported", name)
	case x.Over == nil || x.Within:
		return nil, b.Wrong(x.At, sqlstate.WrongObjectType, "window function %s requires an OVER clause", name)
	case x.Filter != nil:
		return nil, b.Wrong(x.At, sqlstate.FeatureNotSupported, "FILTER is not implemented for non-aggregate window functions")
	}
	in, err := b.windowArguments(x, s)
	if err != nil {
		return nil, err
	}
	args, err := b.Exprs(x.Args, in)
	if err != nil {
		return nil, err
	}
	if len(args) < f.least || len(args) > f.most {
		return nil, b.noFunction(name, args, x.At)
	}
	t, count := types.Of(f.returns), 0 // count is the index of the integer argument
	if f.returns == types.Unknown {
		values := []*Node{args[0]}
		if len(args) == 3 {
			values = append(values, args[2])
		}
		if t, err = b.common(name, values...); err != nil {
			return nil, b.noFunction(name, args, x.At)
		}
		count = 1
	}
	texts := make([]string, len(args))
	for i, a := range args {
		want := t
		if i == count {
			want = types.Of(types.Int4)
		}
		if a.Typ.Kind != types.Unknown && !builtin.Converts(a.Typ, want, builtin.Implicitly) {
			return nil, b.noFunction(name, args, x.At)
		}
		if a, err = b.Cast(a, want, builtin.Implicitly); err != nil {
			return nil, err
		}
		if i == 0 && name == "ntile" && (a.Cols != nil || a.Volatile) {
			return nil, b.Wrong(x.At, sqlstate.FeatureNotSupported, "ntile requires an argument that is the same for all rows")
		}
		args[i] = b.computed(s.steps, &s.steps.windowInputs, a)
		texts[i] = b.Emit(args[i])
	}
	over, nodes, _, err := b.over(x.Over, s, x.At)
	if err != nil {
		return nil, err
	}
	nullIf := "" // the engine has other rules for a count that is NULL, zero or negative
	if count < len(args) {
		if n, _ := args[count].Value.(int64); n <= 0 {
			nullIf = texts[count]
			switch name {
			case "lag": // its lag cannot look ahead
				name, texts[count] = "lead", "-("+nullIf+")"
			case "ntile", "nth_value":
				texts[count] = b.Emit(positive(name, args[count]))
			}
		}
	}
	text := name + "(" + strings.Join(texts, ",") + ")" + over
	if nullIf != "" {
		text = "(CASE WHEN " + nullIf + " IS NOT NULL THEN " + text + " END)"
	}
	return s.steps.window(t, text, append(nodes, args...), x.At), nil
}

// positive checks the count of ntile or nth_value, and replaces NULL by 1.
func positive(name string, count *Node) *Node {
	n := Apply(name, count.Typ, func(_ *builtin.Env, a []any) (any, error) {
		switch {
		case a[0] == nil:
			return int64(1), nil
		case a[0].(int64) > 0:
			return a[0], nil
		}
		return nil, sqlstate.New(map[string]string{"ntile": badNtile, "nth_value": badNthValue}[name], "argument of %s must be greater than zero", name)
	}, count)
	n.Lenient, n.Wild = true, true // the error is raised only if there is a row
	return n
}

// window returns what stands for the value of a window function.
func (st *steps) window(t types.Type, text string, over []*Node, at int) *Node {
	n := Native(t, st.define(&st.windows, text), over...)
	n.At = at
	return n
}

// windowKey returns the value that a window has computed for a volatile expression, or n. PostgreSQL computes an
// output column only once if a window is ordered or partitioned by the same expression.
func (st *steps) windowKey(n *Node) *Node {
	if computed := st.windowKeys[n.Key]; computed != nil && n.Volatile {
		return computed
	}
	return n
}

// resolved merges a window with the one of the WINDOW clause that it is based on. defined are those that it may name.
func (b *Binder) resolved(w *syntax.Window, base string, defined []syntax.Window, at int) (*syntax.Window, error) {
	if base == "" {
		return w, nil
	}
	if err := b.host.Interrupted(); err != nil {
		return nil, err
	}
	i := slices.IndexFunc(defined, func(o syntax.Window) bool { return o.Name == base })
	if i < 0 {
		return nil, b.Wrong(at, sqlstate.UndefinedObject, "window %q does not exist", base)
	}
	from, err := b.resolved(&defined[i], defined[i].Base, defined[:i], at)
	switch {
	case err != nil || w.Base == "": // OVER name
		return from, err
	case w.Partition != nil:
		return nil, b.Wrong(at, sqlstate.Windowing, "cannot override PARTITION BY clause of window %q", base)
	case w.Order != nil && from.Order != nil && !b.inView():
		return nil, b.Wrong(at, sqlstate.Windowing, "cannot override ORDER BY clause of window %q", base)
	case from.Frame != "" && (w.Frame != "" || !b.inView()):
		return nil, b.Wrong(at, sqlstate.Windowing, "cannot copy window %q because it has a frame clause", base)
	}
	return &syntax.Window{Partition: from.Partition, Order: slices.Concat(from.Order, w.Order), Frame: from.Frame + w.Frame, Offsets: slices.Concat(from.Offsets, w.Offsets)}, nil
}

// namedWindows checks the names in a WINDOW clause.
func (b *Binder) namedWindows(sel *syntax.Select) error {
	defined := map[string]bool{}
	for i, w := range sel.Windows {
		if !b.inView() && defined[w.Name] {
			return b.Wrong(sel.At, sqlstate.Windowing, "window %q is already defined", w.Name)
		}
		defined[w.Name] = true
		if _, err := b.resolved(&w, w.Base, sel.Windows[:i], sel.At); err != nil {
			return err
		}
	}
	return nil
}

// over writes the window of a function. moving reports whether rows leave its frame.
func (b *Binder) over(w *syntax.Window, s *Scope, at int) (text string, nodes []*Node, moving bool, err error) {
	if b.Inferring() {
		s.steps.unvisited = append(s.steps.unvisited, w)
		return " OVER ()", nil, false, nil
	}
	return b.window(w, s, at)
}

// window is over without regard to the order in which parameters get their types.
func (b *Binder) window(w *syntax.Window, s *Scope, at int) (text string, nodes []*Node, moving bool, err error) {
	if w, err = b.resolved(w, w.Name, s.windows, at); err != nil {
		return "", nil, false, err
	}
	within, st := *s, s.steps
	within.NoWindows = "window definitions"
	key := func(x syntax.Expr) (*Node, error) {
		n, err := b.Expr(x, &within)
		if err == nil {
			n, err = b.typed(n)
		}
		if err != nil {
			return nil, err
		}
		if n.Volatile && st.windowKeys[n.Key] == nil {
			if st.windowKeys == nil {
				st.windowKeys = map[string]*Node{}
			}
			st.windowKeys[n.Key] = b.computed(st, &st.windowInputs, n)
		}
		return st.windowKey(n), b.At(pgfmt.Comparable(n.Typ), n.At)
	}
	var terms strings.Builder
	for i, x := range w.Partition {
		n, err := key(x)
		if err != nil {
			return "", nil, false, err
		}
		b.equates(n)
		terms.WriteString(map[bool]string{true: "PARTITION BY ", false: ","}[i == 0] + b.Ordered(n))
		nodes = append(nodes, n)
	}
	for i, o := range w.Order {
		n, err := key(o.Expr)
		if err == nil && w.Offsets != nil && strings.HasPrefix(w.Frame, "range") {
			n, err = b.rangeKey(n, w.Offsets, within.withoutSets())
		}
		if err != nil {
			return "", nil, false, err
		}
		b.sorts(n, o.Expr)
		terms.WriteString(map[bool]string{true: " ORDER BY ", false: ","}[i == 0] + b.term(n) + direction(o, n))
		nodes = append(nodes, n)
	}
	text = terms.String()
	if w.Frame != "" {
		frame, err := b.frame(w, nodes[len(w.Partition):], within.withoutSets(), at)
		if err != nil {
			return "", nil, false, err
		}
		text += " " + frame
	}
	return " OVER (" + text + ")", nodes, w.Frame != "" && !strings.Contains(w.Frame, "unbounded preceding"), nil
}
