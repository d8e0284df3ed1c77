package bind

import (
	"slices"

	"graven/internal/sql/builtin"
	"graven/internal/sql/pgfmt"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/types"
	"graven/internal/util/slicex"
)

// enumFunction binds enum_first, enum_last or enum_range, which look at the type of their arguments. It returns nil
// for any other call.
func (b *Binder) enumFunction(name string, args []*Node) (*Node, error) {
	if name != "enum_range" && name != "enum_first" && name != "enum_last" || len(args) == 0 || len(args) > 2 || len(args) == 2 && name != "enum_range" {
		return nil, nil
	}
	t, err := b.common(name, args...)
	if err != nil || t.Kind != types.Enum || t.Array {
		return nil, err
	}
	in := make([]*Node, len(args))
	for i, a := range args {
		if in[i], err = b.Cast(a, t, builtin.Implicitly); err != nil {
			return nil, err
		}
	}
	labels := t.Def.Labels
	switch {
	case name == "enum_range":
		n := Apply(name, types.ArrayOf(t), func(_ *builtin.Env, a []any) (any, error) { return enumRange(t.Def, a), nil }, in...)
		n.Lenient = true
		return n, nil
	case len(labels) == 0:
		return nil, sqlstate.New(sqlstate.NotInState, "enum %s contains no values", t)
	case name == "enum_first":
		return Constant(t, labels[0]), nil
	}
	return Constant(t, labels[len(labels)-1]), nil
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

// overloads returns the overloads of a function for some arguments. The registries have the functions of arrays for
// built-in types only, and theirs drop the padding of char(n). So those for an enum or a char(n) are made here.
func (b *Binder) overloads(m builtin.Registry, name string, args []*Node) []*builtin.Overload {
	if i := slices.IndexFunc(args, func(a *Node) bool { return a.Typ.Kind == types.Enum }); i >= 0 {
		return append(arrayOverloads(m, name, args[i].Typ.Elem()), m[name]...)
	}
	first := slices.IndexFunc(args, func(a *Node) bool { return a.Typ.Kind != types.Unknown })
	if first >= 0 && args[first].Typ.Kind == types.Padded && !b.EarlierTypes {
		if own := arrayOverloads(m, name, pgfmt.SelfPadded(types.Of(types.Padded))); Pick(own, args) != nil {
			b.retyped++
			return own
		}
	}
	return m[name]
}

// arrayOverloads returns the overloads of a function for the arrays of one type.
func arrayOverloads(m builtin.Registry, name string, element types.Type) []*builtin.Overload {
	own := builtin.Registry{}
	builtin.ArrayFunctions(own, element)
	for _, f := range m[name] {
		if name != "unnest" && name != "generate_subscripts" || f.Args[0] != types.ArrayOf(types.Of(types.Text)) {
			continue
		}
		other := *f
		if other.Args = append([]types.Type{types.ArrayOf(element)}, f.Args[1:]...); name == "unnest" {
			other.Ret = element
		}
		own[name] = append(own[name], &other)
	}
	return own[name]
}

// enumToEngine converts a label, or an array of labels, to positions. The engine then sorts them in the enum's order.
func enumToEngine(t types.Type, v any) any {
	switch v := v.(type) {
	case string:
		return int64(t.Def.Position(v))
	case []any:
		return slicex.Map(v, func(label any) any { return enumToEngine(t, label) })
	}
	return v
}

// enumFromEngine converts positions back to labels.
func enumFromEngine(t types.Type, v any) any {
	switch v := v.(type) {
	case int64:
		return t.Def.Labels[v]
	case []any:
		for i, position := range v {
			v[i] = enumFromEngine(t, position)
		}
	}
	return v
}
