package bind

// The engine tells a table only about comparisons of plain columns. So the binder derives from WHERE which bytes a line of
// graven.events must have, and passes them as a comparison with a further column. The engine still applies the whole WHERE.

import (
	"encoding/json"
	"slices"

	"graven/internal/sql/builtin"
	"graven/internal/sql/fastpath"
	"graven/internal/sql/needle"
	"graven/internal/sql/syntax"
	"graven/internal/sql/types"
	"graven/internal/util/slicex"
)

// EventTable is a relation that is graven.events. The binder fills in what the table may rely on.
type EventTable struct {
	Time, Earliest, Latest, Event, Line, Batch, Number *Attribute
	// Only the engine has the next three columns. Span is the result of [EncodeSpan], or NULL if the event's time is certain. Unread
	// is the bytes of the line, or NULL if that is a JSON object in UTF-8.
	Span, Unread *Attribute
	// Needles is the column that takes a bound: the JSON of [needle.Groups]. Its value must be greater than every text, so that
	// the comparison holds whether or not the table has used it.
	Needles string

	Caseless bool     // some needles come from ILIKE
	Limited  bool     // the SELECT has a LIMIT
	Members  []string // unless it is nil, the SELECT reads only these members of Event
}

// EngineColumn returns a column of a relation that no query can name.
func (r *Relation) EngineColumn(text string, t types.Type) *Attribute {
	return &Attribute{Typ: t, Text: text, of: r, Hidden: true}
}

// needles computes the needles of a condition from the values of its nodes.
type needles func(values []any) needle.Groups

// needleFinder looks at the conditions on one relation.
type needleFinder struct {
	*Binder
	table  *EventTable
	scope  *Scope
	values []*Node
}

// eventConditions returns conditions for the engine, each beginning with AND, that pass needles to graven.events.
func (b *Binder) eventConditions(where syntax.Expr, s *Scope) (text string) {
	for _, r := range s.Relations {
		if r.Events == nil || r.outer { // a row of NULLs from an outer join has no such column
			continue
		}
		f := &needleFinder{Binder: b, table: r.Events, scope: s}
		find := f.condition(where)
		if find == nil || !b.take(fastpath.EventNeedles) {
			continue
		}
		bound := Apply("needles of "+r.Events.Needles, types.Of(types.Text), func(_ *builtin.Env, values []any) (any, error) {
			text, err := json.Marshal(find(values))
			return string(text), err
		}, f.values...)
		bound.Lenient = true
		text += " AND " + r.Events.Needles + " >= " + b.Emit(bound)
	}
	return text
}

// condition returns nil if a condition says nothing about the bytes of a line.
func (f *needleFinder) condition(x syntax.Expr) needles {
	switch x := usualForm(x).(type) {
	case *syntax.Binary:
		switch x.Op {
		case "and":
			return combined(needle.All, slices.DeleteFunc([]needles{f.condition(x.L), f.condition(x.R)}, isUnknown))
		case "or":
			return combined(needle.Any, []needles{f.condition(x.L), f.condition(x.R)})
		case "=":
			if find := f.comparison("=", x.L, x.R); find != nil {
				return find
			}
			return f.comparison("=", x.R, x.L)
		}
		return f.comparison(x.Op, x.L, x.R)
	case *syntax.In:
		if x.Not || len(x.List) >= LongList {
			return nil
		}
		var list []needles
		for _, value := range x.List {
			list = append(list, f.comparison("=", x.X, value))
		}
		return combined(needle.Any, list)
	case *syntax.Quantified:
		if x.Op == "=" && !x.All && x.Query == nil {
			return f.comparison("any", x.L, x.R)
		}
	}
	return nil
}

func isUnknown(n needles) bool { return n == nil }

func combined(combine func(...needle.Groups) needle.Groups, parts []needles) needles {
	if len(parts) == 0 || slices.ContainsFunc(parts, isUnknown) {
		return nil
	}
	return func(values []any) needle.Groups {
		groups := slicex.Map(parts, func(part needles) needle.Groups { return part(values) })
		return combine(groups...)
	}
}

// comparison is for an operator between a part of the line and a value that does not depend on the row.
func (f *needleFinder) comparison(op string, part, value syntax.Expr) needles {
	equals, contains, kind := needle.Line, needle.Line, types.Text
	switch isPart, asText := f.partOfEvent(part); {
	case isPart && asText:
		equals, contains = needle.Field, needle.FieldContains
	case isPart:
		equals, kind = needle.Document, types.JSONB
	case !f.isColumn(part, f.table.Line):
		return nil
	}
	of := equals
	switch {
	case op == "like" && kind == types.Text:
		of = func(pattern string) needle.Groups { return needle.Like(pattern, contains) }
	case op == "ilike" && kind == types.Text:
		of = func(pattern string) needle.Groups { return needle.Like(pattern, needle.Caseless(contains)) }
		f.table.Caseless = true
	case op != "=" && op != "any" && (op != "@>" || kind != types.JSONB):
		return nil
	}
	n := f.settled(value, types.Type{Kind: kind, Array: op == "any"})
	if n == nil {
		return nil
	}
	f.values = append(f.values, n)
	at := len(f.values) - 1
	return func(values []any) needle.Groups { return needlesOfValue(values[at], of) }
}

// needlesOfValue takes a text, an array of which one element applies, or NULL.
func needlesOfValue(value any, of func(string) needle.Groups) needle.Groups {
	switch value := value.(type) {
	case string:
		return of(value)
	case []any:
		var each []needle.Groups
		for _, element := range value {
			each = append(each, needlesOfValue(element, of))
		}
		return needle.Any(each...)
	}
	return nil
}

// readsRows reports whether an expression has a column or a query.
func readsRows(x syntax.Expr) (reads bool) {
	syntax.Walk(x, func(x any) bool {
		switch x.(type) {
		case *syntax.Query, *syntax.Column:
			reads = true
		}
		return !reads
	})
	return reads
}

// settled returns an expression as a value of a type, or nil if it has another type or needs the engine.
func (f *needleFinder) settled(x syntax.Expr, t types.Type) *Node {
	if readsRows(x) {
		return nil
	}
	n, err := f.Expr(x, f.scope)
	if err != nil || !n.Settled() || n.Wild || n.Volatile {
		return nil
	}
	if n.IsConst && n.Typ.Kind == types.Unknown {
		if n, err = f.Cast(n, t, builtin.Implicitly); err != nil {
			return nil
		}
	}
	sameKind := n.Typ.Kind == t.Kind || n.Typ.Kind == types.Varchar && t.Kind == types.Text
	if !sameKind || n.Typ.Array != t.Array {
		return nil
	}
	return n
}

// partOfEvent reports whether an expression is the column event or a part of it, and whether that part is read as text.
func (f *needleFinder) partOfEvent(x syntax.Expr) (isPart, asText bool) {
	step, is := x.(*syntax.Binary)
	if !is {
		return f.isColumn(x, f.table.Event), false
	}
	if isPart, asText := f.partOfEvent(step.L); !isPart || asText {
		return false, false
	}
	return slices.Contains([]string{"->", "->>", "#>", "#>>"}, step.Op), step.Op == "->>" || step.Op == "#>>"
}

func (f *needleFinder) isColumn(x syntax.Expr, a *Attribute) bool {
	name, is := x.(*syntax.Column)
	if !is {
		return false
	}
	n, err := f.column(name.Name, f.scope)
	return err == nil && n.isColumn() && n.Text == a.Text
}
