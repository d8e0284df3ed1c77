// Package refs finds and replaces the names of relations and types in the text of a stored expression or query.
//
// The catalogue keeps defaults, checks, index keys and views as SQL text. That text must mean the same in every
// session, so each name outside the schema public is stored with its schema. It must also follow when an object is
// renamed. Both are done by [Replace]:
//
//	text, err = refs.Replace(text, refs.Expression, func(r refs.Ref) (string, error) {
//		if r.Kind == refs.Type && r.Name == "side" {
//			return "books.side", nil
//		}
//		return "", nil
//	})
package refs

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"graven/internal/sql/syntax"
	"graven/internal/sql/types"
)

// Form says what a text is.
type Form bool

// The forms.
const (
	Expression Form = false
	Query      Form = true
)

// Kind says how a text refers to an object.
type Kind int

// The kinds.
const (
	Relation Kind = iota // a table or view after FROM that is no WITH query
	Function             // a function after FROM, such as the difference of a table
	Type                 // a type that is not built in
	Regclass             // a string that names a relation, as in nextval('s') and 's'::regclass
)

// Ref is one name in a text.
type Ref struct {
	Kind   Kind
	Schema string // empty if the text names none
	Name   string

	at   int
	cast bool // a Regclass string is followed by its cast
}

// Find returns the names in a text, from left to right. Text that is empty or cannot be parsed has none.
func Find(text string, form Form) []Ref {
	f := &finder{}
	if form == Query {
		if list, err := syntax.Parse(text); err == nil && len(list) == 1 {
			f.walk(list[0].Statement, nil)
		}
	} else if x, err := syntax.ParseExpr(text); err == nil {
		f.offset = len("select ")
		f.walk(x, nil)
	}
	slices.SortFunc(f.found, func(a, b Ref) int { return cmp.Compare(a.at, b.at) })
	return slices.Compact(f.found)
}

// Replace returns a text with other names. with returns the new name as SQL spells it, or "" to keep the old one.
func Replace(text string, form Form, with func(Ref) (string, error)) (string, error) {
	for _, r := range slices.Backward(Find(text, form)) {
		name, err := with(r)
		if err != nil {
			return "", err
		}
		if name == "" {
			continue
		}
		if r.Kind == Regclass {
			if name = "'" + strings.ReplaceAll(name, "'", "''") + "'"; !r.cast {
				name += "::regclass"
			}
		}
		text = text[:r.at] + name + text[syntax.NameEnd(text, r.at):]
	}
	return text, nil
}

type finder struct {
	offset int // of the text in what was parsed
	found  []Ref
}

func (f *finder) add(kind Kind, schema, name string, at int, cast bool) {
	f.found = append(f.found, Ref{Kind: kind, Schema: schema, Name: name, at: at - f.offset, cast: cast})
}

// walk collects the names in a tree. with holds the names of the WITH queries in scope.
func (f *finder) walk(tree any, with map[string]bool) {
	syntax.Walk(tree, func(x any) bool {
		switch x := x.(type) {
		case *syntax.Query:
			if len(x.With) > 0 {
				f.query(x, with)
				return false
			}
		case *syntax.TableRef:
			if n := x.Name; n.Schema != "" || !with[n.Name] {
				f.add(Relation, n.Schema, n.Name, n.At, false)
			}
		case *syntax.FuncRef:
			f.add(Function, x.Call.Name.Schema, x.Call.Name.Name, x.Call.Name.At, false)
			for _, t := range x.Types {
				f.typeName(t)
			}
		case *syntax.Cast:
			if f.typeName(x.Type); x.Type == types.Of(types.Regclass) {
				f.regclass(x.X, true)
			}
		case *syntax.Call:
			if len(x.Args) > 0 && slices.Contains([]string{"nextval", "currval", "setval"}, x.Name.Name) {
				f.regclass(x.Args[0], false)
			}
		}
		return true
	})
}

// query walks a query with WITH. A WITH query sees those before it, and under RECURSIVE all of them.
func (f *finder) query(q *syntax.Query, outer map[string]bool) {
	with := map[string]bool{}
	maps.Copy(with, outer)
	for _, c := range q.With {
		with[c.Name] = with[c.Name] || q.Recursive
	}
	for _, c := range q.With {
		if c.Query != nil {
			f.walk(c.Query, with)
		}
		with[c.Name] = true
	}
	rest := *q
	rest.With = nil
	f.walk(&rest, with)
}

func (f *finder) typeName(t types.Type) {
	if t.Kind == types.Unresolved {
		f.add(Type, t.Def.Schema, t.Def.Name, t.Def.At, false)
	}
}

func (f *finder) regclass(x syntax.Expr, cast bool) {
	c, ok := x.(*syntax.Const)
	if !ok || c.Kind != syntax.StringConst || strings.Trim(c.Text, "0123456789") == "" {
		return
	}
	if n, err := syntax.ParseName(c.Text); err == nil {
		f.add(Regclass, n.Schema, n.Name, c.At, cast)
	}
}
