package bind

// The part of an [eventGuard] that widens bounds on the column time to the ends of an event's span.

import (
	"cmp"
	"encoding/binary"
	"slices"
	"strings"
	"time"

	"graven/internal/format/record/retention"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/types"
)

// SpanEnds returns the first and the last timestamptz of a range of times.
func SpanEnds(d retention.Dates) (first, last int64) {
	first, last = types.InfinitePast, types.InfiniteFuture
	if !d.From.IsZero() {
		first = types.Moment(d.From.Truncate(time.Microsecond))
	}
	if !d.Before.IsZero() {
		last = types.Moment(d.Before.Add(-1).Truncate(time.Microsecond))
	}
	return first, last
}

// EncodeSpan returns the value of [EventTable.Span], which has the ends of each range.
func EncodeSpan(span []retention.Dates) (value []byte) {
	for _, d := range span {
		first, last := SpanEnds(d)
		value = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(value, uint64(first)), uint64(last))
	}
	return value
}

// Times are the values of timestamptz from First to Last.
type Times struct{ First, Last int64 }

// AllTimes returns the times without a bound.
func AllTimes() Times { return Times{types.InfinitePast, types.InfiniteFuture} }

// Narrow keeps the times that meet a comparison with a value.
func (t *Times) Narrow(op string, value int64) {
	if op == ">" && value != types.InfiniteFuture {
		value++
	} else if op == "<" && value != types.InfinitePast {
		value--
	}
	if op[0] != '<' {
		t.First = max(t.First, value)
	}
	if op[0] != '>' {
		t.Last = min(t.Last, value)
	}
}

// Has reports whether a time is among them.
func (t Times) Has(at int64) bool { return t.First <= at && at <= t.Last }

// Touches reports whether they include a time of a result of [EncodeSpan].
func (t Times) Touches(span []byte) bool {
	for ends := range slices.Chunk(span, 16) {
		if max(t.First, int64(binary.BigEndian.Uint64(ends))) <= min(t.Last, int64(binary.BigEndian.Uint64(ends[8:]))) {
			return true
		}
	}
	return false
}

// Refusal returns the error for an event whose time is not among them, but could be.
func (t Times) Refusal(batch string, number int64) error {
	spell := func(at int64) string {
		return "'" + time.UnixMicro(at-types.Moment(time.Unix(0, 0))).UTC().Format("2006-01-02 15:04:05.999999Z") + "'"
	}
	var instead []string
	if types.InfinitySign(t.First) == 0 {
		instead = append(instead, "latest >= "+spell(t.First))
	}
	if types.InfinitySign(t.Last) == 0 && (t.Last+1)%1e6 == 0 {
		instead = append(instead, "earliest < "+spell(t.Last+1))
	} else if types.InfinitySign(t.Last) == 0 {
		instead = append(instead, "earliest <= "+spell(t.Last))
	}
	err := sqlstate.New(sqlstate.DataException, "the condition on time would leave out an event whose time is uncertain, and may meet it; write %s instead",
		cmp.Or(strings.Join(instead, " AND "), "latest >= START AND earliest < END"))
	err.Detail = eventPlace(batch, number)
	err.Hint = "The columns earliest and latest have the range of times that an event may have. For only the events that are certainly within, " +
		"write earliest >= START AND latest < END."
	return err
}

// eventBound compares the column time with a timestamptz.
type eventBound struct {
	op    string
	value *Node
}

// within returns the times that meet the table's bounds, given their values.
func (t *guardedTable) within(values []any) Times {
	times := AllTimes()
	for i, bound := range t.bounds {
		if value, is := values[i].(int64); is {
			times.Narrow(bound.op, value)
		}
	}
	return times
}

var (
	mirroredOps = map[string]string{"=": "=", "<": ">", "<=": ">=", ">": "<", ">=": "<="}
	negatedOps  = map[string]string{"<>": "=", "<": ">=", "<=": ">", ">": "<=", ">=": "<"}
)

// noteBound takes note of a condition that compares the column time itself. A span can have gaps, which only these bounds show.
func (g *eventGuard) noteBound(x syntax.Expr) {
	c, is := x.(*syntax.Binary)
	if !is || mirroredOps[c.Op] == "" {
		return
	}
	for _, t := range g.tables {
		op, other := c.Op, c.R
		if t.isColumn(c.R, t.table.Time) {
			op, other = mirroredOps[op], c.L
		} else if !t.isColumn(c.L, t.table.Time) {
			continue
		}
		value, err := g.Expr(&syntax.Cast{X: other, Type: types.Of(types.TimestampTZ)}, g.scope)
		if err == nil && g.endsOf(other).tables == nil {
			t.bounds = append(t.bounds, eventBound{op, value})
		}
	}
}

// ends are the least and the greatest value that an expression has for the times that its events may have.
type ends struct {
	least, greatest syntax.Expr
	tables          []*guardedTable // whose times it reads
	computed        bool            // it is more than the column
}

// endsOf knows the column time, and the functions of it that keep its order. Any other expression is its own ends.
func (g *eventGuard) endsOf(x syntax.Expr) ends {
	of := func(inner ends, build func(syntax.Expr) syntax.Expr) ends {
		return ends{build(inner.least), build(inner.greatest), inner.tables, true}
	}
	var e ends
	switch x := x.(type) {
	case *syntax.Column:
		for _, t := range g.tables {
			if t.isColumn(x, t.table.Time) {
				e = ends{least: checked{t.table.Earliest.node(x.At)}, greatest: checked{t.table.Latest.node(x.At)}, tables: []*guardedTable{t}}
			}
		}
	case *syntax.Cast:
		if slices.Contains([]types.Kind{types.Date, types.Timestamp, types.TimestampTZ}, x.Type.Kind) {
			e = of(g.endsOf(x.X), func(end syntax.Expr) syntax.Expr { return &syntax.Cast{X: end, Type: x.Type, At: x.At} })
		}
	case *syntax.Call:
		if keepsOrder(x) {
			e = of(g.endsOf(x.Args[1%len(x.Args)]), func(end syntax.Expr) syntax.Expr {
				call := *x
				call.Args = slices.Clone(x.Args)
				call.Args[1%len(x.Args)] = end
				return &call
			})
		}
	case *syntax.Binary:
		if x.Op != "+" && x.Op != "-" {
			break
		}
		l, r := g.endsOf(x.L), g.endsOf(x.R)
		if l.tables == nil && r.tables == nil {
			break
		}
		if x.Op == "-" {
			r.least, r.greatest = r.greatest, r.least
		}
		if n, err := g.Expr(x, g.scope); err == nil && !n.Typ.IsInteger() { // a difference of dates has no infinite value
			e = ends{compare(x.Op, l.least, r.least), compare(x.Op, l.greatest, r.greatest), slices.Concat(l.tables, r.tables), true}
		}
	}
	if e.tables == nil {
		return ends{least: x, greatest: x}
	}
	return e
}

// keepsOrder reports whether a call grows with its second argument, or with its only one.
func keepsOrder(x *syntax.Call) bool {
	if len(x.Args) == 0 || x.Names != nil || x.Name.Schema != "" && x.Name.Schema != "pg_catalog" {
		return false
	}
	switch x.Name.Name {
	case "date", "date_trunc", "date_bin", "timezone":
		return true
	case "extract", "date_part":
		field, is := x.Args[0].(*syntax.Const)
		return is && slices.Contains([]string{"year", "epoch"}, strings.ToLower(field.Text))
	}
	return false
}

func compare(op string, l, r syntax.Expr) syntax.Expr { return &syntax.Binary{Op: op, L: l, R: r} }

// timeMayBe is [eventGuard.mayBe] for a comparison. A plain bound becomes one on earliest or latest, which the table can search.
func (g *eventGuard) timeMayBe(x *syntax.Binary, truth bool) syntax.Expr {
	op := x.Op
	if !truth {
		op = negatedOps[op]
	}
	if mirroredOps[op] == "" {
		return nil
	}
	l, r := g.endsOf(x.L), g.endsOf(x.R)
	tables := slices.Concat(l.tables, r.tables)
	// An equality with other rows is a join or a lookup, and names no dates.
	if tables == nil || op == "=" && (l.tables == nil || readsRows(x.R)) && (r.tables == nil || readsRows(x.L)) {
		return nil
	}
	may := compare(op, l.least, r.greatest)
	if op == "=" {
		may = connected("and", compare("<=", l.least, r.greatest), compare(">=", l.greatest, r.least))
	} else if op[0] == '>' {
		may = compare(op, l.greatest, r.least)
	}
	var uncertain []syntax.Expr
	for _, t := range tables {
		t.byTime, uncertain = true, append(uncertain, isNotNull(t.table.Span))
	}
	if !l.computed && !r.computed {
		return may
	}
	return connected("or", having(x, truth), connected("and", connected("or", uncertain...), may)) // local time can go back
}

// timeMayBeIn is [eventGuard.mayBe] for a list of values.
func (g *eventGuard) timeMayBeIn(x *syntax.In, truth bool) syntax.Expr {
	if x.Not == truth || x.Query != nil || len(x.List) >= LongList || slices.ContainsFunc(x.List, readsRows) || g.endsOf(x.X).tables == nil {
		return nil
	}
	var each []syntax.Expr
	for _, value := range x.List {
		each = append(each, g.timeMayBe(&syntax.Binary{Op: "=", L: x.X, R: value, At: x.At}, true))
	}
	return connected("or", each...)
}
