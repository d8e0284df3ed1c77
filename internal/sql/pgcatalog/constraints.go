package pgcatalog

import (
	"slices"
	"strings"

	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
)

// The kinds of constraints, as the SQL standard calls them.
const (
	primaryKey = "PRIMARY KEY"
	unique     = "UNIQUE"
	check      = "CHECK"
	foreignKey = "FOREIGN KEY"
)

// constraint is a named rule of a table or of a domain.
type constraint struct {
	oid                 int64
	name, kind, comment string
	owner               string        // the catalogue name of the table or domain
	table               *tables.Table // for a domain, a table without a name whose one column is VALUE
	domain              *tables.Domain
	columns             []int         // by number
	index               *tables.Index // of a key; of a foreign key, the one that it refers to
	check               string
	foreign             tables.ForeignKey
	notValid            bool
}

func (c *Catalog) tableConstraints(t *tables.Table) (list []constraint) {
	add := func(k constraint) {
		k.oid, k.owner, k.table = partOID(TableOID(t), len(list)), t.Name, t
		list = append(list, k)
	}
	for _, x := range t.AllIndexes() {
		switch {
		case x.Number == 0:
			add(constraint{name: x.Name, kind: primaryKey, comment: x.RuleComment, columns: x.Columns, index: &x})
		case x.Rule:
			add(constraint{name: x.Name, kind: unique, comment: x.RuleComment, columns: x.Columns, index: &x})
		}
	}
	for _, k := range t.Checks {
		add(constraint{name: k.Name, kind: check, comment: k.Comment, check: k.Expr, notValid: k.NotValid})
	}
	for _, f := range t.Foreign {
		k := constraint{name: f.Name, kind: foreignKey, comment: f.Comment, columns: f.Columns, foreign: f, notValid: f.NotValid, index: &tables.Index{}}
		keys := c.Tables.Get(f.Table).AllIndexes()
		if i := slices.IndexFunc(keys, func(x tables.Index) bool { return x.Unique && tables.SameSet(x.Columns, f.Refs) }); i >= 0 {
			k.index = &keys[i]
		}
		add(k)
	}
	return list
}

func domainConstraints(d *tables.Domain) (list []constraint) {
	value := &tables.Table{Columns: []tables.Column{{Number: 1, Name: "value", Typ: d.Typ}}}
	for i, k := range d.Checks {
		list = append(list, constraint{
			oid: partOID(tables.OID(d.Number), i), name: k.Name, kind: check, comment: k.Comment, owner: d.Name, table: value, domain: d, check: k.Expr, notValid: k.NotValid,
		})
	}
	return list
}

func (c *Catalog) constraints() (list []constraint) {
	for _, t := range listed(c, c.Tables) {
		list = append(list, c.tableConstraints(t)...)
	}
	for _, d := range listed(c, c.Domains) {
		list = append(list, domainConstraints(d)...)
	}
	return list
}

func (c *Catalog) constraint(oid int64) (constraint, bool) {
	var list []constraint
	if t := c.tableOwning(oid); t != nil {
		list = c.tableConstraints(t)
	} else if d := c.domainWith(ownerOf(oid)); d != nil {
		list = domainConstraints(d)
	}
	if i := slices.IndexFunc(list, func(k constraint) bool { return k.oid == oid }); i >= 0 {
		return list[i], true
	}
	return constraint{}, false
}

// checked returns the numbers of the columns that a CHECK reads, in the order of their first use.
func (k *constraint) checked() (numbers []int) {
	x, _ := syntax.ParseExpr(k.check)
	syntax.Walk(x, func(x any) bool {
		if name, is := x.(*syntax.Column); is {
			if a := k.table.Column(name.Name.Name); a != nil && !slices.Contains(numbers, a.Number) {
				numbers = append(numbers, a.Number)
			}
		}
		return true
	})
	return numbers
}

// action spells what a foreign key does on an update or a delete.
func action(stored string) string {
	if stored == "" {
		return "NO ACTION"
	}
	return strings.ToUpper(stored)
}

func constraintRows(c *Catalog) (rows [][]any) {
	kinds := map[string]string{primaryKey: "p", unique: "u", check: "c", foreignKey: "f"}
	actions := map[string]string{"NO ACTION": "a", "RESTRICT": "r", "CASCADE": "c", "SET NULL": "n", "SET DEFAULT": "d"}
	for _, k := range c.constraints() {
		t, f := k.table, k.foreign
		var domain, index, other int64
		var columns, refs any = array(t.Places(k.columns)), nil
		table, onUpdate, onDelete, match := TableOID(t), " ", " ", " "
		switch {
		case k.domain != nil:
			table, domain, columns = 0, tables.OID(k.domain.Number), nil
		case k.kind == check:
			if columns = nil; k.checked() != nil {
				columns = array(t.Places(k.checked()))
			}
		case k.kind == foreignKey:
			parent := c.Tables.Get(f.Table)
			index, other, refs = indexOID(parent, k.index.Number), TableOID(parent), array(parent.Places(f.Refs))
			onUpdate, onDelete, match = actions[action(f.OnUpdate)], actions[action(f.OnDelete)], map[string]string{"": "s", "full": "f"}[f.Match]
		default:
			index = indexOID(t, k.index.Number)
		}
		rows = append(rows, []any{
			k.oid, k.name, c.namespaceOf(k.owner), kinds[k.kind], f.Deferrable != "", f.Deferrable == "deferred", !k.notValid, table, domain, index, int64(0),
			other, onUpdate, onDelete, match, true, int64(0), k.kind != check, columns, refs, orNull(k.check),
		})
	}
	return rows
}

// ConstraintDef is pg_get_constraintdef. It returns "" for an identifier of no constraint.
func (c *Catalog) ConstraintDef(oid int64, pretty bool) string {
	k, found := c.constraint(oid)
	if !found {
		return ""
	}
	return c.constraintDef(k, pretty)
}

func (c *Catalog) constraintDef(k constraint, pretty bool) string {
	text := k.kind + " (" + quoteAll(k.table.ColumnNames(k.columns)) + ")"
	switch f := k.foreign; k.kind {
	case check:
		text = "CHECK (" + c.Spell(k.check, k.table, pretty) + ")"
	case foreignKey:
		text += " REFERENCES " + c.spelled(f.Table, c.RelationVisible(f.Table)) + "(" + quoteAll(c.Tables.Get(f.Table).ColumnNames(f.Refs)) + ")" +
			when(f.Match == "full", " MATCH FULL") +
			when(action(f.OnUpdate) != "NO ACTION", " ON UPDATE "+action(f.OnUpdate)) +
			when(action(f.OnDelete) != "NO ACTION", " ON DELETE "+action(f.OnDelete)) +
			when(f.Deferrable != "", " DEFERRABLE") + when(f.Deferrable == "deferred", " INITIALLY DEFERRED")
	default:
		text += includeText(k.table, k.index)
	}
	return text + when(k.notValid, " NOT VALID")
}
