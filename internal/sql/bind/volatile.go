package bind

import (
	"database/sql/driver"
	"slices"
	"strconv"
	"strings"

	"graven/internal/sql/builtin"
	"graven/internal/sql/layers"
	"graven/internal/sql/syntax"
	"graven/internal/sql/types"
)

// An expression is volatile if evaluating it twice can be told from evaluating it once, as with random() and
// nextval(). Both the binder and the engine's optimizer copy expressions. This file has the means that keep them from
// copying volatile ones.

// isVolatile reports whether a function is volatile. Some functions depend on the session, so that no plan may keep
// their result, but return the same value throughout a statement. PostgreSQL calls those stable.
func (b *Binder) isVolatile(name string) bool {
	stable := name == "current_setting" || strings.HasPrefix(name, "to_reg")
	return !stable && slices.ContainsFunc(b.host.Functions()[name], func(f *builtin.Overload) bool { return f.Wild })
}

// subquery is a query inside another one.
type subquery struct {
	Text     string
	Columns  []*Attribute
	volatile bool
	constant bool // it is volatile, but uses no column of an outer query, so it runs only once
}

// Subquery writes a query whose columns another query uses. Those of a volatile query are computed once for each
// row, however often they are used.
func (b *Binder) Subquery(q *syntax.Query, outer *Scope) (subquery, error) {
	relations, calls := b.Relations, b.volatiles
	text, columns, err := b.Query(q, outer)
	if err != nil || b.volatiles == calls {
		return subquery{Text: text, Columns: columns}, err
	}
	return subquery{fenced(text), columns, true, !layers.Uses(text, 1, relations)}, nil
}

// in makes an expression whose text contains the query.
func (q subquery) in(t types.Type, text string, over ...*Node) *Node {
	n := Native(t, text, over...)
	n.Volatile = n.Volatile || q.volatile
	return n
}

// fenced keeps the engine from merging a query into the one around it. It is written as a WITH query because the
// engine skips the unused columns of other subqueries.
func fenced(text string) string {
	return "SELECT * FROM (WITH m AS (SELECT * FROM (" + text + ")" + layers.Barrier + ") SELECT * FROM m)"
}

// checked is an expression that has its node already, where a syntax tree is expected.
type checked struct{ node *Node }

// once returns what build makes of n, where build may use its argument several times. A volatile n is evaluated
// first, and only once. build must not put its argument inside a subquery, an aggregate or a window function.
func (b *Binder) once(n *Node, build func(n *Node) (*Node, error)) (*Node, error) {
	if !n.Volatile {
		return build(n)
	}
	defer func(level int) { b.registers = level }(b.registers)
	for {
		put, get := b.register(n)
		b.registers++
		body, err := build(get)
		if err != nil {
			return nil, err
		}
		// An operand that was checked earlier may store an equal expression in the same register. Then take the next.
		if text := b.Emit(body); !strings.Contains(text, strings.TrimSuffix(get.Text, ")")+",") {
			return Native(body.Typ, "(CASE WHEN typeof("+put.Text+") <> '' THEN "+text+" END)", n, body), nil
		}
	}
}

// register returns an expression that evaluates n, stores its value and returns it, and another one that returns the
// stored value.
func (b *Binder) register(n *Node) (put, get *Node) {
	key := "register " + itoa(b.registers) + " " + n.Key
	number, known := b.calls[key]
	if !known {
		var value driver.Value
		number = b.conn.Func(func(args []driver.Value) (driver.Value, error) {
			if len(args) > 0 {
				switch value = args[0]; x := value.(type) { // arguments may not be kept
				case string:
					value = strings.Clone(x)
				case []byte:
					value = append([]byte{}, x...)
				}
			}
			return value, nil
		})
		b.calls[key], b.Numbers = number, append(b.Numbers, number)
	}
	call := "v(" + strconv.FormatInt(number, 10)
	get = Native(n.Typ, call+")")
	get.At = n.At
	return Native(n.Typ, call+","+b.Emit(n)+")", n), get
}

// logical is AND or OR. Outside conditions the engine evaluates both operands. PostgreSQL skips the right one when
// the left one decides, which shows if the right one is volatile or fails, as in b <> 0 AND a / b > 1.
func (b *Binder) logical(op string, l, r *Node, s *Scope, at int) (*Node, error) {
	n, err := b.binary(op, l, r, at)
	if err != nil {
		return nil, err
	}
	if l, err = b.Boolean(l, ""); err != nil {
		return nil, err
	}
	if r, err = b.Boolean(r, ""); err != nil {
		return nil, err
	}
	const short, long = 200, 4000 // bytes of text; the engine limits how deep expressions nest
	left, right := b.Emit(l), b.Emit(r)
	mayFail := strings.Contains(right, "x(") || strings.Contains(right, "SELECT ")
	if n.Volatile || mayFail && !s.filter && len(left) < long {
		first, again, decided := left, left, map[string]string{"and": "0", "or": "1"}[op]
		if l.Volatile || len(left) > short || strings.Contains(left, "SELECT ") {
			put, get := b.register(l)
			first, again = put.Text, get.Text
		}
		n = Native(n.Typ, "(CASE WHEN "+first+" IS "+decided+" THEN "+decided+" ELSE "+again+" "+strings.ToUpper(op)+" "+right+" END)", l, r).as(op, l, r)
	}
	if op == "and" && n.Volatile {
		n.conjuncts = slices.Concat(l.split(), r.split())
	}
	return n, nil
}

// leftToRight is a comparison. If an operand has a subquery, the engine evaluates the other one first, and skips the
// subquery if that is NULL. PostgreSQL evaluates both from left to right, which shows if they are volatile.
func (b *Binder) leftToRight(op string, l, r *Node, at int) (*Node, error) {
	if !l.Volatile && !r.Volatile || !strings.Contains(b.Emit(l)+b.Emit(r), "SELECT ") {
		return b.binary(op, l, r, at)
	}
	return b.once(l, func(l *Node) (*Node, error) {
		return b.once(r, func(r *Node) (*Node, error) { return b.binary(op, l, r, at) })
	})
}

// split returns the operands of a volatile AND, or n itself.
func (n *Node) split() []*Node {
	if n.conjuncts != nil && n.Do == nil {
		return n.conjuncts
	}
	return []*Node{n}
}

// guarded rewrites a volatile WHERE or ON condition so that each volatile part is evaluated once for each row, after
// the other parts. Otherwise the engine would also evaluate it to search an index, or copy it into a subquery.
func (b *Binder) guarded(n *Node, s *Scope) *Node {
	var columns []string
	own := map[int]bool{}
	for _, r := range s.Relations {
		for _, c := range r.Columns {
			columns = append(columns, c.Text)
			for ref := range layers.Refs(c.Text) {
				own[ref.Relation] = true
			}
		}
	}
	oneTable := len(s.Relations) == 1 && slices.ContainsFunc(s.Relations[0].Columns, func(c *Attribute) bool { return c.Name == RowID })
	var first, last []string
	for _, part := range n.split() {
		text := b.Emit(part)
		if !part.Volatile || part.lookup && oneTable {
			first = append(first, text)
			continue
		}
		// A part without columns applies to the joined rows. Naming all columns in a branch that is never taken
		// keeps the engine from moving it to an outer loop.
		never := "0 IN (" + strings.Join(columns, ",") + ")"
		for ref := range layers.Refs(text) {
			if own[ref.Relation] {
				never = "0"
			}
		}
		put, _ := b.register(Native(n.Typ, "CASE WHEN "+text+" THEN 1 WHEN 1 THEN 0 ELSE "+never+" END"))
		last = append(last, put.Text)
	}
	return Native(n.Typ, "("+strings.Join(append(first, last...), " AND ")+")", n).as("and", n.split()...)
}
