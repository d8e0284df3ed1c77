package bind

import (
	"slices"
	"strings"

	"graven/internal/sql/builtin"
	"graven/internal/sql/leftout"
	"graven/internal/sql/pgfmt"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/types"
	"graven/internal/util/slicex"
)

// Pick finds the function that takes arguments of these types with the fewest conversions; nil: none does.
func Pick(list []*builtin.Overload, args []*Node) *builtin.Overload {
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
				if cost--; a.Typ != want {
					cost = least
				}
			case want.Kind == types.Unknown:
				cost += 8
				switch {
				case want.Array && !a.Typ.Array && a.Typ.Kind != types.Unknown:
					cost = least
				case a.Typ.Array && !want.Array: // rather a list of something
					cost++
				}
			case want.Kind == types.Padded && !pgfmt.IsSelfPadded(want) && a.Typ.Kind != types.Padded:
				cost = least
			case a.Typ.Plain() == want, a.Typ.IsText() && want.IsText():
			case a.Typ.Kind == types.Unknown && want.IsText():
				cost++
			case a.Typ.Kind == types.Unknown && want.Array: // rather one thing than a list
				cost += 16
			case a.Typ.Kind == types.Unknown:
				cost += 2
			case builtin.Converts(a.Typ, want, builtin.Implicitly):
				cost += 4 + max(builtin.Rank(want.Kind)-builtin.Rank(a.Typ.Kind), 0)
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
func shown(n *Node) *Node {
	return Apply("show", types.Of(types.Text), func(e *builtin.Env, v []any) (any, error) {
		named, err := e.WithNames(n.Typ, v[0])
		if err != nil {
			return nil, err
		}
		return e.Format(n.Typ, named), nil
	}, n)
}

// converted makes arguments what a function wants.
func (b *Binder) converted(f *builtin.Overload, args []*Node) ([]*Node, error) {
	if f.Beside != "" && b.Beside != nil {
		*b.Beside = f.Beside
	}
	if f.Beside == "set_config" && b.Configures != nil && slices.ContainsFunc(args, func(a *Node) bool { return !a.Settled() }) {
		*b.Configures = true
	}
	in := make([]*Node, len(args))
	for i, a := range args {
		want, asText := f.Arg(i)
		var err error
		switch {
		case asText:
			if f.Shown && a.Typ.Kind != types.Unknown {
				a = shown(a)
			}
			a, err = b.Cast(a, types.Type{Kind: types.Text, Array: want.Array}, builtin.Assigned)
		case want.Kind == types.Unknown && want.Array && a.Typ.Kind == types.Unknown:
			err = b.Wrong(a.At, sqlstate.DatatypeMismatch, "could not determine polymorphic type because input has type unknown")
		case want.Kind == types.Unknown && a.Typ.Kind == types.Unknown:
			a, err = b.Cast(a, types.Of(types.Text), builtin.Implicitly)
		case want == types.Of(types.Padded) && a.Typ.Mod != 0:
			a = shown(a)
		case want.Kind != types.Unknown:
			a, err = b.Cast(a, want, builtin.Implicitly)
		}
		if err != nil {
			return nil, err
		}
		in[i] = a
	}
	return in, nil
}

// applied makes the call of a function that was picked.
func (b *Binder) applied(name string, f *builtin.Overload, args []*Node) (*Node, error) {
	in, err := b.converted(f, args)
	if err != nil {
		return nil, err
	}
	if f.Stable || f.Varies || f.Wild || f.Shown {
		b.Env.Uses(name)
	}
	t := f.Ret
	switch {
	case t.Kind != types.Unknown:
	case b.EarlierTypes:
		t = in[0].Typ.Plain()
	default:
		t = keepingPadding(in[0].Typ)
	}
	name, do := b.ruled(name, f.Do)
	n := Apply(name, t, do, in...)
	n.Lenient, n.Wild = f.Lenient, n.Wild || f.Wild
	return n, nil
}

// function checks the call of a scalar function.
func (b *Binder) function(name string, args []*Node, at int) (*Node, error) {
	if n, err := b.enumFunction(name, args); n != nil || err != nil {
		return n, err
	}
	list := b.overloads(b.host.Functions(), name, args)
	f := b.pick(list, args)
	if f == nil {
		return nil, b.noFunction(name, args, at)
	}
	n, err := b.applied(name, f, args)
	if err == nil {
		n.At = at
	}
	return n, err
}

func (b *Binder) noFunction(name string, args []*Node, at int) error {
	list := slicex.Map(args, func(a *Node) string { return a.Typ.Plain().String() })
	err := b.Wrong(at, sqlstate.UndefinedFunction, "function %s(%s) does not exist", name, strings.Join(list, ", "))
	err.Hint = "No function matches the given name and argument types. You might need to add explicit type casts."
	if builtin.IsMissing(name) {
		err = b.Wrong(at, sqlstate.FeatureNotSupported, "function %s is not supported", name)
	}
	if leftout.IsTextSearch(name) { // the code stays, because programs probe for a function by it
		err.Hint = leftout.TextSearchHint
	}
	return err
}

func typesOf(nodes []*Node) (list []types.Type) {
	for _, n := range nodes {
		list = append(list, n.Typ)
	}
	return list
}
