package bind

import (
	"slices"
	"strings"

	"graven/internal/sql/builtin"
	"graven/internal/sql/layers"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/types"
)

// listedSet is a set-returning function outside FROM. The functions of one step and one depth run in lockstep until
// the last has no more rows.
type listedSet struct {
	call   *setCall
	key    string
	refs   []string     // for its columns
	inner  []*listedSet // in its arguments, at any depth
	joined bool
}

// ready reports whether all functions in the arguments are joined.
func (l *listedSet) ready() bool {
	return !slices.ContainsFunc(l.inner, func(inner *listedSet) bool { return !inner.joined })
}

// setItem checks a set-returning function where a value is expected.
func (b *Binder) setItem(x *syntax.Call, s *Scope) (*Node, error) {
	if !s.sets {
		return nil, b.Wrong(x.At, sqlstate.FeatureNotSupported, "set-returning functions are not allowed here; use %s in FROM", x.Name)
	}
	args, err := b.Exprs(x.Args, s)
	if err != nil {
		return nil, err
	}
	c, err := b.setCall(x.Name.Name, args, x.At)
	if err != nil {
		return nil, err
	}
	st, all := s.steps, Apply(x.Name.Name, types.Type{}, nil, c.args...)
	i := slices.IndexFunc(st.sets, func(l *listedSet) bool { return l.key == all.Key })
	if i < 0 || all.Volatile {
		l := &listedSet{call: c, key: all.Key}
		for _, a := range c.args {
			l.inner = append(l.inner, st.setsIn(b.Emit(a))...)
		}
		if len(st.sets) >= maxOutputs {
			return nil, b.Wrong(x.At, sqlstate.TooComplex, "a SELECT can call at most %d set-returning functions", maxOutputs)
		}
		if st.setOf == nil {
			st.setOf = map[string]*listedSet{}
		}
		for j := range c.columns {
			l.refs = append(l.refs, st.ref())
			st.setOf[l.refs[j]] = l
		}
		i, st.sets = len(st.sets), append(st.sets, l)
	}
	var columns []*Node
	var fields []*Attribute
	var kinds []types.Type
	for j, column := range c.columns {
		n := Native(column.Type, st.sets[i].refs[j])
		n.Cols, n.far, n.At = all.Cols, all.far, x.At
		columns, kinds = append(columns, n), append(kinds, column.Type)
		fields = append(fields, &Attribute{Name: column.Name, Typ: column.Type, Text: n.Text})
	}
	if len(columns) == 1 {
		return columns[0], nil
	}
	row := Apply(x.Name.Name, types.Of(types.Record), func(e *builtin.Env, a []any) (any, error) {
		return e.FormatRow(kinds, a), nil
	}, columns...)
	row.Lenient, row.fields = true, fields
	return row, nil
}

// setsIn returns the functions that a text needs and that are not joined yet.
func (st *steps) setsIn(text string) []*listedSet {
	if st.sets == nil {
		return nil
	}
	needed := map[*listedSet]bool{}
	for r := range layers.Refs(text) {
		if l := st.setOf[r.Text]; l != nil && !needed[l] {
			needed[l] = true
			for _, inner := range l.inner {
				needed[inner] = true
			}
		}
	}
	return slices.DeleteFunc(st.setsLeft(), func(l *listedSet) bool { return !needed[l] })
}

// setsLeft returns the functions that are not joined yet.
func (st *steps) setsLeft() (left []*listedSet) {
	for _, l := range st.sets {
		if !l.joined {
			left = append(left, l)
		}
	}
	return left
}

// joinSets multiplies the rows by those of the functions, the innermost functions first.
func (b *Binder) joinSets(stack *layers.Stack, st *steps, list []*listedSet) error {
	for len(list) > 0 {
		var now, later []*listedSet
		var calls []*setCall
		for _, l := range list {
			if l.ready() {
				now, calls = append(now, l), append(calls, l.call)
			} else {
				later = append(later, l)
			}
		}
		text, _, err := b.set(calls, false)
		if err != nil {
			return err
		}
		// The engine ignores the order of a subquery in a join, and would repeat a volatile condition or argument.
		if b.volatiles > 0 || strings.Contains(st.from, " ORDER BY ") {
			stack.Fence()
		} else {
			stack.Push()
		}
		name, column := b.relationName(), 0
		stack.Join("", " CROSS JOIN "+text+" AS "+name)
		for _, l := range now {
			l.joined = true
			for _, ref := range l.refs {
				column++
				stack.Define(ref, name+".c"+itoa(column))
			}
		}
		list = later
	}
	return nil
}

// withoutSets returns a scope in which set-returning functions are refused.
func (s *Scope) withoutSets() *Scope {
	if !s.sets {
		return s
	}
	in := *s
	in.sets = false
	return &in
}
