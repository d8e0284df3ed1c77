package sql

import (
	"slices"

	"graven/sql/internal/tables"
	"graven/sql/syntax"
)

// What pg_depend and pg_rewrite have is there for pg_dump: it writes a thing behind all that it needs.

// Numbers of the tables whose rows depend on each other.
const (
	relations   = int64(1259) // pg_class
	defaultsOID = int64(2604) // pg_attrdef
	rulesOID    = int64(2606) // pg_constraint
	rewrites    = int64(2618) // pg_rewrite: the query of a view
	schemas     = int64(2615) // pg_namespace
)

func ruleOID(v *tables.ViewDef) int64         { return viewOID(v) + 1 }
func defaultOID(t *tables.Table, i int) int64 { return tableOID(t) + 1024 + int64(i) }

func dependRows(_ *Session, c *tables.Catalog, _ columnsOf) (rows [][]any) {
	for _, q := range sorted(c.Sequences) { // of columns
		if t := c.TableNumbered(q.Table); t != nil {
			how := map[bool]string{true: "a", false: "i"}[t.ByNumber(q.Column).Identity == ""]
			rows = append(rows, []any{relations, sequenceOID(q), int64(0), relations, tableOID(t), int64(t.Place(q.Column) + 1), how})
		}
	}
	for _, t := range sorted(c.Tables) {
		for i, a := range t.Columns {
			if a.Default+a.Computed == "" {
				continue
			}
			rows = append(rows, []any{defaultsOID, defaultOID(t, i), int64(0), relations, tableOID(t), int64(i + 1), "a"})
			for _, name := range sequencesIn(a.Default) {
				if q := c.Sequences[name]; q != nil {
					rows = append(rows, []any{defaultsOID, defaultOID(t, i), int64(0), relations, sequenceOID(q), int64(0), "n"})
				}
			}
		}
	}
	for _, v := range sorted(c.Views) {
		rows = append(rows, []any{rewrites, ruleOID(v), int64(0), relations, viewOID(v), int64(0), "i"})
		for _, oid := range viewReads(v, c) {
			rows = append(rows, []any{rewrites, ruleOID(v), int64(0), relations, oid, int64(0), "n"})
		}
		for _, oid := range viewRests(v, c) {
			rows = append(rows, []any{rewrites, ruleOID(v), int64(0), rulesOID, oid, int64(0), "n"})
		}
	}
	return rows
}

// withinView visits all that stands in a view's query.
func withinView(v *tables.ViewDef, visit func(x any)) {
	list, err := syntax.Parse(v.Query)
	if err != nil || len(list) != 1 {
		return
	}
	syntax.Walk(list[0].Statement, func(x any) bool {
		visit(x)
		return true
	})
}

// viewReads are the numbers of the tables, views and sequences in a view's query.
func viewReads(v *tables.ViewDef, c *tables.Catalog) (list []int64) {
	withinView(v, func(x any) {
		if t, is := x.(*syntax.TableRef); is {
			if oid, found := relationOID(c, t.Name.Name); found && oid != viewOID(v) && !slices.Contains(list, oid) {
				list = append(list, oid)
			}
		}
	})
	return list
}

// viewRests are the numbers of the primary keys by which a view may group: without them PostgreSQL does not take its query.
func viewRests(v *tables.ViewDef, c *tables.Catalog) (list []int64) {
	withinView(v, func(x any) {
		sel, is := x.(*syntax.Select)
		if !is || sel.Group == nil {
			return
		}
		for _, f := range sel.From {
			syntax.Walk(f, func(x any) bool {
				t, is := x.(*syntax.TableRef)
				if !is {
					return true
				}
				for n, k := range constraintsOf(c) {
					if oid := firstOID - int64(n) - 1; k.kind == "PRIMARY KEY" && k.table.Name == t.Name.Name && !slices.Contains(list, oid) {
						list = append(list, oid)
					}
				}
				return true
			})
		}
	})
	return list
}

func rewriteRows(_ *Session, c *tables.Catalog, _ columnsOf) (rows [][]any) {
	for _, v := range sorted(c.Views) {
		rows = append(rows, []any{ruleOID(v), "_RETURN", viewOID(v), "1", "O", true, nil, nil})
	}
	return rows
}
