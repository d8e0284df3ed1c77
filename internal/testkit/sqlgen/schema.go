package sqlgen

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
)

// table is a stored table. Its first column is id, which no two rows share.
type table struct {
	name    string
	columns scope
	primary scope   // nil: it has no primary key
	keys    []scope // the columns of the primary key and of each plain index
	// searches make conditions that an index of the table can serve.
	searches []func(alias string) *Node
	// wide are conditions that select most of a partial or expression index. @ stands for the alias.
	wide   []string
	lastID int
	unique bool // it has a unique constraint, so the order in which rows change can matter
}

// lateColumn is added to the first table when that has rows and versions already.
const lateColumn = "late"

func (s scope) names(prefix string) string {
	var names []string
	for _, c := range s {
		names = append(names, prefix+c.name)
	}
	return strings.Join(names, ", ")
}

// indexable returns the columns whose indexes Graven builds.
func (s scope) indexable() scope {
	return s.where(func(c column) bool { return c.family != "jsonb" && c.family != "array" })
}

func (t *table) inPrimary(c column) bool {
	return slices.ContainsFunc(t.primary, func(k column) bool { return k.name == c.name })
}

// createTable adds a table with the columns id, int_1, numeric_2 and text_3, and one for each further family.
func (g *generator) createTable(name string, further ...string) *Node {
	t := &table{name: name}
	t.columns = scope{{name: "id", family: "int", typ: "int", table: t}}
	text := "CREATE TABLE " + name + " (id int"
	for i, family := range append([]string{"int", "numeric", "text"}, further...) {
		c := column{name: family + "_" + strconv.Itoa(i+1), family: family, typ: pick(g, families[family]...), table: t}
		t.columns, text = append(t.columns, c), text+", "+c.name+" "+c.typ
	}
	id := t.columns[0]
	t.primary = pick(g, nil, scope{id}, scope{id}, scope{pick(g, t.columns[1:].indexable()...), id})
	if t.primary != nil {
		text += ", PRIMARY KEY (" + t.primary.names("") + ")"
		g.noteKey(t, t.primary)
	}
	g.tables = append(g.tables, t)
	return seq(text, ")")
}

// noteKey makes later statements use the columns of an index.
func (g *generator) noteKey(t *table, key scope) {
	for i, c := range t.columns {
		t.columns[i].indexed = c.indexed || key.hasOne(c.name)
	}
	t.keys = append(t.keys, key)
	t.searches = append(t.searches, func(alias string) *Node {
		columns := key.aliased(alias)
		if len(key) > 1 && g.percent(30) {
			return g.rowComparison(columns...)
		}
		var all *Node
		for _, c := range columns[:1+g.IntN(len(key))] {
			test := g.search(c.node(), func() *Node { return g.given(c) })
			if all != nil {
				test = truth(all, " AND ", test)
			}
			all = test
		}
		return all
	})
}

func (g *generator) search(key *Node, value func() *Node) *Node {
	switch g.IntN(7) {
	case 0:
		return truth(key, " IS NULL")
	case 1:
		return truth(key, " IN (", list(g.several(1, pick(g, 3, 3, 30), value)...), ")")
	case 2:
		return truth(key, " BETWEEN ", value(), " AND ", value())
	case 3, 4:
		return truth(key, g.operator(), value())
	}
	return truth(key, " = ", value())
}

// createIndex returns a transaction that adds an index. Its comment makes it one record without the index too.
func (g *generator) createIndex(t *table) *Node {
	key := slices.Clone(t.columns)
	g.Shuffle(len(key), func(i, j int) { key[i], key[j] = key[j], key[i] })
	key = key[:pick(g, 1, 1, 2, 2, 3)]
	definition := "(" + key.names("") + pick(g, "", "", " DESC") + ")"
	if g.percent(30) {
		definition = g.computedIndex(t, key[0])
	} else {
		g.noteKey(t, key)
	}
	index := &Node{write: func(w *writer) {
		if !w.NoIndexes {
			w.text.WriteString("CREATE INDEX ON " + t.name + " " + definition + "; ")
		}
	}}
	return seq("BEGIN; ", index, "COMMENT ON TABLE ", t.name, " IS '", len(t.searches), "'; COMMIT")
}

// wideBounds enclose most values of a family.
var wideBounds = map[string]string{"int": "'-1' AND '900'", "numeric": "'-1' AND 'Infinity'", "text": "'' AND 'b'", "bool": "false AND true"}

// computedIndex returns the definition of a partial or expression index. @ stands for the alias in its texts.
func (g *generator) computedIndex(t *table, c column) string {
	key := pick(g, column{name: "@" + c.name, family: c.family}, column{name: "lower(@text_3)", family: "text"}, column{name: "(@int_1 % 3)", family: "int"},
		column{name: "coalesce(@numeric_2, 0)", family: "numeric"}, column{name: "(@numeric_2 > 2)", family: "bool"}, column{name: "(@text_3::text)", family: "text"},
		column{name: "coalesce(@text_3, 'a')", family: "text"}, column{name: "octet_length(coalesce(@text_3, 'a'))", family: "int"},
		column{name: "(coalesce(@int_1, NULL::numeric) / 2)", family: "numeric"})
	where := pick(g, "", "", "@int_1 > 1", "@text_3 IS NULL", "@int_1 IN (1, 2)", "@numeric_2 < 3", key.name+" IS NOT NULL")
	t.searches = append(t.searches, func(alias string) *Node {
		test := g.search(seq(strings.ReplaceAll(key.name, "@", alias+".")), func() *Node { return g.given(key) })
		if where == "" || g.percent(20) {
			return test
		}
		return truth(test, " AND ", truth(strings.ReplaceAll(where, "@", alias+".")))
	})
	if bounds := wideBounds[key.family]; bounds != "" {
		t.wide = append(t.wide, key.name+" BETWEEN "+bounds+" AND "+cmp.Or(where, "true"))
	}
	definition := "((" + key.name + "))"
	if where != "" {
		definition += " WHERE " + where
	}
	return strings.ReplaceAll(definition, "@", "")
}

// addUnique returns a constraint for a table that is still empty.
func (g *generator) addUnique(t *table) *Node {
	key := scope{t.columns[1], pick(g, t.columns[2:].indexable()...)}[g.IntN(2):]
	g.noteKey(t, key)
	t.unique = true
	return seq("ALTER TABLE ", t.name, " ADD UNIQUE (", key.names(""), ")")
}

// addLateColumn changes how the stored rows of a table read, without writing them.
func (g *generator) addLateColumn(t *table) *Node {
	t.columns = append(t.columns, column{name: lateColumn, family: "int", typ: "int", table: t})
	add := "ALTER TABLE " + t.name + " ADD " + lateColumn + " int" + pick(g, "", " REFERENCES numbers", " DEFAULT 2", " DEFAULT 2")
	return either(seq(add), seq(add, "; ALTER TABLE ", t.name, "_versions ADD ", lateColumn, " int; ", g.versionKeeper()))
}
