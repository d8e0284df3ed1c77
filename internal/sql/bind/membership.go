package bind

import (
	"slices"
	"strings"

	"graven/internal/sql/builtin"
	"graven/internal/sql/fastpath"
	"graven/internal/sql/layers"
	"graven/internal/sql/pgfmt"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/types"
	"graven/internal/util/slicex"
)

func (b *Binder) in(x *syntax.In, s *Scope) (*Node, error) {
	not := map[bool]string{true: "NOT "}[x.Not]
	if x.Query != nil && b.Inferring() {
		return b.inferSublink("=", x.X, x.Query, s, x.At)
	}
	if x.Query != nil {
		return b.inQuery(x, s, not)
	}
	if l, ok := x.X.(*syntax.Row); ok {
		return b.rowIn(x, l, s)
	}
	n, err := b.Expr(x.X, s)
	if err != nil {
		return nil, err
	}
	if long, err := b.inLiterals(n, x, not); long != nil || err != nil {
		return long, err
	}
	list, err := b.Exprs(x.List, s)
	if err != nil {
		return nil, err
	}
	if n, err = b.typeMembers(n, list, x, s); err != nil {
		return nil, err
	}
	t, err := b.commonUnpadded("IN", append([]*Node{n}, list...))
	volatile := slices.ContainsFunc(list, func(e *Node) bool { return e.Volatile || n.Volatile && b.varies(e, s) })
	joins := len(list) == 1 && b.varies(list[0], s) && !n.Volatile // as an equality it can be hashed
	if err != nil || volatile || joins || t.Kind == types.Float4 {
		return b.inByParts(n, list, x, s)
	}
	if b.needsParts(n, list, t, s) {
		// PostgreSQL refuses a literal that fits only the common type. Released programs may have one.
		if parts, err := b.inByParts(n, slices.Clone(list), x, s); err == nil {
			return parts, nil
		}
	}
	column := n
	if n, err = b.comparableAs(n, t, x.At); err != nil {
		return nil, err
	}
	var texts []string
	for i := range list {
		if list[i], err = b.Cast(list[i], t.Plain(), builtin.Implicitly); err != nil {
			return nil, err
		}
		texts = append(texts, b.Emit(b.unaliased(column, list[i])))
	}
	text := "(" + b.Ordered(n) + " " + not + "IN (" + strings.Join(texts, ",") + "))"
	if s.filter && s.joins != nil && !x.Not && n != column && s.joins.indexed(column) {
		text = b.listBounded(text, column, list)
	}
	return Native(types.Of(types.Bool), text, append(list, n)...), nil
}

// typeMembers gives types to the untyped parameters of an IN that do not get the common type of its items. It returns the
// left operand, and updates list.
func (b *Binder) typeMembers(n *Node, list []*Node, x *syntax.In, s *Scope) (*Node, error) {
	varies := func(e *Node) bool { return b.varies(e, s) }
	byParts := b.typesAny(list...) && (len(list) == 1 || slices.ContainsFunc(list, varies))
	if !byParts && !b.typesAny(n) {
		return n, nil
	}
	if _, err := b.inByParts(n, slices.Clone(list), x, s); err != nil {
		return nil, err
	}
	for i, e := range list {
		list[i] = b.current(e)
	}
	return b.current(n), nil
}

// needsParts reports whether PostgreSQL compares an item of IN on its own, in a type that can give another result than
// t, the common type. For example, char(n) ignores trailing spaces, but not where it is compared with text.
func (b *Binder) needsParts(n *Node, list []*Node, t types.Type, s *Scope) bool {
	exact := func(t types.Type) bool { return t.IsInteger() || t.Kind == types.Numeric }
	differs := func(e *Node) bool {
		own, _ := comparedAs(n.Typ, e.Typ)
		bothExact := exact(own) && exact(t)
		return !bothExact && !SameMeaning(own, t)
	}
	if n.Typ.Kind == types.Unknown || !slices.ContainsFunc(list, differs) {
		return false
	}
	if len(list) > 1 && !slices.ContainsFunc(list, func(e *Node) bool { return b.varies(e, s) }) {
		return false
	}
	b.retyped++
	return !b.EarlierTypes
}

// comparableAs converts the left operand of IN to the type of the list.
func (b *Binder) comparableAs(n *Node, t types.Type, at int) (*Node, error) {
	if err := pgfmt.Comparable(t); err != nil {
		return nil, b.At(err, at)
	}
	return b.Cast(n, t.Plain(), builtin.Implicitly)
}

// inByParts is IN as PostgreSQL rewrites it: the items without columns become one array if they have a common type,
// and each other item a comparison of its own. That shows in the types, and in how often operands are evaluated.
func (b *Binder) inByParts(n *Node, list []*Node, x *syntax.In, s *Scope) (*Node, error) {
	fixed := slices.DeleteFunc(slices.Clone(list), func(e *Node) bool { return b.varies(e, s) })
	var parts []*Node
	if t, err := b.commonUnpadded("IN", append([]*Node{n}, fixed...)); err == nil && len(fixed) > 1 && !t.Array {
		array := &syntax.Array{At: x.At}
		for _, e := range fixed {
			if e, err = b.Cast(e, t.Plain(), builtin.Implicitly); err != nil {
				return nil, err
			}
			array.List = append(array.List, checked{e})
		}
		one, err := b.quantified(&syntax.Quantified{Op: "=", L: checked{n}, R: array, At: x.At}, s)
		if err != nil {
			return nil, err
		}
		parts, list = append(parts, one), slices.DeleteFunc(list, func(e *Node) bool { return !b.varies(e, s) })
	}
	for _, e := range list {
		one, err := b.leftToRight("=", n, e, x.At)
		if err != nil {
			return nil, err
		}
		parts = append(parts, one)
	}
	return b.anyOf(parts, x, s)
}

// varies reports whether an expression uses a column of its own query, possibly in a subquery.
func (b *Binder) varies(n *Node, s *Scope) bool {
	return n.Cols != nil || s.steps != nil && layers.Uses(b.Emit(n), s.steps.first, s.steps.last)
}

// anyOf joins the comparisons of an IN list with OR, as a balanced tree since the engine limits the depth.
func (b *Binder) anyOf(parts []*Node, x *syntax.In, s *Scope) (n *Node, err error) {
	for len(parts) > 1 {
		var pairs []*Node
		for two := range slices.Chunk(parts, 2) {
			if n = two[0]; len(two) == 2 {
				if n, err = b.logical("or", n, two[1], s, x.At); err != nil {
					return nil, err
				}
			}
			pairs = append(pairs, n)
		}
		parts = pairs
	}
	if x.Not {
		return b.unary("not", parts[0], x.At)
	}
	return parts[0], nil
}

// exists is EXISTS. The engine simplifies a query directly inside it: it drops DISTINCT even before OFFSET, and may
// turn it into a join, which evaluates its conditions another number of times.
func (b *Binder) exists(q *syntax.Query, s *Scope) (*Node, error) {
	calls := b.volatiles
	text, _, err := b.Query(q, s)
	if err != nil {
		return nil, err
	}
	sub := subquery{volatile: b.volatiles != calls}
	if sub.volatile || unwrapped(q).Offset != nil {
		text = "SELECT 1 FROM (" + text + ")"
	}
	return sub.in(types.Of(types.Bool), "EXISTS ("+text+")"), nil
}

func (b *Binder) quantified(x *syntax.Quantified, s *Scope) (*Node, error) {
	defer b.leave(b.enter(x))
	if x.Query != nil && b.Inferring() {
		return b.inferSublink(x.Op, x.L, x.Query, s, x.At)
	}
	if x.Query != nil {
		if x.Op == "=" && !x.All || x.Op == "<>" && x.All {
			return b.in(&syntax.In{X: x.L, Query: x.Query, Not: x.All, At: x.At}, s)
		}
		return b.quantifiedQuery(x, s)
	}
	l, err := b.Expr(x.L, s)
	if err != nil {
		return nil, err
	}
	r, err := b.Expr(x.R, s)
	if err != nil {
		return nil, err
	}
	n, err := b.quantify(x.Op, x.All, l, r, x.At)
	if err != nil || x.Op != map[bool]string{true: "<>", false: "="}[x.All] || !s.filter || s.joins == nil {
		return n, err
	}
	return b.inArray(n, x.All, s.joins)
}

// inArray writes = ANY or <> ALL of an array as IN or NOT IN. The engine then reads the array once, and can search an
// index for each element. It returns n if the array is another one for each row and no index can help.
func (b *Binder) inArray(n *Node, not bool, j *joins) (*Node, error) {
	value, array := n.args[0], n.args[1]
	varying, _ := j.uses(b.Emit(array))
	column := j.alone(b.Emit(value))
	joined := !not && value.column() != nil && column != nil && !slices.Contains(varying, column)
	if n.Volatile || n.Wild || pgfmt.Comparable(value.Typ) != nil || value.Typ.Array || varying != nil && !joined {
		return n, nil
	}
	if !b.take(fastpath.ArrayAsList) {
		return n, nil
	}
	elements := func(array any) []any {
		if array == nil { // it makes the result NULL, as such an element does
			return []any{nil}
		}
		return types.Elements(array.([]any))
	}
	text := "(" + b.Ordered(value) + map[bool]string{true: " NOT"}[not] + " IN "
	if !joined || varying == nil && !value.column().Indexed { // one scan is enough, so the table need not know
		text = "(+" + text[1:]
	}
	if array.IsConst && len(elements(array.Value)) < b.host.Switches().Threshold(LongList) {
		list := slicex.Map(elements(array.Value), func(e any) string { return literalOf(ToEngine(value.Typ, e)) })
		return Native(n.Typ, text+"("+strings.Join(list, ",")+"))", value), nil
	}
	table, _, err := b.set([]*setCall{{
		args: []*Node{array}, lenient: true, columns: []builtin.Field{{Type: value.Typ}},
		do: func(_ *builtin.Env, a []any) (any, error) { return builtin.Each(elements(a[0])), nil },
	}}, false)
	return Native(n.Typ, text+table+")", value, array), err
}

// quantifiedQuery is x < ANY (query): true, false and unknown are the greatest, least and NULL among the answers.
func (b *Binder) quantifiedQuery(x *syntax.Quantified, s *Scope) (*Node, error) {
	if _, ok := x.L.(*syntax.Row); ok {
		return nil, b.Wrong(x.At, sqlstate.FeatureNotSupported, "this comparison of a row with a query is not supported")
	}
	l, err := b.Expr(x.L, s)
	if err != nil {
		return nil, err
	}
	relations, unstable := b.Relations, b.unstable
	q, err := b.Subquery(x.Query, s)
	if err != nil {
		return nil, err
	}
	text, columns := q.Text, q.Columns
	if len(columns) != 1 {
		return nil, b.Wrong(x.At, sqlstate.Syntax, "subquery must return only one column")
	}
	name := b.relationName()
	one, err := b.binary(x.Op, l, Native(columns[0].Typ, name+"."+columns[0].Text), x.At)
	if err != nil {
		return nil, err
	}
	if one, err = b.Boolean(one, "ANY or ALL"); err != nil {
		return nil, err
	}
	if l.Volatile {
		return nil, b.Wrong(x.At, sqlstate.FeatureNotSupported, "%s ANY or ALL of a subquery is not supported for a volatile left operand; compute it in a subquery in FROM", x.Op)
	}
	switch {
	case Turned[one.op] == "" && one.op != "<>" || b.unstable != unstable || layers.Uses(text, 1, relations), !b.take(fastpath.QuantifiedEnds):
		if q.constant { // the comparison runs again for each outer row, and the query must not
			text = "WITH m AS MATERIALIZED (" + text + ") SELECT * FROM m"
		}
	default: // the least value, the greatest and NULL decide the result, and are the same for each outer row
		value := one.operands[1]
		text = "WITH m AS MATERIALIZED (SELECT min(" + b.Ordered(value) + ") AS least,max(" + b.Ordered(value) + ") AS most,count(*) AS n,count(" +
			b.Emit(value) + ") AS known FROM (" + text + ") AS " + name + ") SELECT least AS c1 FROM m WHERE known>0 " +
			"UNION ALL SELECT most FROM m WHERE known>0 UNION ALL SELECT NULL FROM m WHERE known<n"
		if one, err = b.compare(x.Op, one.operands[0], Native(value.Typ, name+".c1"), x.At); err != nil {
			return nil, err
		}
	}
	function, empty, decided := "max", "0", "1"
	if x.All {
		function, empty, decided = "min", "1", "0"
	}
	c := b.Emit(one)
	return q.in(types.Of(types.Bool), "(SELECT CASE WHEN count(*) = 0 THEN "+empty+" WHEN "+function+"("+c+") = "+decided+" THEN "+decided+
		" WHEN count(*) > count("+c+") THEN NULL ELSE "+function+"("+c+") END FROM ("+text+") AS "+name+")", l), nil
}

// scalar is a query whose one value is used. More rows than one are an error.
func (b *Binder) scalar(query *syntax.Query, s *Scope, at int) (*Node, error) {
	q, err := b.Subquery(query, s)
	if err != nil {
		return nil, err
	}
	if len(q.Columns) != 1 {
		return nil, b.Wrong(at, sqlstate.Syntax, "subquery must return only one column")
	}
	n := q.in(q.Columns[0].Typ, "(SELECT single("+q.Columns[0].Text+") FROM ("+q.Text+"))")
	n.single, n.At = q.constant, at
	return n, nil
}
