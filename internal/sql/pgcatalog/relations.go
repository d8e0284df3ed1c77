package pgcatalog

import (
	"slices"
	"strings"

	"graven/internal/sql/builtin"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// relation is a table, an index, a sequence or a view.
type relation struct {
	oid     int64
	name    string // the catalogue name
	kind    string // as in pg_class.relkind
	comment string
	table   *tables.Table // also the table of an index
	index   *tables.Index
	view    *tables.ViewDef
	system  *Table        // its name is then not a catalogue name
	history *tables.Table // whose history it is; its name is then that in HistorySchema
}

// relationsOf returns a table and its indexes.
func (c *Catalog) relationsOf(t *tables.Table) []relation {
	list := []relation{{oid: TableOID(t), name: t.Name, kind: "r", comment: t.Comment, table: t}}
	for _, x := range t.AllIndexes() {
		list = append(list, relation{oid: indexOID(t, x.Number), name: c.Beside(t.Name, x.Name), kind: "i", comment: x.Comment, table: t, index: &x})
	}
	return list
}

func viewRelation(v *tables.ViewDef) relation {
	return relation{oid: tables.OID(v.Number), name: v.Name, kind: "v", comment: v.Comment, view: v}
}

func sequenceRelation(q *tables.Sequence) relation {
	return relation{oid: tables.OID(q.Number), name: q.Name, kind: "S", comment: q.Comment}
}

func (c *Catalog) relations() (list []relation) {
	for _, t := range listed(c, c.Tables) {
		list = append(list, c.relationsOf(t)...)
	}
	for _, q := range listed(c, c.Sequences) {
		list = append(list, sequenceRelation(q))
	}
	for _, v := range listed(c, c.Views) {
		list = append(list, viewRelation(v))
	}
	return list
}

// systemRelations returns the tables and views of pg_catalog and information_schema.
func (c *Catalog) systemRelations() (list []relation) {
	for _, t := range c.listedSystemTables() {
		r := relation{oid: t.OID, name: t.Name, kind: "r", system: t}
		if t.Schema != "pg_catalog" || strings.HasPrefix(t.Name, "pg_stat_") || strings.HasSuffix(t.Name, "s") && knownOIDs[t.Name] == 0 {
			r.kind = "v"
		}
		list = append(list, r)
	}
	return list
}

// tableOwning returns the table that has an identifier, or whose index, constraint or default has it, or nil.
func (c *Catalog) tableOwning(oid int64) *tables.Table {
	if t := definitionWith[*tables.Table](c, ownerOf(oid)); t != nil && TableOID(t) == ownerOf(oid) {
		return t
	}
	return nil
}

// definitionWith returns the definition of type T with an identifier, or nil.
func definitionWith[T any](c *Catalog, oid int64) (none T) {
	if oid != ownerOf(oid) {
		return none
	}
	return tables.Numbered[T](c.Catalog, tables.NumberOfOID(oid))
}

func (c *Catalog) relation(oid int64) (relation, bool) {
	if t := c.tableOwning(oid); t != nil {
		if oid == HistoryOID(t) {
			return historyRelation(t), true
		}
		for _, r := range c.relationsOf(t) {
			if r.oid == oid {
				return r, true
			}
		}
	}
	if q := definitionWith[*tables.Sequence](c, oid); q != nil {
		return sequenceRelation(q), true
	}
	if v := definitionWith[*tables.ViewDef](c, oid); v != nil {
		return viewRelation(v), true
	}
	return relation{}, false
}

// RelationOID returns the identifier of the table, view, sequence or index with a catalogue name.
func RelationOID(c *tables.Catalog, name string) (int64, bool) {
	if t := c.Tables.Get(name); t != nil {
		return TableOID(t), true
	}
	if v := c.Views.Get(name); v != nil {
		return tables.OID(v.Number), true
	}
	if q := c.Sequences.Get(name); q != nil {
		return tables.OID(q.Number), true
	}
	if t := c.IndexOwner(name); t != nil {
		for _, x := range t.AllIndexes() {
			if x.Name == c.Local(name) {
				return indexOID(t, x.Number), true
			}
		}
	}
	return 0, false
}

// RelationName returns the text of a regclass, and whether the search path finds the relation.
func (c *Catalog) RelationName(oid int64) (name string, visible, found bool) {
	if t := systemTableWith(oid); t != nil {
		visible = t.Schema == "pg_catalog" || c.SchemaVisible(t.Schema)
		return when(!visible, t.Schema+".") + t.Name, visible, true
	}
	r, found := c.relation(oid)
	if !found {
		return "", false, false
	}
	if r.history != nil {
		return HistorySchema + "." + builtin.QuoteName(r.name), false, true
	}
	visible = c.RelationVisible(r.name)
	return c.spelled(r.name, visible), visible, true
}

// columnsOf returns the columns of a relation. Those of a view or an index have only a name, a type and a comment.
func (c *Catalog) columnsOf(r relation) []tables.Column {
	if r.history != nil {
		return c.HistoryColumns(r.history)
	}
	if r.system != nil {
		columns := make([]tables.Column, len(r.system.Columns))
		for i, f := range r.system.Columns {
			columns[i] = tables.Column{Name: f.Name, Typ: f.Type}
		}
		return columns
	}
	switch r.kind {
	case "r":
		return r.table.Columns
	case "i":
		return c.indexColumns(r.table, r.index)
	case "v":
		columns := c.ViewColumns(r.view)
		for i := range min(len(columns), len(r.view.ColumnComments)) {
			columns[i].Comment = r.view.ColumnComments[i]
		}
		return columns
	}
	return []tables.Column{
		{Name: "last_value", Typ: types.Of(types.Int8), NotNull: true},
		{Name: "log_cnt", Typ: types.Of(types.Int8), NotNull: true},
		{Name: "is_called", Typ: types.Of(types.Bool), NotNull: true},
	}
}

// classRow is a row of pg_class.
type classRow struct {
	oid, namespace, method int64
	name, kind             string
	columns, checks        int
	indexed, linked, temp  bool
	options                []string
	acl                    any
}

func (r classRow) values() []any {
	persistence, identity := "p", "n"
	if r.temp {
		persistence = "t"
	}
	if r.kind == "r" && r.namespace != catalogOID {
		identity = "d"
	}
	const zero = int64(0)
	return []any{
		r.oid, r.name, r.namespace, zero, zero, UserOID, r.method, zero, zero, -1.0, zero, r.indexed, false, persistence, r.kind, int64(r.columns), int64(r.checks),
		r.kind == "v", r.linked, false, false, false, true, identity, false, nil, textArray(r.options), r.acl, r.oid, zero, zero, zero, zero,
	}
}

// isLinked reports whether a table is at either end of a foreign key. Such tables have triggers in PostgreSQL, and
// clients look for foreign keys only where relhastriggers is set.
func (c *Catalog) isLinked(t *tables.Table) bool { return len(t.Foreign) > 0 || c.IsReferred(t.Name) }

func classRows(c *Catalog) (rows [][]any) {
	for _, r := range append(c.relations(), c.histories()...) {
		row := classRow{oid: r.oid, namespace: c.namespaceOf(r.name), name: c.Local(r.name), kind: r.kind, linked: r.kind == "r" && c.isLinked(r.table)}
		if r.history != nil {
			row.namespace, row.name = historyOID, r.name
		}
		if r.index == nil {
			row.acl = c.ACL(c.objectOf(r))
		}
		row.temp, row.columns = row.namespace == tempOID, len(c.columnsOf(r))
		switch r.kind {
		case "r":
			row.method, row.checks, row.indexed, row.options = heapOID, len(r.table.Checks), len(r.table.AllIndexes()) > 0, r.table.Options
			row.options = slices.Concat(row.options, r.table.EncryptionOptions(builtin.QuoteName))
			for _, name := range r.table.Marks() {
				if !c.Dumping() {
					row.options = append(row.options, name+"=on")
				}
			}
		case "i":
			row.method, row.options = methodOf(r.index).oid, r.index.Options
		}
		rows = append(rows, row.values())
	}
	for _, r := range c.systemRelations() {
		row := classRow{oid: r.oid, namespace: catalogOID, name: r.name, kind: r.kind, columns: len(r.system.Columns)}
		if r.system.Schema == "information_schema" {
			row.namespace = schemaOID
		}
		rows = append(rows, row.values())
	}
	return rows
}

func attributeRows(c *Catalog) [][]any {
	return c.attributesOf(append(c.relations(), c.systemRelations()...))
}

func (c *Catalog) attributesOf(relations []relation) (rows [][]any) {
	identities := map[string]string{"always": "a", "by default": "d"}
	for _, r := range relations {
		for i, a := range c.columnsOf(r) {
			t, dimensions := a.Typ, int64(0)
			oid, modifier := c.typeOfColumn(&a)
			if t.Array && a.Domain == "" && r.kind == "r" {
				dimensions = 1
			}
			rows = append(rows, []any{
				r.oid, a.Name, oid, int64(-1), size(t), int64(i + 1), dimensions, modifier, byValue(t), storage(t), "",
				a.NotNull, c.storedDefault(&a) != "", false, identities[a.Identity], when(a.Computed != "", "s"), false, true, int64(0), collation(t), nil, nil, nil, alignment(t), int64(-1),
			})
		}
	}
	return rows
}

// storedDefault returns the default or the generation expression of a column for pg_attrdef.adbin, or "".
func (c *Catalog) storedDefault(a *tables.Column) string {
	text := withType(a.Default+a.Computed, a.Typ)
	if strings.EqualFold(a.Default, "null") && a.Typ.Mod == 0 && a.Domain == "" {
		return "" // PostgreSQL does not record it.
	}
	return text
}

// withType adds a cast to an expression that is only a literal, so that it can be spelled without its column.
func withType(text string, t types.Type) string {
	if !strings.ContainsAny(text, "'$") && !strings.EqualFold(text, "null") {
		return text
	}
	x, _ := syntax.ParseExpr(text)
	if literal, is := x.(*syntax.Const); !is || literal.Kind != syntax.StringConst && literal.Kind != syntax.NullConst {
		return text
	}
	return syntax.Plain(text) + "::" + t.Plain().Declared()
}

func defaultRows(c *Catalog) (rows [][]any) {
	for _, t := range listed(c, c.Tables) {
		for i := range t.Columns {
			if text := c.storedDefault(&t.Columns[i]); text != "" {
				rows = append(rows, []any{defaultOID(t, i), TableOID(t), int64(i + 1), text})
			}
		}
	}
	return rows
}

// Expr is pg_get_expr. The catalogue columns that PostgreSQL fills with trees hold SQL text here.
func (c *Catalog) Expr(stored string, relation int64, pretty bool) string {
	return c.Spell(stored, c.tableOwning(relation), pretty)
}

// ViewDef is pg_get_viewdef. It returns "" for an identifier of no view.
func (c *Catalog) ViewDef(oid int64) string {
	r, _ := c.relation(oid)
	if r.history != nil {
		return historyDef(r)
	}
	if r.view == nil {
		return ""
	}
	query := c.ViewQuery(r.view)
	if r.view.Columns == nil {
		return query + ";"
	}
	return "SELECT * FROM (" + query + ") AS " + builtin.QuoteName(c.Local(r.name)) + "(" + quoteAll(r.view.Columns) + ");"
}

// CatalogName returns the catalogue name of a user's relation.
func (c *Catalog) CatalogName(oid int64) (string, bool) {
	r, found := c.relation(oid)
	return r.name, found
}
