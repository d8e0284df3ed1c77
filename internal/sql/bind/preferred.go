package bind

import (
	"slices"

	"graven/internal/sql/builtin"
	"graven/internal/sql/types"
)

// pick is [Pick], but follows PostgreSQL where an argument is an untyped parameter. Quoted literals alone do not get
// these rules, because stored definitions have such literals and must keep their meaning.
func (b *Binder) pick(list []*builtin.Overload, args []*Node) *builtin.Overload {
	if !b.typesAny(args...) {
		return Pick(list, args)
	}
	f := preferred(list, args)
	if f == nil {
		return Pick(list, args)
	}
	// It only decides the types, so that the call means the same when it is bound again with them.
	typed := slices.Clone(args)
	for i, a := range args {
		if want, _ := f.Arg(i); a.isUntyped() {
			typed[i] = &Node{Typ: want}
		}
	}
	return Pick(list, typed)
}

// preferred resolves a call as sections 10.2 and 10.3 of PostgreSQL's manual say. It returns nil if no single overload
// remains.
func preferred(list []*builtin.Overload, args []*Node) *builtin.Overload {
	list = slices.DeleteFunc(slices.Clone(list), func(f *builtin.Overload) bool {
		return isShortcut(f) || Pick([]*builtin.Overload{f}, args) == nil
	})
	// keepBest keeps the overloads for which fits holds at the most positions.
	keepBest := func(fits func(i int, has, want types.Type) bool) {
		var best []*builtin.Overload
		most := 0
		for _, f := range list {
			n := 0
			for i, a := range args {
				if want, _ := f.Arg(i); fits(i, a.Typ.Plain(), want) {
					n++
				}
			}
			if n > most {
				best, most = nil, n
			}
			if n == most {
				best = append(best, f)
			}
		}
		list = best
	}
	keepBest(func(_ int, has, want types.Type) bool { return has.Kind != types.Unknown && has == want })
	keepBest(func(_ int, has, want types.Type) bool {
		return has.Kind != types.Unknown && (has == want || isPreferred(want) && has.Category() == want.Category())
	})
	// Where a function takes a regclass, its overloads for text and oid only stand for PostgreSQL's implicit casts.
	if !slices.ContainsFunc(list, takesArray) {
		keepBest(func(_ int, has, want types.Type) bool {
			return has.Kind == types.Unknown && want.Kind == types.Regclass
		})
	}
	if categories, ok := unknownCategories(list, args); ok {
		keepBest(func(i int, _, want types.Type) bool { return want.Category() == categories[i] })
		keepBest(func(i int, _, want types.Type) bool { return want.Category() == categories[i] && isPreferred(want) })
		// The overloads for each kind of array stand for one polymorphic function, which takes text if nothing decides.
		keepBest(func(i int, _, want types.Type) bool {
			return categories[i] != 0 && want == types.ArrayOf(types.Of(types.Text))
		})
	}
	if known, ok := onlyKnownType(args); ok && len(list) > 1 {
		list = slices.DeleteFunc(list, func(f *builtin.Overload) bool {
			return slices.ContainsFunc(f.Args, func(want types.Type) bool { return !builtin.Converts(known, want, builtin.Implicitly) })
		})
	}
	if len(list) != 1 {
		return nil
	}
	return list[0]
}

// isShortcut reports whether PostgreSQL lacks an overload, and has a cast in its place: that of integers to double
// precision, or date(text).
func isShortcut(f *builtin.Overload) bool {
	if f.Ret == types.Of(types.Date) {
		return len(f.Args) == 1 && f.Args[0].IsText()
	}
	return f.Ret == types.Of(types.Float8) && !slices.ContainsFunc(f.Args, func(t types.Type) bool { return !t.IsInteger() })
}

func takesArray(f *builtin.Overload) bool {
	return f.Ret.Array || slices.ContainsFunc(f.Args, func(t types.Type) bool { return t.Array })
}

// isPreferred reports whether a type is a preferred one of its category.
func isPreferred(t types.Type) bool {
	switch t.Kind {
	case types.Bool, types.Float8, types.OID, types.Text, types.TimestampTZ, types.IntervalKind, types.Inet:
		return !t.Array
	}
	return false
}

// unknownCategories returns the category of each argument without a type, and 0 for the others. That is the category of
// strings if an overload takes one there, or else the one that all agree on. ok is false if they do not.
func unknownCategories(list []*builtin.Overload, args []*Node) (categories []byte, ok bool) {
	const text = 'S'
	categories = make([]byte, len(args))
	for i, a := range args {
		if a.Typ.Kind != types.Unknown {
			continue
		}
		var taken []byte
		for _, f := range list {
			want, _ := f.Arg(i)
			taken = append(taken, want.Category())
		}
		switch {
		case slices.Contains(taken, text):
			categories[i] = text
		case len(slices.Compact(taken)) == 1:
			categories[i] = taken[0]
		default:
			return nil, false
		}
	}
	return categories, true
}

// onlyKnownType returns the type of the arguments that have one, if there are some and they agree.
func onlyKnownType(args []*Node) (known types.Type, ok bool) {
	for _, a := range args {
		switch t := a.Typ.Plain(); {
		case t.Kind == types.Unknown:
		case ok && t != known:
			return known, false
		default:
			known, ok = t, true
		}
	}
	return known, ok
}
