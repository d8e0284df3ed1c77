package sql

import (
	"strings"

	"graven/sql/internal/builtin"
	"graven/sql/sqlstate"
	"graven/sql/types"
)

// pick finds the function that takes arguments of these types with the fewest conversions; nil: none does.
func pick(list []*builtin.Overload, args []*node) *builtin.Overload {
	var best *builtin.Overload
	least := 1 << 30
	for _, f := range list {
		if len(args) < len(f.Args)-map[bool]int{true: 1}[f.More] || len(args) > len(f.Args) && !f.More {
			continue
		}
		cost := 0
		for i, a := range args {
			want, _ := f.Arg(i)
			switch {
			case want == types.Int2Vector || want == types.OIDVector: // before the overloads for ordinary arrays
				if cost--; a.typ != want {
					cost = least
				}
			case want.Kind == types.Unknown:
				cost += 8
				switch {
				case want.Array && !a.typ.Array && a.typ.Kind != types.Unknown:
					cost = least
				case a.typ.Array && !want.Array: // rather a list of something
					cost++
				}
			case want.Kind == types.Padded && a.typ.Kind != types.Padded:
				cost = least
			case a.typ.Plain() == want, a.typ.IsText() && want.IsText():
			case a.typ.Kind == types.Unknown && want.IsText():
				cost++
			case a.typ.Kind == types.Unknown && want.Array: // rather one thing than a list
				cost += 16
			case a.typ.Kind == types.Unknown:
				cost += 2
			case builtin.Converts(a.typ, want, builtin.Implicitly):
				cost += 4 + max(builtin.Rank(want.Kind)-builtin.Rank(a.typ.Kind), 0)
			default:
				cost = least
			}
			if cost >= least {
				cost = least
				break
			}
		}
		if cost < least {
			best, least = f, cost
		}
	}
	return best
}

// shown is the text that a client would read.
func shown(n *node) *node {
	return apply("show", types.Of(types.Text), func(e *builtin.Env, v []any) (any, error) {
		named, err := e.WithNames(n.typ, v[0])
		if err != nil {
			return nil, err
		}
		return e.Format(n.typ, named), nil
	}, n)
}

// converted makes arguments what a function wants.
func (b *binder) converted(f *builtin.Overload, args []*node) ([]*node, error) {
	if f.Beside != "" && b.beside != nil {
		*b.beside = f.Beside
	}
	in := make([]*node, len(args))
	for i, a := range args {
		want, asText := f.Arg(i)
		var err error
		switch {
		case asText:
			if f.Shown && a.typ.Kind != types.Unknown {
				a = shown(a)
			}
			a, err = b.cast(a, types.Type{Kind: types.Text, Array: want.Array}, builtin.Assigned)
		case want.Kind == types.Unknown && want.Array && a.typ.Kind == types.Unknown:
			err = b.wrong(a.at, sqlstate.DatatypeMismatch, "could not determine polymorphic type because input has type unknown")
		case want.Kind == types.Unknown && a.typ.Kind == types.Unknown:
			a, err = b.cast(a, types.Of(types.Text), builtin.Implicitly)
		case want.Kind == types.Padded && a.typ.Mod > 0:
			a = shown(a)
		case want.Kind != types.Unknown:
			a, err = b.cast(a, want, builtin.Implicitly)
		}
		if err != nil {
			return nil, err
		}
		in[i] = a
	}
	return in, nil
}

// applied makes the call of a function that was picked.
func (b *binder) applied(name string, f *builtin.Overload, args []*node) (*node, error) {
	in, err := b.converted(f, args)
	if err != nil {
		return nil, err
	}
	if f.Stable || f.Varies || f.Wild || f.Shown {
		b.env.Uses(name, f.Varies || f.Wild, append(typesOf(args), f.Ret)...)
	}
	t := f.Ret
	if t.Kind == types.Unknown {
		t = in[0].typ.Plain()
	}
	n := apply(name, t, f.Do, in...)
	n.lenient, n.wild = f.Lenient, n.wild || f.Wild
	return n, nil
}

// function checks the call of a scalar function.
func (b *binder) function(name string, args []*node, at int) (*node, error) {
	if n, err := b.enumFunction(name, args); n != nil || err != nil {
		return n, err
	}
	f := pick(overloads(b.host.Functions(), name, args), args)
	if f == nil {
		return nil, b.noFunction(name, args, at)
	}
	n, err := b.applied(name, f, args)
	if err == nil {
		n.at = at
	}
	return n, err
}

func (b *binder) noFunction(name string, args []*node, at int) error {
	if builtin.IsMissing(name) {
		return b.wrong(at, sqlstate.FeatureNotSupported, "function %s is not supported", name)
	}
	var list []string
	for _, a := range args {
		list = append(list, a.typ.Plain().String())
	}
	err := b.wrong(at, sqlstate.UndefinedFunction, "function %s(%s) does not exist", name, strings.Join(list, ", "))
	err.Hint = "No function matches the given name and argument types. You might need to add explicit type casts."
	return err
}

func typesOf(nodes []*node) (list []types.Type) {
	for _, n := range nodes {
		list = append(list, n.typ)
	}
	return list
}
