package sqlgen

import (
	"slices"
	"strings"
)

// column is a column that an expression can use.
type column struct {
	alias, name string
	family      string
	typ         string // empty unless the column is stored
	table       *table // that has it, or nil
	indexed     bool
}

func (c column) node() *Node {
	if c.alias == "" {
		return as(c.family, c.name)
	}
	return as(c.family, c.alias, ".", c.name)
}

// scope is the columns of a FROM clause.
type scope []column

func (s scope) where(keep func(column) bool) scope {
	return slices.DeleteFunc(slices.Clone(s), func(c column) bool { return !keep(c) })
}

func (s scope) of(family string) scope {
	return s.where(func(c column) bool { return c.family == family })
}

func (s scope) stored() scope { return s.where(func(c column) bool { return c.typ != "" }) }

func (s scope) hasOne(name string) bool {
	return len(s.where(func(c column) bool { return c.name == name })) == 1
}

func (s scope) aliased(alias string) scope {
	s = slices.Clone(s)
	for i := range s {
		s[i].alias = alias
	}
	return s
}

// anyColumn prefers columns that have an index.
func (g *generator) anyColumn(s scope) column {
	if c := pick(g, s...); c.indexed {
		return c
	}
	return pick(g, s...)
}

// columnOf returns a column of a family, or a literal if there is none.
func (g *generator) columnOf(s scope, family string) *Node {
	if found := s.of(family); len(found) > 0 {
		return g.anyColumn(found).node()
	}
	return g.literal(family)
}

// operations are the expressions of each family. <family> stands for an operand. None fails for any of the values,
// and none shows which of two equal values it was given, unless that operand is <spelled>.
var operations = map[string][]string{
	"int": {
		"(<int> + 1)", "(<int> % 3)", "abs(<int>)", "(<int> - <int>)", "(<int> / 2)", "(10 / nullif(<int>, 0))", "length(<text>)", "octet_length(<spelled>)", "(<bool>)::int",
		"(<array>)[1]", "(<array>)[<int> % 4]", "cardinality(<array>)", "num_nulls(<int>)", "(<int>)::bigint", "(<int> + floor(random())::int)",
	},
	"numeric":  {"(<int> * 1.0)", "(- <numeric>)", "round(<numeric>)", "(<int>)::numeric", "(<numeric> + <int>)", "round(<numeric> % 100 / 2, 4)"},
	"float":    {"(- <float>)", "(<numeric>)::float8", "(<int>)::float8", "(<float> + <int>)", "(<float> / 2)"},
	"text":     {"lower(<text>)", "(<text> || <text>)", "concat(<spelled>, <int>)", "(<int>)::text", "(<text>)::text", "left(<text>, 1)", "trim(<text>)", "(<enum>)::text", "(<text>)::varchar(1)"},
	"time":     {"(<time>)::date", "(<time> + interval '1 day')", "date_trunc('day', <time>)", "(<time>)::timestamptz"},
	"jsonb":    {"(<jsonb> -> 'k')", "(<jsonb> -> (<int> % 2)::int)", "to_jsonb(<int>)", "to_jsonb(<spelled>)"},
	"array":    {"ARRAY[(<int> % 9)::int]", "(<array> || 1)", "(<array>)[1:2]"},
	"interval": {"justify_hours(<interval>)"},
}

// expand fills the operands of a pattern.
func expand(role, pattern string, operand func(family string) *Node) *Node {
	var parts []any
	for {
		before, rest, more := strings.Cut(pattern, "<")
		parts = append(parts, before)
		if !more {
			return as(role, parts...)
		}
		var family string
		family, pattern, _ = strings.Cut(rest, ">")
		parts = append(parts, operand(family))
	}
}

// expression returns one of a family, at most depth operators deep.
func (g *generator) expression(s scope, family string, depth int) *Node {
	if depth <= 0 || g.percent(50) {
		return g.columnOf(s, family)
	}
	operand := func(family string) *Node {
		if family == "spelled" {
			return g.spelled(s, depth)
		}
		return g.expression(s, family, depth-1)
	}
	switch n := g.IntN(100); {
	case n < 25:
		a, b := g.alternatives(s, family, depth-1)
		return as(family, pick(g, "coalesce", "coalesce", "greatest", "least"), "(", a, ", ", b, ")")
	case n < 45:
		a, b := g.alternatives(s, family, depth-1)
		return as(family, "CASE WHEN ", g.comparison(s, depth-1), " THEN ", a, " ELSE ", b, " END")
	case n < 48:
		c := g.anyColumn(s)
		return as(family, "CASE ", c.node(), " WHEN ", g.literal(g.kin(c.family)), " THEN ", operand(family), " END")
	case n < 53:
		return as(family, "nullif(", operand(family), ", ", g.literal(g.narrower(family)), ")")
	case n < 60 && g.room > 0:
		return g.scalarSubquery(s, family)
	case n < 64 && family == "int": // no plan may divide before it has tested
		x := g.columnOf(s, "int")
		return as(family, "CASE WHEN ", x, " <> 0 THEN 10 / ", x, " END")
	case n < 66 && family == "text": // a stored value keeps its spelling, whatever it is compared with
		return as(family, g.columnOf(s.stored(), pick(g, "numeric", "numeric", "jsonb", "interval")), "::text")
	case family == "bool":
		return g.comparison(s, depth-1)
	case operations[family] == nil:
		return g.columnOf(s, family)
	}
	return expand(family, pick(g, operations[family]...), operand)
}

// spelled returns a text whose trailing spaces are the same in all right answers. So it uses no subquery, which may
// return either of two values of char(n) that differ only in these.
func (g *generator) spelled(s scope, depth int) *Node {
	if s = s.stored(); len(s) == 0 {
		return g.literal("text")
	}
	defer func(room int) { g.room = room }(g.room)
	g.room = 0
	if depth == 0 || g.percent(30) {
		return g.columnOf(s, "text")
	}
	a, b := g.shuffled(seq(g.columnOf(s, "text"), pick(g, "", "::char(2)")), g.expression(s, "text", depth-1))
	switch g.IntN(4) {
	case 0:
		return as("text", "CASE WHEN ", g.comparison(s, 0), " THEN ", a, " ELSE ", b, " END")
	case 1:
		return as("text", "(ARRAY[", a, "] || ", b, ")[", pick(g, 1, 2), "]")
	}
	return as("text", pick(g, "coalesce", "greatest"), "(", a, ", ", b, ")")
}

// alternatives returns two expressions whose common type is of a family.
func (g *generator) alternatives(s scope, family string, depth int) (a, b *Node) {
	one := func(family string) *Node {
		if g.percent(40) {
			return g.literal(family)
		}
		return g.expression(s, family, depth)
	}
	return g.shuffled(one(family), one(g.narrower(family)))
}

func (g *generator) shuffled(a, b *Node) (first, second *Node) {
	if g.percent(50) {
		return b, a
	}
	return a, b
}

func (g *generator) scalarSubquery(outer scope, family string) *Node {
	from, s := g.from(outer, 1, 0)
	rest := seq(" FROM ", from, optional(" WHERE ", g.link(s, outer, false)))
	if family == "array" && g.percent(60) {
		return as(family, "ARRAY(SELECT (", g.columnOf(s, "int"), " % 9)::int", rest, " ORDER BY 1", g.direction(), ")")
	}
	if aggregates[family] == nil || g.percent(30) {
		return as(family, "(SELECT ", g.columnOf(s, family), rest, " ORDER BY 1", g.direction(), " LIMIT 1)")
	}
	return as(family, "(SELECT ", g.aggregate(s, family), rest, ")")
}

// aggregates are written like operations. No result depends on the order of the rows.
var aggregates = map[string][]string{
	"int":      {"min(<int>)", "max(<int>)", "count(*)", "count(<any>)", "count(DISTINCT <any>)"},
	"numeric":  {"min(<numeric>)", "max(<numeric>)", "sum(<numeric>)", "sum(<int>::bigint)", "avg(<int>)", "stddev(<int> % 100)"},
	"float":    {"min(<float>)", "max(<float>)"},
	"text":     {"min(<text>)", "max(<text>)"},
	"time":     {"min(<time>)", "max(<time>)"},
	"bool":     {"bool_and(<bool>)", "bool_or(<bool>)"},
	"interval": {"min(<interval>)", "max(<interval>)"},
	"array":    {"min(<array>)", "max(<array>)"},
	"enum":     {"min(<enum>)", "max(<enum>)"},
	"inet":     {"min(<inet>)", "max(<inet>)"},
}

// aggregatable returns a family that has aggregates.
func (g *generator) aggregatable(s scope) string {
	if family := g.anyColumn(s).family; aggregates[family] != nil {
		return family
	}
	return "int"
}

func (g *generator) aggregate(s scope, family string) *Node {
	if family == "text" && g.percent(25) {
		x := seq(g.columnOf(s, "text"), "::text")
		return seq("string_agg(", optional(pick(g, "", "DISTINCT ")), x, ", '-' ORDER BY ", x, g.direction(), ")")
	}
	return g.aggregateOf(s, pick(g, aggregates[family]...))
}

func (g *generator) aggregateOf(s scope, pattern string) *Node {
	call := expand("", pattern, func(family string) *Node {
		if family == "any" {
			family = g.anyColumn(s).family
		}
		return g.expression(s, family, pick(g, 0, 0, 1))
	})
	if g.percent(8) {
		return seq(call, optional(" FILTER (WHERE ", g.comparison(s, 0), ")"))
	}
	return call
}

// window returns a window function whose frame never separates equal rows.
func (g *generator) window(s scope) (n *Node, family string) {
	family = g.aggregatable(s)
	call := g.aggregateOf(s, strings.Replace(pick(g, aggregates[family]...), "DISTINCT ", "", 1))
	if g.percent(30) {
		call, family = seq(pick(g, "rank()", "dense_rank()")), "int"
	}
	var partition *Node
	if g.percent(60) {
		partition = optional("PARTITION BY ", g.anyColumn(s).node(), " ")
	}
	frame := pick(g, "", "", " GROUPS 1 PRECEDING", " RANGE BETWEEN CURRENT ROW AND UNBOUNDED FOLLOWING", " GROUPS BETWEEN 1 PRECEDING AND 1 FOLLOWING EXCLUDE GROUP")
	return seq(call, " OVER (", partition, "ORDER BY ", g.anyColumn(s).node(), g.direction(), optional(frame), ")"), family
}

func (g *generator) direction() *Node {
	return optional(pick(g, "", "", " DESC", " DESC", " NULLS FIRST", " DESC NULLS LAST"))
}
