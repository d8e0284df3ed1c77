package pgcatalog

import (
	"slices"
	"strconv"
	"strings"

	"graven/internal/sql/builtin"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
)

// key is one key of an index.
type key struct {
	tables.Key
	column   *tables.Column // nil for an expression
	function string         // the name of the function, if the expression is a call
}

func keysOf(t *tables.Table, x *tables.Index) (keys []key) {
	if len(x.Keys) == 0 {
		for _, n := range x.Columns {
			keys = append(keys, key{column: t.ByNumber(n)})
		}
	}
	for _, stored := range x.Keys {
		k := key{Key: stored}
		switch expr, _ := syntax.ParseExpr(stored.Expr); expr := expr.(type) {
		case *syntax.Column:
			k.column = t.Column(expr.Name.Name)
		case *syntax.Call:
			k.function = expr.Name.Name
		}
		keys = append(keys, k)
	}
	return keys
}

// indexColumns returns the keys of an index and then its included columns, named as PostgreSQL names them.
func (c *Catalog) indexColumns(t *tables.Table, x *tables.Index) (columns []tables.Column) {
	add := func(a tables.Column) {
		name := a.Name
		for n := 1; slices.ContainsFunc(columns, func(o tables.Column) bool { return o.Name == name }); n++ {
			name = a.Name + strconv.Itoa(n)
		}
		columns = append(columns, tables.Column{Name: name, Typ: a.Typ, Domain: a.Domain})
	}
	for _, k := range keysOf(t, x) {
		switch {
		case k.column != nil:
			add(*k.column)
		case k.function != "":
			add(tables.Column{Name: k.function, Typ: c.TypeOf(k.Expr, t)})
		default:
			add(tables.Column{Name: "expr", Typ: c.TypeOf(k.Expr, t)})
		}
	}
	for _, n := range x.Include {
		add(*t.ByNumber(n))
	}
	return columns
}

func indexRows(c *Catalog) (rows [][]any) {
	options := map[string]int64{"desc nulls last": 1, "nulls first": 2, "desc": 3}
	for _, t := range listed(c, c.Tables) {
		for _, x := range t.AllIndexes() {
			var places, collations, classes, orders []any
			var exprs []string
			keys, columns := keysOf(t, &x), c.indexColumns(t, &x)
			for i, k := range keys {
				place := 0
				if k.column != nil {
					place = t.Place(k.column.Number) + 1
				} else {
					exprs = append(exprs, k.Expr)
				}
				places, orders = append(places, int64(place)), append(orders, options[k.Order])
				collations = append(collations, collation(columns[i].Typ))
				classes = append(classes, classOf(&x, k.Class, columns[i].Typ).oid)
			}
			rows = append(rows, []any{
				indexOID(t, x.Number), TableOID(t), int64(len(columns)), int64(len(keys)), x.Unique, false, x.Number == 0, false, true, false, !x.Building, false, true, true, false,
				append(places, array(t.Places(x.Include))...), collations, classes, orders, orNull(strings.Join(exprs, ", ")), orNull(x.Where),
			})
		}
	}
	return rows
}

func (c *Catalog) keyText(t *tables.Table, k key, pretty bool) string {
	switch {
	case k.column != nil:
		return builtin.QuoteName(k.column.Name)
	case k.function != "":
		return c.Spell(k.Expr, t, pretty)
	}
	return "(" + c.Spell(k.Expr, t, pretty) + ")"
}

// IndexDef is pg_get_indexdef. With a column from 1, it returns only that column or expression.
func (c *Catalog) IndexDef(oid, column int64, pretty bool) (string, bool) {
	r, _ := c.relation(oid)
	if r.index == nil {
		return "", false
	}
	t, x := r.table, r.index
	switch keys := keysOf(t, x); {
	case column == 0:
		return c.indexDef(t, x, pretty), true
	case column > 0 && column <= int64(len(keys)):
		return c.keyText(t, keys[column-1], pretty), true
	case column > 0 && column <= int64(len(keys)+len(x.Include)):
		return builtin.QuoteName(t.ByNumber(x.Include[int(column)-len(keys)-1]).Name), true
	}
	return "", true
}

func (c *Catalog) indexDef(t *tables.Table, x *tables.Index, pretty bool) string {
	var keys []string
	columns := c.indexColumns(t, x)
	for i, k := range keysOf(t, x) {
		text := c.keyText(t, k, pretty)
		if k.Class != "" && classOf(x, "", columns[i].Typ).name != k.Class {
			text += " " + c.className(x, k.Class)
		}
		keys = append(keys, text+when(k.Order != "", " "+strings.ToUpper(k.Order)))
	}
	text := "CREATE " + when(x.Unique, "UNIQUE ") + "INDEX " + builtin.QuoteName(x.Name) + " ON " + c.spelled(t.Name, pretty && c.RelationVisible(t.Name)) +
		" USING " + methodOf(x).name + " (" + strings.Join(keys, ", ") + ")" + includeText(t, x)
	if len(x.Options) > 0 {
		text += " WITH (" + optionsText(x.Options) + ")"
	}
	if x.Where != "" {
		text += " WHERE " + c.Spell(x.Where, t, pretty)
	}
	return text
}

// IndexColumnProperty is pg_index_column_has_property for the properties that say how a key is ordered.
// It returns nil for any other property, and for a column that is no key.
func (c *Catalog) IndexColumnProperty(oid, column int64, property string) any {
	r, _ := c.relation(oid)
	if r.index == nil {
		return nil
	}
	keys := keysOf(r.table, r.index)
	if column < 1 || column > int64(len(keys)) {
		return nil
	}
	order := keys[column-1].Order
	descending, nullsFirst := strings.HasPrefix(order, "desc"), order == "desc" || order == "nulls first"
	has, known := map[string]bool{"orderable": true, "asc": !descending, "desc": descending, "nulls_first": nullsFirst, "nulls_last": !nullsFirst}[strings.ToLower(property)]
	if !known {
		return nil
	}
	return has && methodOf(r.index).name == "btree"
}

func includeText(t *tables.Table, x *tables.Index) string {
	return when(len(x.Include) > 0, " INCLUDE ("+quoteAll(t.ColumnNames(x.Include))+")")
}

// optionsText writes storage parameters. A value is quoted unless it is a plain identifier.
func optionsText(options []string) string {
	var list []string
	for _, option := range options {
		name, value, _ := strings.Cut(option, "=")
		if builtin.QuoteName(value) != value {
			value = "'" + strings.ReplaceAll(value, "'", "''") + "'"
		}
		list = append(list, name+"="+value)
	}
	return strings.Join(list, ", ")
}
