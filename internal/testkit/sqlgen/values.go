package sqlgen

import (
	"strconv"
	"strings"
)

// families are the groups of types that can be compared with each other. A type that is listed twice is more likely.
var families = map[string][]string{
	"int":      {"int", "int", "bigint", "smallint"},
	"numeric":  {"numeric", "numeric(8,2)"},
	"float":    {"float8", "float8", "real"},
	"text":     {"text", "text", "varchar(5)", "char(3)"},
	"time":     {"date", "timestamp", "timestamptz"},
	"bool":     {"bool"},
	"interval": {"interval"},
	"uuid":     {"uuid"},
	"jsonb":    {"jsonb"},
	"array":    {"int[]"},
	"enum":     {"mood"},
	"bytea":    {"bytea"},
	"inet":     {"inet"},
	"clock":    {"time", "time(0)"},
}

// values has few for each type, so that many are equal. They include equal values with different texts, values whose
// texts sort in another order, and the moments at which clocks change.
var values = map[string][]string{
	"int":          {"0", "1", "2", "3", "4", "5", "-1", "10"},
	"smallint":     {"0", "1", "2", "3", "10"},
	"bigint":       {"0", "1", "2", "3", "-2", "10", "9007199254740992", "9007199254740993"},
	"numeric":      {"0", "1", "1.0", "1.5", "1.50", "2.00", "3", "9", "10", "-1", "-2", "0.1", "1.005", "NaN", "Infinity", "-Infinity", "9007199254740993"},
	"numeric(8,2)": {"0", "1", "1.5", "2", "9", "10", "100", "-1", "NaN"},
	"float8":       {"0", "-0", "1", "1.5", "2", "0.1", "10", "NaN", "Infinity", "-Infinity", "9007199254740992"},
	"real":         {"0", "1", "1.5", "2", "0.1", "NaN", "Infinity"},
	"text":         {"", "a", "a", "A", "a ", "ab", "b", "1", "1.0", "10", "2", "é", "a~", "a%", " ~ ", "NaN", "r1.c1", "a!", "a\t", "it's long"},
	"varchar(5)":   {"", "a", "A", "a ", "ab", "b", "1", "2"},
	"char(3)":      {"", "a", "A", "a ", "ab", "b", "1"},
	"date":         {"2024-03-30", "2024-03-31", "2024-04-01", "2024-10-27", "1999-12-31", "0044-03-15 BC", "infinity", "-infinity"},
	"timestamp":    {"2024-03-31", "2024-03-31 02:30", "2024-03-30 23:00", "2024-10-27 02:30", "2024-04-01", "1999-12-31 12:00", "infinity", "-infinity"},
	"timestamptz":  {"2024-03-31 00:00Z", "2024-03-31 01:30Z", "2024-03-30 23:00Z", "2024-10-27 00:30Z", "2024-10-27 01:30Z", "infinity", "-infinity"},
	"time":         {"00:00", "09:00", "09:00:00.5", "10:00", "24:00"},
	"time(0)":      {"00:00", "09:00", "09:00:00.4", "09:00:01"},
	"bool":         {"t", "f"},
	"interval":     {"0", "1 day", "24:00", "1 mon", "30 days", "-1 day", "02:00"},
	"uuid":         {"00000000-0000-0000-0000-000000000001", "a0000000-0000-0000-0000-000000000000", "ffffffff-ffff-ffff-ffff-ffffffffffff"},
	"jsonb":        {"1", "1.0", "10", "2", `"a"`, "null", `{"k": 1}`, `{"k": 1.0}`, `{"k": "a"}`, "[1, 2]"},
	"int[]":        {"{}", "{1}", "{1,2}", "{2,NULL}", "{3,3,1}", "{10}", "{5,4,3,2,1,0}"},
	"mood":         {"sad", "ok", "glad"},
	"bytea":        {`\x`, `\x00`, `\x61`, `\x` + strings.Repeat("ff", 19)},
	"inet":         {"10.0.0.1", "9.0.0.1", "10.0.0.1/8", "::1"},
}

func pick[T any](g *generator, from ...T) T { return from[g.IntN(len(from))] }

// percent is true in so many of 100 calls.
func (g *generator) percent(n int) bool { return g.IntN(100) < n }

// value returns a value of a type, or nil in nulls percent of the calls.
func (g *generator) value(typ string, nulls int) *string {
	if g.percent(nulls) {
		return nil
	}
	text := pick(g, values[typ]...)
	switch typ {
	case "int", "bigint", "numeric", "float8", "text":
		if g.large() && g.percent(70) {
			text = strconv.Itoa(g.IntN(g.rows))
		}
	}
	return &text
}

func quoted(value *string) string {
	if value == nil {
		return "NULL"
	}
	return "'" + strings.ReplaceAll(*value, "'", "''") + "'"
}

// untyped is a quoted value without a cast, or a parameter in its place.
func (g *generator) untyped(typ string, nulls int) *Node {
	value, other, isParameter := g.value(typ, nulls), g.value(typ, nulls), g.percent(70)
	n := &Node{}
	n.write = func(w *writer) {
		if w.Parameters && isParameter {
			w.parameter(n, value, other)
		} else {
			w.text.WriteString(quoted(value))
		}
	}
	return n
}

func (g *generator) literal(family string) *Node {
	if family == "int" && g.percent(50) {
		return as(family, pick(g, 0, 1, 1, 2, 2, 3, 4, 5, 10))
	}
	if family == "text" && g.percent(2) {
		return as(family, "repeat('a', 1500)") // longer than any key
	}
	typ := pick(g, families[family]...)
	return as(family, g.untyped(typ, 6), "::", typ)
}

// kin returns a family whose values can be compared with those of another.
func (g *generator) kin(family string) string {
	isNumber := family == "int" || family == "numeric" || family == "float"
	if isNumber && g.percent(25) {
		return pick(g, "int", "numeric", "float")
	}
	return family
}

// narrower returns a family whose values are converted to another where the two meet.
func (g *generator) narrower(family string) string {
	switch family {
	case "numeric":
		return pick(g, family, family, "int")
	case "float":
		return pick(g, family, family, "int", "numeric")
	}
	return family
}

// several calls one between least and most times.
func (g *generator) several(least, most int, one func() *Node) (nodes []*Node) {
	for range least + g.IntN(most-least+1) {
		nodes = append(nodes, one())
	}
	return nodes
}
