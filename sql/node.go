package sql

import (
	"database/sql/driver"
	"encoding/hex"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"graven/sql/internal/builtin"
	"graven/sql/internal/pgfmt"
	"graven/sql/sqlstate"
	"graven/sql/types"
)

// node is an expression that was checked: its type is known, and how its value is found. It is one of
//
//	a constant         isConst, with its value
//	a parameter        param, its number
//	a text             what the engine makes of it: a column, a comparison, a CASE, a query
//	a function of ours do, over args
//
// Functions that lie in each other become one call of the engine, over the texts and parameters in them.
type node struct {
	typ     types.Type
	isConst bool
	value   any
	param   int
	text    string
	do      builtin.Function
	args    []*node
	lenient bool // do wants to see NULL; otherwise NULL in is NULL out
	wild    bool // each call may give another value
	key     string
	cols    []*attribute // those of the query that it stands in, outside of aggregates
	far     bool         // there are columns of a query around that one in it
	fields  []*attribute // of a row: what it is made of
	at      int          // in the statement, for errors
}

func constant(t types.Type, v any) *node {
	return &node{typ: t, isConst: true, value: v, key: fmt.Sprintf("%v:%q", t, types.Format(t, v)) + map[bool]string{true: "null"}[v == nil]}
}

// maxText bounds an expression as the engine reads it, in bytes. NULLIF and its like have a part of theirs twice, so
// that some that lie in each other are long.
const maxText = 8 << 20

// native makes an expression that the engine computes, over others.
func native(t types.Type, text string, over ...*node) *node {
	if len(text) > maxText {
		panic(sqlstate.New(sqlstate.TooComplex, "an expression is too long, or expands too much because of its nested subexpressions"))
	}
	n := &node{typ: t, text: text, key: text}
	for _, o := range over {
		n.cols, n.far = append(n.cols, o.cols...), n.far || o.far
	}
	return n
}

// apply makes a call of a function of ours.
func apply(name string, t types.Type, do builtin.Function, args ...*node) *node {
	n := &node{typ: t, do: do, args: args}
	keys := make([]string, len(args))
	for i, a := range args {
		keys[i] = a.typ.String() + " " + a.key
		n.cols = append(n.cols, a.cols...)
		n.wild, n.far = n.wild || a.wild, n.far || a.far
	}
	n.key = name + ":" + t.String() + "(" + strings.Join(keys, ",") + ")"
	return n
}

// settled reports whether a node has a value without any row and without the engine.
func (n *node) settled() bool {
	return n.isConst || n.param > 0 || n.do != nil && !slices.ContainsFunc(n.args, func(a *node) bool { return !a.settled() })
}

// eval computes a settled node.
func (n *node) eval(e *builtin.Env, params []any) (any, error) {
	defer sessionOf(e).forget(sessionOf(e).made.bytes)
	return n.settle(e, params)
}

func (n *node) settle(e *builtin.Env, params []any) (any, error) {
	switch {
	case n.isConst:
		return n.value, nil
	case n.param > 0:
		return params[n.param-1], nil
	}
	args, before := make([]any, len(n.args)), sessionOf(e).made.bytes
	for i, a := range n.args {
		v, err := a.settle(e, params)
		if err != nil {
			return nil, err
		}
		if v == nil && !n.lenient {
			return nil, nil
		}
		args[i] = v
	}
	v, err := n.do(e, args)
	return sessionOf(e).keep(before, v, err)
}

// emit writes a node as the engine reads it.
func (b *binder) emit(n *node) string {
	switch {
	case n.isConst:
		return literalOf(toEngine(n.typ, n.value))
	case n.param > 0:
		return "?" + strconv.Itoa(n.param)
	case n.do == nil:
		return n.text
	}
	var leaves []*node
	run := b.closure(n, &leaves)
	number, known := b.calls[n.key]
	if !known {
		s, kinds, t := b.session, make([]types.Type, len(leaves)), n.typ
		for i, l := range leaves {
			kinds[i] = l.typ
		}
		number = b.session.conn.Func(func(args []driver.Value) (driver.Value, error) {
			defer s.forget(s.made.bytes)
			in := make([]any, len(args))
			for i, a := range args {
				var err error
				if in[i], err = s.keep(s.made.bytes, fromEngine(kinds[i], a), nil); err != nil {
					return nil, err
				}
			}
			v, err := run(in)
			if err != nil {
				return nil, err
			}
			return toEngine(t, v), nil
		})
		b.calls[n.key] = number
		b.numbers = append(b.numbers, number)
	}
	text := "x(" + strconv.FormatInt(number, 10)
	if n.wild {
		text = "v(" + strconv.FormatInt(number, 10)
	}
	for _, l := range leaves {
		text += "," + b.emit(l)
	}
	return text + ")"
}

// closure puts functions that lie in each other together. What the engine has to give them is appended to leaves.
func (b *binder) closure(n *node, leaves *[]*node) func(in []any) (any, error) {
	switch {
	case n.isConst:
		return func([]any) (any, error) { return n.value, nil }
	case n.do == nil:
		i := slices.IndexFunc(*leaves, func(l *node) bool { return l.key == n.key })
		if i < 0 {
			i = len(*leaves)
			*leaves = append(*leaves, n)
		}
		return func(in []any) (any, error) { return in[i], nil }
	}
	args := make([]func([]any) (any, error), len(n.args))
	for i, a := range n.args {
		args[i] = b.closure(a, leaves)
	}
	e, do, lenient := b.env, n.do, n.lenient
	return func(in []any) (any, error) {
		values, before := make([]any, len(args)), sessionOf(e).made.bytes
		for i, a := range args {
			v, err := a(in)
			if err != nil || v == nil && !lenient {
				return nil, err
			}
			values[i] = v
		}
		v, err := do(e, values)
		return sessionOf(e).keep(before, v, err)
	}
}

// toEngine converts a value to what the engine has: see package engine.
func toEngine(t types.Type, v any) any {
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
	case nil, int64, float64, string, []byte:
		return v
	}
	return types.Format(t.Plain(), v)
}

// fromEngine is the way back.
func fromEngine(t types.Type, v any) any {
	if t.Kind == types.Enum {
		return enumFromEngine(t, fromEngine(types.Type{Kind: types.Int4, Array: t.Array}, v))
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
		plain := t.Plain()
		value, err := types.Parse(plain, x)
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

// ordered is a node's text where values are compared: numbers with their scale stand as strings.
func (b *binder) ordered(n *node) string { return b.emit(n) + pgfmt.Collate(n.typ) }

// term is ordered for GROUP BY and ORDER BY. There the engine takes a whole number for that of a column, also one that
// it has computed itself, as of (x AND false).
func (b *binder) term(n *node) string {
	text := b.emit(n)
	if len(n.cols) != 1 || n.text != n.cols[0].text {
		text = "coalesce(" + text + ",NULL)"
	}
	return text + pgfmt.Collate(n.typ)
}
