package sql

import (
	"slices"

	"graven/sql/internal/builtin"
	"graven/sql/sqlstate"
	"graven/sql/types"
)

// enumFunction binds enum_first, enum_last or enum_range, which look at the type of their arguments. It returns nil
// for any other call.
func (b *binder) enumFunction(name string, args []*node) (*node, error) {
	if name != "enum_range" && name != "enum_first" && name != "enum_last" || len(args) == 0 || len(args) > 2 || len(args) == 2 && name != "enum_range" {
		return nil, nil
	}
	t, err := b.common(name, args...)
	if err != nil || t.Kind != types.Enum || t.Array {
		return nil, err
	}
	in := make([]*node, len(args))
	for i, a := range args {
		if in[i], err = b.cast(a, t, builtin.Implicitly); err != nil {
			return nil, err
		}
	}
	labels := t.Def.Labels
	switch {
	case name == "enum_range":
		n := apply(name, types.ArrayOf(t), func(_ *builtin.Env, a []any) (any, error) { return enumRange(t.Def, a), nil }, in...)
		n.lenient = true
		return n, nil
	case len(labels) == 0:
		return nil, sqlstate.New(sqlstate.NotInState, "enum %s contains no values", t)
	case name == "enum_first":
		return constant(t, labels[0]), nil
	}
	return constant(t, labels[len(labels)-1]), nil
}

// enumRange returns the labels between two bounds. A bound that is NULL, or a single argument, sets no limit.
func enumRange(d *types.Definition, bounds []any) []any {
	from, to := 0, len(d.Labels)-1
	if low, ok := bounds[0].(string); ok && len(bounds) == 2 {
		from = d.Position(low)
	}
	if high, ok := bounds[len(bounds)-1].(string); ok && len(bounds) == 2 {
		to = d.Position(high)
	}
	labels := []any{}
	for i := from; i <= to; i++ {
		labels = append(labels, d.Labels[i])
	}
	return labels
}

// elementwise are the functions of arrays whose text arguments and results are all elements, or arrays of them.
var elementwise = []string{
	"unnest", "generate_subscripts", "array_append", "array_prepend", "array_cat", "array_remove", "array_replace", "array_position", "array_positions",
}

// overloads returns the overloads of a function for some arguments. If one of them is an enum, and the function works on
// the elements of any array, the result is the function's overloads for text with the enum in place of text.
func overloads(m builtin.Registry, name string, args []*node) []*builtin.Overload {
	i := slices.IndexFunc(args, func(a *node) bool { return a.typ.Kind == types.Enum })
	if i < 0 || !slices.Contains(elementwise, name) {
		return m[name]
	}
	swap := func(t types.Type) types.Type {
		if t.Kind == types.Text {
			t.Kind, t.Def = types.Enum, args[i].typ.Def
		}
		return t
	}
	list := slices.Clone(m[name])
	for j, f := range list {
		own := *f
		own.Args, own.Ret = slices.Clone(f.Args), swap(f.Ret)
		for k, t := range own.Args {
			own.Args[k] = swap(t)
		}
		list[j] = &own
	}
	return list
}
