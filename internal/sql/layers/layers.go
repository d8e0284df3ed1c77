// Package layers writes one SELECT of PostgreSQL as nested SELECTs of SQLite.
//
// PostgreSQL evaluates a SELECT in fixed steps: FROM and WHERE, grouping, windows, set-returning functions, DISTINCT,
// ORDER BY, and the remaining output columns. SQLite lacks some of these steps, and its optimizer copies expressions
// between the others. A [Stack] gives each step that needs it a subquery of its own, called a layer.
//
// Expressions are SQLite text in which every column is a [Ref] such as r3.c1. A layer can define further references,
// such as r9.a1 for count(*). A reference is replaced by its definition in the layer that defines it. In the layers
// above, it becomes a column that is passed up. References to other queries are left alone. For example,
//
//	s := layers.New(" FROM t AS r1", 1, 1, alias)
//	s.Define("r9.v1", "random()")
//	s.Fence()
//	s.Select("r9.v1-r9.v1")
//
// gives SELECT r2.c1-r2.c1 FROM (SELECT random() AS c1 FROM t AS r1 LIMIT -1 OFFSET 0) AS r2.
//
// Invariant: relation numbers are unique within a statement.
package layers

import (
	"strconv"
	"strings"
)

// Barrier ends a subquery that SQLite must neither merge into the query around it nor push conditions into. See the
// rules for flattening and push-down in https://www.sqlite.org/optoverview.html. Rows are still produced on demand.
const Barrier = " LIMIT -1 OFFSET 0"

// Stack is a SELECT under construction. Its methods change the top layer. It is for one goroutine.
type Stack struct {
	layers      []*layer
	first, last int
	alias       func() string
}

type layer struct {
	defs          map[string]string
	from          string // of the bottom layer
	before, after string // around the layer below
	clauses       string
	alias         string
	aggregate     bool
	fenced        bool
}

// New starts a stack with a FROM clause, which may be empty. The clause introduces the relations with the numbers
// first to last. alias returns an unused relation name.
func New(from string, first, last int, alias func() string) *Stack {
	return &Stack{layers: []*layer{{from: from}}, first: first, last: last, alias: alias}
}

func (s *Stack) top() *layer { return s.layers[len(s.layers)-1] }

// Define makes ref stand for an expression that the top layer computes.
func (s *Stack) Define(ref, text string) {
	l := s.top()
	if l.defs == nil {
		l.defs = map[string]string{}
	}
	l.defs[ref] = text
}

// Clause appends a WHERE, GROUP BY, HAVING or ORDER BY clause. It starts with a space.
func (s *Stack) Clause(text string) { s.top().clauses += text }

// Join puts text before and after the layer below in the FROM clause. Call it after Push or Fence.
func (s *Stack) Join(before, after string) { s.top().before, s.top().after = before, after }

// Aggregate makes the top layer return one row even if none of its aggregates is used. Call Push or Fence after it.
func (s *Stack) Aggregate() { s.top().aggregate = true }

// Push starts a new layer. SQLite may merge it with the one below where that gives the same rows.
func (s *Stack) Push() {
	s.top().alias = s.alias()
	s.layers = append(s.layers, &layer{})
}

// Fence starts a new layer that SQLite keeps separate. The definitions below it are evaluated once for each row, and
// the rows keep their order.
func (s *Stack) Fence() {
	s.top().fenced = true
	s.Push()
}

// Select returns the whole query. list is what follows the word SELECT in the top layer.
func (s *Stack) Select(list string) string { return s.write(len(s.layers)-1, list) }

// below reports whether a reference comes from a layer under layer i.
func (s *Stack) below(i int, r Ref) bool {
	for _, l := range s.layers[:i] {
		if _, ok := l.defs[r.Text]; ok {
			return true
		}
	}
	return i > 0 && r.Relation >= s.first && r.Relation <= s.last
}

func (s *Stack) write(i int, list string) string {
	l := s.layers[i]
	if i == 0 && l.defs == nil {
		return "SELECT " + list + l.from + l.clauses
	}
	var passed []string
	columns := map[string]string{}
	var resolve func(r Ref) string
	resolve = func(r Ref) string {
		if text, ok := l.defs[r.Text]; ok {
			return Rewrite(text, resolve)
		}
		if !s.below(i, r) {
			return r.Text
		}
		if columns[r.Text] == "" {
			name := "c" + strconv.Itoa(len(passed)+1)
			passed, columns[r.Text] = append(passed, r.Text+" AS "+name), s.layers[i-1].alias+"."+name
		}
		return columns[r.Text]
	}
	list, after, clauses := Rewrite(list, resolve), Rewrite(l.after, resolve), Rewrite(l.clauses, resolve)
	if i == 0 {
		return "SELECT " + list + l.from + clauses
	}
	under := s.layers[i-1]
	if under.aggregate && !under.definesAny(columns) {
		passed = append(passed, "count(*)")
	}
	if passed == nil {
		passed = []string{"1"}
	}
	inner := s.write(i-1, strings.Join(passed, ","))
	if under.fenced {
		inner += Barrier
	}
	return "SELECT " + list + " FROM " + l.before + "(" + inner + ") AS " + under.alias + after + clauses
}

func (l *layer) definesAny(refs map[string]string) bool {
	for ref := range refs {
		if _, ok := l.defs[ref]; ok {
			return true
		}
	}
	return false
}
