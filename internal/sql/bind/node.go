package bind

import (
	"database/sql/driver"
	"encoding/hex"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"graven/internal/sql/builtin"
	"graven/internal/sql/engine"
	"graven/internal/sql/pgfmt"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/types"
)

// Node is an expression that was checked: its type is known, and how its value is found. It is one of
//
//	a constant         isConst, with its value
//	a parameter        param, its number
//	a text             what the engine makes of it: a column, a comparison, a CASE, a query
//	a function of ours do, over args
//
// Functions that lie in each other become one call of the engine, over the texts and parameters in them.
type Node struct {
	Typ     types.Type
	IsConst bool
	Value   any
	Param   int
	Text    string
	Do      builtin.Function
	args    []*Node
	Lenient bool // do wants to see NULL; otherwise NULL in is NULL out
	Wild    bool // each call may give another value
	Key     string
	Cols    []*Attribute // those of the query that it stands in, outside of aggregates
	far     bool         // there are columns of a query around that one in it
	fields  []*Attribute // of a row: what it is made of
	whole   *Relation    // of a whole row whose fields may have other names than the columns
	At      int          // in the statement, for errors

	differs Differences

	Volatile  bool    // it must be evaluated exactly once for each row, see volatile.go
	single    bool    // a scalar subquery that is volatile, but runs only once
	lookup    bool    // a column compared with the result of such a query: an index may be searched for that
	conjuncts []*Node // of a volatile AND
	unpadded  *Node   // of a self-padded expression: its value without trailing spaces, see [Binder.Trimmed]; may be nil

	// What the planner needs to know of a condition or a cast. op is "and", a comparison, "row " and a comparison, a
	// pattern operator or "cast". The operands of the last two are in args.
	op       string
	operands []*Node
}

func Constant(t types.Type, v any) *Node {
	n := &Node{Typ: t, IsConst: true, Value: v}
	var buffer [64]byte
	key := append(append(buffer[:0], t.String()...), ':')
	switch x := v.(type) { // long VALUES lists consist of the first kinds
	case nil:
		key = append(key, "null"...)
	case int64:
		key = strconv.AppendInt(key, x, 10)
	case string:
		key = append(append(strconv.AppendInt(key, int64(len(x)), 10), ':'), x...)
	case types.Decimal:
		if digits := x.Coefficient(); digits.IsInt64() {
			key = strconv.AppendInt(append(strconv.AppendInt(key, digits.Int64(), 10), 'e'), -int64(x.Scale()), 10)
		} else {
			key = append(key, x.String()...)
		}
	default:
		key = strconv.AppendQuote(key, types.Format(t, v))
	}
	n.Key = string(key)
	return n
}

// maxText bounds an expression as the engine reads it, in bytes. NULLIF and its like have a part of theirs twice, so
// that some that lie in each other are long.
const maxText = 8 << 20

// Native makes an expression that the engine computes, over others.
func Native(t types.Type, text string, over ...*Node) *Node {
	if len(text) > maxText {
		panic(sqlstate.New(sqlstate.TooComplex, "an expression is too long, or expands too much because of its nested subexpressions"))
	}
	n := &Node{Typ: t, Text: text, Key: text}
	for _, o := range over {
		n.differs |= o.differs.in(t)
		n.Cols, n.far, n.Volatile = append(n.Cols, o.Cols...), n.far || o.far, n.Volatile || o.Volatile
	}
	return n
}

// as notes what kind of condition a node is, and returns the node.
func (n *Node) as(op string, operands ...*Node) *Node {
	n.op, n.operands = op, operands
	return n
}

// Apply makes a call of a function of ours.
func Apply(name string, t types.Type, do builtin.Function, args ...*Node) *Node {
	n := &Node{Typ: t, Do: do, args: args}
	keys := make([]string, len(args))
	for i, a := range args {
		keys[i] = a.Typ.String() + " " + a.Key
		n.Cols = append(n.Cols, a.Cols...)
		n.differs |= a.differs.in(t)
		n.Wild, n.far, n.Volatile = n.Wild || a.Wild, n.far || a.far, n.Volatile || a.Volatile
	}
	n.Key = name + ":" + t.String() + "(" + strings.Join(keys, ",") + ")"
	return n
}

// Settled reports whether a node has a value without any row and without the engine.
func (n *Node) Settled() bool {
	return n.IsConst || n.Param > 0 || n.Do != nil && !slices.ContainsFunc(n.args, func(a *Node) bool { return !a.Settled() })
}

// Eval computes a settled node.
func (n *Node) Eval(e *builtin.Env, params []any) (any, error) {
	m := e.Host.(Host).Made()
	defer m.forget(m.bytes)
	return n.settle(e, m, params)
}

func (n *Node) settle(e *builtin.Env, m *Made, params []any) (any, error) {
	switch {
	case n.IsConst:
		return n.Value, nil
	case n.Param > 0:
		return params[n.Param-1], nil
	}
	if n.foldsToNull() {
		return nil, nil
	}
	args, before := make([]any, len(n.args)), m.bytes
	for i, a := range n.args {
		v, err := a.settle(e, m, params)
		if err != nil {
			return nil, err
		}
		args[i] = v
	}
	if !n.Lenient && slices.Contains(args, nil) {
		return nil, nil
	}
	v, err := n.Do(e, args)
	return m.keep(before, v, err)
}

// foldsToNull reports whether a call has the constant NULL where that makes its result NULL. PostgreSQL evaluates none
// of the other arguments then. If a NULL is found only while the statement runs, it evaluates all of them.
func (n *Node) foldsToNull() bool {
	return n.IsConst && n.Value == nil || n.Do != nil && !n.Lenient && slices.ContainsFunc(n.args, func(a *Node) bool { return a.IsConst && a.Value == nil })
}

// isNull reports whether a node is the constant NULL.
func (n *Node) isNull() bool { return n.IsConst && n.Value == nil }

// isColumn reports whether a node is just a column of its query.
func (n *Node) isColumn() bool { return len(n.Cols) == 1 && n.Text == n.Cols[0].Text }

// hasVolatileLeaf reports whether the engine evaluates something volatile for a call.
func (n *Node) hasVolatileLeaf() bool {
	return n.Volatile && (n.Do == nil || slices.ContainsFunc(n.args, (*Node).hasVolatileLeaf))
}

// Emit writes a node as the engine reads it.
func (b *Binder) Emit(n *Node) string {
	switch {
	case n.IsConst:
		return literalOf(ToEngine(n.Typ, n.Value))
	case n.Param > 0:
		return "?" + strconv.Itoa(n.Param)
	case n.Do == nil:
		return n.Text
	}
	var leaves []*Node
	run := b.closure(n, &leaves)
	keys := []string{n.Key} // a grouping expression has the same key whether it is computed here or is a leaf
	for _, l := range leaves {
		keys = append(keys, l.Key)
	}
	key := strings.Join(keys, "\x00")
	number, known := b.calls[key]
	if !known {
		do := b.engineFunc(n.Typ, run, leaves)
		if len(leaves) > maxArguments {
			do = unbundling(do)
		}
		number = b.conn.Func(do)
		b.calls[key] = number
		b.Numbers = append(b.Numbers, number)
	}
	text := "x(" + strconv.FormatInt(number, 10)
	if n.Wild {
		text = "v(" + strconv.FormatInt(number, 10)
	}
	parts := []string{text}
	for _, l := range leaves {
		parts = append(parts, b.Emit(l))
	}
	if len(leaves) > maxArguments {
		parts = append(parts[:1:1], b.bundles(parts[1:])...)
	}
	return strings.Join(parts, ",") + ")"
}

// engineFunc makes a closure of type t a function over the engine's values of its leaves.
func (b *Binder) engineFunc(t types.Type, run func(in []any) (any, error), leaves []*Node) engine.Func {
	m, from, to := b.host.Made(), make([]conversion, len(leaves)), b.conversion(t, ToEngine)
	for i, l := range leaves {
		from[i] = b.conversion(l.Typ, FromEngine)
	}
	return func(args []driver.Value) (driver.Value, error) {
		defer m.forget(m.bytes)
		in := make([]any, len(args))
		for i, a := range args {
			var reused bool
			if in[i], reused = from[i](a); reused {
				continue
			}
			if _, err := m.keep(m.bytes, in[i], nil); err != nil {
				return nil, err
			}
		}
		v, err := run(in)
		if err != nil {
			return nil, err
		}
		v, _ = to(v)
		return v, nil
	}
}

// closure puts functions that lie in each other together. What the engine has to give them is appended to leaves.
func (b *Binder) closure(n *Node, leaves *[]*Node) func(in []any) (any, error) {
	return b.closureIn(n, leaves, false)
}

// closureIn is closure. inList says that an array or a document is made from the node's value.
func (b *Binder) closureIn(n *Node, leaves *[]*Node, inList bool) func(in []any) (any, error) {
	inList = inList || hasElements(n.Typ)
	switch {
	case n.IsConst, n.foldsToNull():
		return func([]any) (any, error) { return n.Value, nil }
	case n.Do == nil:
		return leaf(n, leaves)
	}
	args, inOrder := make([]func([]any) (any, error), len(n.args)), n.hasVolatileLeaf()
	for i, a := range n.args {
		if inOrder && a.Volatile { // the engine evaluates all leaves first, so it must evaluate the others too
			args[i] = leaf(a, leaves)
		} else {
			args[i] = b.closureIn(a, leaves, inList)
		}
	}
	e, m, do, lenient := b.Env, b.host.Made(), b.byPosition(n), n.Lenient
	var last *memo
	if large := inList || slices.ContainsFunc(typesOf(n.args), hasElements); large && !n.Wild && !n.Volatile {
		last = b.memo(len(args), do)
	}
	return func(in []any) (any, error) {
		values, before := make([]any, len(args)), m.bytes
		for i, a := range args {
			v, err := a(in)
			if err != nil {
				return nil, err
			}
			values[i] = v
		}
		if !lenient && slices.Contains(values, nil) {
			return nil, nil
		}
		if last == nil {
			v, err := do(e, values)
			return m.keep(before, v, err)
		}
		v, reused, err := last.call(e, values)
		if reused {
			m.forget(before)
			return v, nil
		}
		return m.keep(before, v, err)
	}
}

// leaf makes a node an argument that the engine evaluates. Equal ones share an argument unless they are volatile.
func leaf(n *Node, leaves *[]*Node) func(in []any) (any, error) {
	searched := (*leaves)[:min(len(*leaves), maxArguments)] // a search of all would be quadratic
	i := slices.IndexFunc(searched, func(l *Node) bool { return l.Key == n.Key && !n.Volatile })
	if i < 0 {
		i = len(*leaves)
		*leaves = append(*leaves, n)
	}
	return func(in []any) (any, error) { return in[i], nil }
}

// ToEngine converts a value to what the engine has: see package engine.
func ToEngine(t types.Type, v any) any {
	if t.Kind == types.Enum {
		t, v = types.Type{Kind: types.Int4, Array: t.Array}, enumToEngine(t, v)
	}
	switch x := v.(type) {
	case bool:
		if x {
			return int64(1)
		}
		return int64(0)
	case types.UUID:
		return x[:]
	case float64:
		if math.IsNaN(x) {
			return builtin.EngineNaN
		}
		return v
	case nil, int64, string, []byte:
		return v
	}
	return types.Format(t.Plain(), v)
}

// FromEngine is the way back.
func FromEngine(t types.Type, v any) any {
	if t.Kind == types.Enum {
		return enumFromEngine(t, FromEngine(types.Type{Kind: types.Int4, Array: t.Array}, v))
	}
	switch x := v.(type) {
	case nil:
		return nil
	case int64:
		switch {
		case t.Kind == types.Bool && !t.Array:
			return x != 0
		case (t.Kind == types.Float4 || t.Kind == types.Float8) && !t.Array:
			return float64(x)
		}
		return x
	case float64:
		return x
	case []byte:
		if t.Kind == types.UUIDs && !t.Array {
			return types.UUID(x)
		}
		return append([]byte{}, x...)
	case string:
		if !t.Array && (t.IsText() || t.Kind == types.JSON || t.Kind == types.JSONB || t.Kind == types.Unknown) {
			return x
		}
		value, err := types.Parse(operandType(t), x)
		if err != nil {
			panic(fmt.Sprintf("sql: the engine gives %q as %s", x, t))
		}
		return value
	}
	panic(fmt.Sprintf("sql: the engine gives a %T", v))
}

// literalOf writes a value of the engine into a statement.
func literalOf(v any) string {
	switch x := v.(type) {
	case nil:
		return "NULL"
	case int64:
		if x == math.MinInt64 {
			return "(-9223372036854775807-1)"
		}
		return strconv.FormatInt(x, 10)
	case float64:
		switch {
		case math.IsInf(x, 1):
			return "9e999"
		case math.IsInf(x, -1):
			return "(-9e999)"
		}
		text := strconv.FormatFloat(x, 'e', -1, 64)
		return "(" + text + ")"
	case []byte:
		return "x'" + hex.EncodeToString(x) + "'"
	case string:
		return "'" + strings.ReplaceAll(x, "'", "''") + "'"
	}
	panic(fmt.Sprintf("sql: a literal of %T", v))
}

// Ordered is a node's text where values are compared: numbers with their scale stand as strings.
func (b *Binder) Ordered(n *Node) string { return b.Emit(n) + collated(n.Typ) }

// collated says how the engine compares values of a type. Text needs it too: the engine would otherwise use the
// collation of a number that is compared somewhere inside the expression.
func collated(t types.Type) string {
	if c := pgfmt.Collate(t); c != "" || !t.IsText() {
		return c
	}
	return " COLLATE BINARY"
}

// term is ordered for GROUP BY and ORDER BY. There the engine takes a whole number for that of a column, also one that
// it has computed itself, as of (x AND false).
func (b *Binder) term(n *Node) string {
	text := b.Emit(n)
	if !n.isColumn() {
		text = "coalesce(" + text + ",NULL)"
	}
	return text + collated(n.Typ)
}
