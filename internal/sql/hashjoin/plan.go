package hashjoin

import (
	"slices"
	"strconv"
	"strings"

	"graven/internal/sql/engine"
	"graven/internal/sql/fastpath"
)

// plan is a way to the rows with at least one equality that a hash table could serve.
type plan struct {
	inner   string         // the source's plan
	own     int            // how many arguments that takes; the others are equalities that it ignores
	limits  []engine.Limit // what each argument is
	order   []engine.Order // that the rows must have
	columns uint64         // as in [engine.Question]
	unique  bool
	exact   bool // the source's limits are not tested again
}

// argument returns which argument of a function a hidden column stands for, or -1.
func (p *plan) argument(column int) int {
	if !p.exact {
		return -1
	}
	return slices.Index(p.limits[:p.own], engine.Limit{Column: column, Op: "="})
}

// The text of a plan is the source's, a bar, and numbers.
const bar = "|"

var ops = []string{"=", "is", "is null", "is not null", "<", "<=", ">", ">="}

func (p *plan) String() string {
	flag := map[bool]int{true: 1}
	text := strconv.AppendUint([]byte(p.inner+bar), p.columns, 10)
	numbers := []int{p.own, flag[p.unique], flag[p.exact], len(p.limits)}
	for _, l := range p.limits {
		numbers = append(numbers, l.Column, slices.Index(ops, l.Op))
	}
	for _, o := range p.order {
		numbers = append(numbers, o.Column, flag[o.Desc])
	}
	for _, n := range numbers {
		text = strconv.AppendInt(append(text, ','), int64(n), 10)
	}
	return string(text)
}

func parsePlan(text string) *plan {
	p := &plan{}
	p.inner, text, _ = strings.Cut(text, bar)
	next := func() uint64 {
		var field string
		field, text, _ = strings.Cut(text, ",")
		n, _ := strconv.ParseUint(field, 10, 64) // String has written it
		return n
	}
	p.columns, p.own, p.unique, p.exact = next(), int(next()), next() == 1, next() == 1
	for range next() {
		p.limits = append(p.limits, engine.Limit{Column: int(next()), Op: ops[next()]})
	}
	for text != "" {
		p.order = append(p.order, engine.Order{Column: int(next()), Desc: next() == 1})
	}
	return p
}

// Explain splits a plan of a [Table] into that of its source, and the columns that only a hash table can search by.
// Words may follow the plan.
func Explain(text string) (inner string, hashed []int) {
	inner, numbers, has := strings.Cut(text, bar)
	if !has {
		return text, nil
	}
	numbers, _, _ = strings.Cut(numbers, " ")
	p := parsePlan(bar + numbers)
	for _, l := range p.limits[p.own:] {
		hashed = append(hashed, l.Column)
	}
	return inner, hashed
}

// hashes reports whether a hash table can serve a limit.
func (t *Table) hashes(l engine.Limit) bool {
	return (l.Op == "=" || l.Op == "is") && (l.Column >= t.Width || l.Column < len(t.Hashes) && t.Hashes[l.Column] != nil)
}

// ask asks the source, with the limits that keep accepts. The others stay in their places, without an operator.
func (t *Table) ask(q engine.Question, keep func(engine.Limit) bool) engine.Choice {
	if t.Width < 63 {
		q.Columns &= 1<<t.Width - 1
	}
	for _, key := range t.Keys {
		q.Columns |= key.Columns
	}
	q.Limits = slices.Clone(q.Limits)
	for i, l := range q.Limits {
		if !keep(l) {
			q.Limits[i] = engine.Limit{}
		}
	}
	return t.Source.Choose(q)
}

// Choose implements [engine.Table].
func (t *Table) Choose(q engine.Question) engine.Choice {
	c := t.ask(q, func(l engine.Limit) bool { return l.Column < t.Width })
	if !engine.Possible(c) {
		return c
	}
	p := &plan{inner: c.Plan, own: len(c.Uses), columns: q.Columns, unique: c.Unique, exact: c.Exact}
	for _, i := range c.Uses {
		p.limits = append(p.limits, q.Limits[i])
	}
	t.refine(&c, p.limits)
	read := max(c.Rows, 1)
	for i, l := range q.Limits {
		if !c.Unique && t.hashes(l) && !slices.Contains(p.limits, l) && t.Space.Switches.Take(fastpath.HashSearch) {
			p.limits, c.Uses, c.Rows = append(p.limits, l), append(c.Uses, i), max(c.Rows/64, 1)
		}
	}
	if t.Estimates.Filtered && len(p.limits) == 0 {
		c.Rows = max(c.Rows/passing, 1)
	}
	if !slices.ContainsFunc(p.limits, t.hashes) {
		return c
	}
	if c.Inexact += len(p.limits) - p.own; len(p.limits) > p.own {
		// SQLite knows no cost that is paid once. A share of the first reading makes it prefer an index. A column with
		// many values is probably searched more often.
		values := t.Estimates.mostValues(p.limits[p.own:])
		c.Rows = max(min(c.Rows, read/values), 1)
		c.Cost = 3*c.Cost*float64(c.Rows)/float64(read) + float64(read)/float64(max(values/64, 16))
	}
	if c.Ordered {
		p.order = q.Order
	}
	c.Plan = p.String()
	return c
}

// whole returns the source's way to all rows, in the order that a plan promises. Its Uses are places among the plan's
// arguments: those of a function, without which there are no rows. ok is false if it is no other way than the plan's.
func (t *Table) whole(p *plan) (c engine.Choice, ok bool) {
	q := engine.Question{Limits: p.limits[:p.own], Order: p.order, Columns: p.columns}
	c = t.ask(q, func(l engine.Limit) bool { return l.Op == "=" && !t.hashes(l) })
	return c, len(c.Uses) < p.own && !p.exact && (c.Ordered || p.order == nil)
}
