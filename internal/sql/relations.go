package sql

import (
	"slices"
	"strconv"
	"strings"

	"graven/internal/sql/bind"
	"graven/internal/sql/pgcatalog"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// StoredRef finds a system table, a table of the ledger, a view, a table or its history.
func (b *planner) StoredRef(f *syntax.TableRef, s *bind.Scope) (_ string, err error) {
	if err := b.session.otherDatabase(f.Name); err != nil {
		return "", b.At(err, f.Name.At)
	}
	alias, schema := bind.AliasOf(f), ""
	defer func() {
		if err == nil {
			s.InSchema(schema)
		}
	}()
	at, when, err := b.systemTime(f, s)
	if err != nil {
		return "", err
	}
	if f.Alias == "" {
		schema = b.SchemaOf(at.catalog, f.Name)
	}
	if when != nil {
		return b.timedTable(f, at, when, s)
	}
	if t, ok := pgcatalog.Tables()[f.Name.Name]; ok && t.Schema == f.Name.Schema || ok && f.Name.Schema == "" && t.Schema == "pg_catalog" {
		if f.AsOf != nil && presentOnly(t.Name) {
			return "", b.Wrong(f.Name.At, sqlstate.FeatureNotSupported, "AS OF is not supported on %s, which shows the present state of the server", t.Name)
		}
		if at.slot == 0 {
			b.depends(tables.CatalogKey)
		}
		defer b.then(at)()
		text, columns, err := b.systemTable(t)
		if err != nil {
			return "", err
		}
		return b.Named(s, text, columns, alias, f.Columns, f.Name.At)
	}
	if t := ledgerTables[f.Name.Name]; t != nil && f.Name.Schema == "graven" {
		source := &ledgerSource{session: b.session, table: t, slot: at.slot}
		text, columns, err := b.shownTable(source)
		if err == nil {
			text, err = b.Named(s, text, columns, alias, f.Columns, f.Name.At)
		}
		if err == nil && t == eventTable {
			source.events = describeEvents(s.Relations[len(s.Relations)-1])
		}
		return text, err
	}
	missing := func(n syntax.Name) error {
		e := b.Wrong(n.At, sqlstate.UndefinedTable, "relation %q does not exist", n)
		if at.view != nil {
			e.Message += " at record " + strconv.FormatUint(at.view.Seq(), 10)
			name, past := b.session.readName(b.Catalog, n, "_history")
			if past {
				name = strings.TrimSuffix(name, "_history")
			}
			if now := b.Catalog.Tables.Get(name); now != nil && !now.Temporary() {
				if then := at.catalog.TableNumbered(now.Identity()); then != nil {
					e.Hint = "The table was named " + strconv.Quote(then.Name) + " at that position. Use that name."
				}
			}
		}
		return e
	}
	written, history := f.Name, b.View.ReadsHistory(f)
	if f = b.catalogRef(f, at.catalog); f == nil {
		return "", missing(written)
	}
	ours := f.Name.Schema == "" && !history // a newer table may have taken the name
	if v := at.catalog.Views.Get(f.Name.Name); v != nil && ours {
		if at.slot == 0 {
			b.depends(string(tables.DocKey(tables.ViewPrefix, v.Name)))
		}
		defer b.then(at)()
		return b.view(v, f, alias, s)
	}
	t := at.catalog.Tables.Get(f.Name.Name)
	if t == nil || !ours {
		text, columns, err := b.pastTable(f, at)
		if err == nil && text == "" {
			err = missing(written)
		}
		if err != nil {
			return "", err
		}
		text, err = b.NamedStored(s, text, columns, alias, f.Columns, f.Name.At)
		return b.explains(text, at.catalog.Tables.Get(strings.TrimSuffix(f.Name.Name, "_history"))), err
	}
	if at.slot == 0 {
		b.depends(string(tables.DocKey(tables.TablePrefix, t.Name)))
	}
	if err := b.mayRead(t, s); err != nil {
		return "", err
	}
	text, err := b.ledgerTable(t, at.slot)
	if err != nil {
		return "", err
	}
	columns := attributesOf(t)
	for i, c := range t.Columns {
		columns[i].Origin = bind.Origin{Table: t.Identity(), Number: c.Number, Fixed: at.view != nil}
		columns[i].Differs = b.ColumnDifferences(c.Comment)
	}
	for _, i := range sortable(t) {
		columns[i].Sorted = "o" + itoa(i+1)
	}
	text, err = b.NamedStored(s, text, columns, alias, f.Columns, f.Name.At)
	if err == nil {
		s.Relations[len(s.Relations)-1].Stored = true
		b.noteIndexes(s, f, t, at.slot)
	}
	return b.explains(text, t), err
}

// presentOnly reports whether a system table shows something that the catalogue of a past position does not have.
func presentOnly(name string) bool {
	return strings.HasPrefix(name, "pg_stat") || slices.Contains([]string{"pg_settings", "pg_cursors", "pg_prepared_statements", "pg_locks", "pg_sequences", "pg_database", "pg_timezone_names"}, name)
}

// explains notes for EXPLAIN by which table's keys a relation is found.
func (b *planner) explains(text string, t *tables.Table) string {
	if b.reads != nil {
		b.reads[text[strings.LastIndexByte(text, ' ')+1:]] = t
	}
	return text
}

// depends notes a definition that the statement's meaning hangs on.
func (b *planner) depends(key string) {
	if b.defined != nil {
		b.defined[key] = true
	}
}

// attributesOf are the columns of a table as a query sees them. Behind them stands the key of the row, hidden.
func attributesOf(t *tables.Table) (columns []*bind.Attribute) {
	for i, c := range t.Columns {
		columns = append(columns, &bind.Attribute{Name: c.Name, Typ: c.Typ, Text: "c" + itoa(i+1), NotNull: c.NotNull, Key: slices.Contains(t.Primary, c.Number), Table: tableOID(t), Place: i + 1})
		columns[i].Indexed = hasIndex(t, &c)
	}
	return append(columns, &bind.Attribute{Name: bind.RowID, Typ: types.Of(types.Text), Text: "k", Hidden: true})
}

// view writes a view's query in place of its name. Its tables are read at the position that the view is.
func (b *planner) view(v *tables.ViewDef, f *syntax.TableRef, alias string, s *bind.Scope) (string, error) {
	leave, err := b.enterView(v)
	if err != nil {
		return "", err
	}
	defer leave()
	q, view, err := b.openView(v)
	if err != nil {
		return "", err
	}
	text, columns, err := b.bindView(v.Name, q, view)
	if err != nil {
		return "", err
	}
	if columns, err = b.Renamed(columns, v.Columns, f.Name.At, v.Name); err != nil {
		return "", err
	}
	return b.NamedStored(s, "("+text+")", columns, alias, f.Columns, f.Name.At)
}

// SchemaOf returns the schema of the relation that a name after FROM means in a catalogue.
func (b *planner) SchemaOf(c *tables.Catalog, n syntax.Name) string {
	if n.Schema != "" {
		return tables.TempAlias(n.Schema)
	}
	if t := pgcatalog.Tables()[n.Name]; t != nil && t.Schema == "pg_catalog" {
		return t.Schema
	}
	if name, _ := b.session.readName(c, n, "_history"); name != "" {
		return c.SchemaOf(name)
	}
	return ""
}

// noteIndexes remembers the table of the relation that was last added to a scope, if it has a computed index.
func (b *planner) noteIndexes(s *bind.Scope, f *syntax.TableRef, t *tables.Table, slot int) {
	if f.Columns == nil && slices.ContainsFunc(t.Indexes, bind.UsableComputed) {
		s.Relations[len(s.Relations)-1].Indexed = &bind.IndexedTable{Table: t, Lookup: b.lookupIn(tableAt{t, slot})}
	}
}
