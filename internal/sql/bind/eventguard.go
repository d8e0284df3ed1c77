package bind

// A row of graven.events does not always decide a condition: the event may have another time, and a line that is not JSON may have
// a field. So the binder widens the condition to the rows for which it may hold, and adds a guard. The guard fails the statement at
// a row that meets only the wide condition. Both are expressions of the engine, so every plan gives the same result.

import (
	"fmt"
	"slices"
	"unicode/utf8"

	"graven/internal/sql/builtin"
	"graven/internal/sql/syntax"
	"graven/internal/sql/types"
)

// eventGuard widens the condition of one WHERE or ON.
type eventGuard struct {
	*Binder
	scope  *Scope
	tables []*guardedTable
}

// guardedTable is a graven.events of the scope, and what the condition asks of it.
type guardedTable struct {
	needleFinder
	byTime, byField, byLine bool
	bounds                  []eventBound // that every row must meet
}

// guardEvents returns the condition to bind in place of x, which has been checked.
func (b *Binder) guardEvents(x syntax.Expr, s *Scope) (_ syntax.Expr, changed bool) {
	g := &eventGuard{Binder: b, scope: s}
	for _, r := range s.Relations {
		if r.Events != nil {
			g.tables = append(g.tables, &guardedTable{needleFinder: needleFinder{Binder: b, table: r.Events, scope: s}})
		}
	}
	if g.tables == nil || b.Inferring() {
		return x, false
	}
	var wide, exact []syntax.Expr
	for _, part := range conjunctsOf(x) {
		// The guard evaluates a widened part again.
		if n, err := b.Expr(part, s); err == nil && !n.Volatile && !n.Wild {
			if may := g.mayBe(part, true); may != nil {
				g.noteBound(part)
				part, exact = may, append(exact, part)
			}
		}
		wide = append(wide, part)
	}
	if exact == nil {
		return x, false
	}
	var sure, refusals []syntax.Expr
	for _, t := range g.tables {
		if t.byTime {
			sure = append(sure, isNull(t.table.Span))
		}
		if t.byField || t.byLine {
			sure = append(sure, isNull(t.table.Unread))
		}
		if t.byTime || t.byField || t.byLine {
			refusals = append(refusals, t.refusal())
		}
	}
	yes := &syntax.Const{Kind: syntax.BoolConst, Text: "true"}
	return connected("and", append(slices.Clip(wide), &syntax.Case{When: []syntax.When{
		{If: connected("and", sure...), Then: yes},
		{If: connected("and", exact...), Then: yes},
		{If: connected("and", wide...), Then: connected("or", refusals...)}, // the engine may test the guard first
	}})...), true
}

// guardedCondition is [Binder.Condition] for a WHERE or an ON.
func (b *Binder) guardedCondition(x syntax.Expr, s *Scope, where string) (*Node, error) {
	n, err := b.Condition(x, s, where)
	if err != nil {
		return nil, err
	}
	if guarded, changed := b.guardEvents(x, s); changed {
		return b.Condition(guarded, s, where)
	}
	return n, nil
}

// conjunctsOf returns the conditions that must all hold.
func conjunctsOf(x syntax.Expr) []syntax.Expr {
	x = withoutBetween(x)
	if and, is := x.(*syntax.Binary); is && and.Op == "and" {
		return slices.Concat(conjunctsOf(and.L), conjunctsOf(and.R))
	}
	return []syntax.Expr{x}
}

func withoutBetween(x syntax.Expr) syntax.Expr {
	if between, is := x.(*syntax.Between); is {
		return comparisonsOf(between)
	}
	return x
}

// mayBe returns a condition that holds if x has a truth value, or could have it. It returns nil if the row decides x.
func (g *eventGuard) mayBe(x syntax.Expr, truth bool) syntax.Expr {
	switch y := withoutBetween(usualForm(x)).(type) {
	case *syntax.Unary:
		if y.Op == "not" {
			return g.mayBe(y.X, !truth)
		}
	case *syntax.Binary:
		if y.Op == "and" || y.Op == "or" {
			return g.mayBeBoth(y, truth)
		}
		if may := g.timeMayBe(y, truth); may != nil {
			return may
		}
	case *syntax.In:
		if may := g.timeMayBeIn(y, truth); may != nil {
			return may
		}
	}
	if !truth { // no value is wanted
		return nil
	}
	for _, t := range g.tables {
		if hidden := hiddenValue(x, t.hides); hidden != nil {
			t.byField = true
			return connected("or", x, connected("and", isNotNull(t.table.Unread), hidden))
		}
		if hidden := hiddenValue(x, t.inLatin1); hidden != nil {
			t.byLine = true
			return connected("or", x, hidden)
		}
	}
	return nil
}

// mayBeBoth is [eventGuard.mayBe] for AND and OR.
func (g *eventGuard) mayBeBoth(x *syntax.Binary, truth bool) syntax.Expr {
	sides := []syntax.Expr{g.mayBe(x.L, truth), g.mayBe(x.R, truth)}
	if sides[0] == nil && sides[1] == nil {
		return nil
	}
	for i, side := range []syntax.Expr{x.L, x.R} {
		if sides[i] == nil {
			sides[i] = having(side, truth)
		}
	}
	if (x.Op == "and") == truth {
		return connected("and", sides...)
	}
	return connected("or", sides...)
}

// refusal returns the expression that fails with the reason why the row is undecided. It is false for a row that is not.
func (t *guardedTable) refusal() syntax.Expr {
	args := []*Node{t.table.Batch.node(0), t.table.Number.node(0), t.table.Time.node(0), t.table.Span.node(0), t.table.Unread.node(0)}
	name := fmt.Sprint("refusal of ", t.table.Span.Text, t.byTime, t.byField, t.byLine)
	first := len(args)
	for _, bound := range t.bounds {
		args, name = append(args, bound.value), name+bound.op
	}
	n := Apply(name, types.Of(types.Bool), func(_ *builtin.Env, values []any) (any, error) {
		batch, _ := values[0].(string)
		number, _ := values[1].(int64)
		at, _ := values[2].(int64)
		span, _ := values[3].([]byte)
		line, _ := values[4].([]byte)
		within := t.within(values[first:])
		switch inTime := !t.byTime || span == nil || within.Has(at); {
		case t.byLine && inTime && !utf8.Valid(line):
			return nil, latin1Line(batch, number, t.byField)
		case t.byField && inTime && line != nil:
			return nil, unreadLine(batch, number, line)
		case t.byTime && within.Touches(span):
			return nil, within.Refusal(batch, number)
		}
		return false, nil
	}, args...)
	n.Lenient = true
	return checked{n}
}

// connected returns a balanced tree, because the engine limits how deep expressions nest.
func connected(op string, parts ...syntax.Expr) syntax.Expr {
	if len(parts) == 1 {
		return parts[0]
	}
	return &syntax.Binary{Op: op, L: connected(op, parts[:len(parts)/2]...), R: connected(op, parts[len(parts)/2:]...)}
}

func having(x syntax.Expr, truth bool) syntax.Expr {
	if truth {
		return x
	}
	return &syntax.Unary{Op: "not", X: x}
}

func isNull(a *Attribute) syntax.Expr { return &syntax.Is{X: checked{a.node(0)}, What: "null"} }

func isNotNull(a *Attribute) syntax.Expr {
	return &syntax.Is{X: checked{a.node(0)}, What: "null", Not: true}
}
