package sql

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"graven/internal/format/record"
	"graven/internal/sql/bind"
	"graven/internal/sql/refs"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// definer changes the catalogue in a transaction. The documents that it writes are copies: others may read the old.
type definer struct {
	*writer
	counters tables.Counters
	fallen   []string // what has gone with something else
}

// define runs a statement about tables.
func (s *Session) define(ctx context.Context, r *tables.Reader, st syntax.Statement) (tag string, err error) {
	before, err := s.catalogOf(r)
	if err != nil {
		return "", err
	}
	d, end, err := s.definer(ctx, r)
	if err != nil {
		return "", err
	}
	defer end()
	if err := d.mayDefine(st); err != nil {
		return "", err
	}
	st, err = s.resolve(d.catalog, st)
	if errors.Is(err, errSkipped) {
		return skippedTag(st), nil
	}
	if err != nil {
		return "", err
	}
	switch st := st.(type) {
	case *syntax.CreateTable:
		tag, err = "CREATE TABLE", d.createTable(st)
	case *syntax.CreateIndex:
		tag, err = "CREATE INDEX", d.createIndex(st, false)
	case *syntax.CreateView:
		tag, err = "CREATE VIEW", d.createView(st)
	case *syntax.Drop:
		tag, err = "DROP "+strings.ToUpper(st.Kind), d.drop(st)
	case *syntax.Alter:
		tag, err = "ALTER TABLE", d.alter(st)
	case *syntax.Sequence:
		tag, err = map[bool]string{false: "CREATE SEQUENCE", true: "ALTER SEQUENCE"}[st.Alter], d.sequence(st)
	case *syntax.Rename:
		tag, err = "ALTER "+strings.ToUpper(st.Kind), d.renameRelation(st)
	case *syntax.Truncate:
		tag, err = "TRUNCATE TABLE", d.truncate(st)
	case *syntax.CreateSchema:
		tag, err = "CREATE SCHEMA", d.createSchema(st)
	case *syntax.CreateEnum:
		tag, err = "CREATE TYPE", d.createEnum(st)
	case *syntax.AlterEnum:
		tag, err = "ALTER TYPE", d.alterEnum(st)
	case *syntax.CreateDomain:
		tag, err = "CREATE DOMAIN", d.createDomain(st)
	case *syntax.AlterDomain:
		tag, err = "ALTER DOMAIN", d.alterDomain(st)
	case *syntax.CreateExtension:
		tag, err = "CREATE EXTENSION", d.createExtension(st)
	case *syntax.Move:
		tag, err = "ALTER "+strings.ToUpper(st.Kind), d.move(st)
	case *syntax.AlterDatabase:
		tag, err = "ALTER DATABASE", d.alterDatabase(st)
		if st.Create {
			tag = "CREATE DATABASE"
		}
	case *syntax.Comment:
		tag, err = "COMMENT", d.comment(st)
	default:
		return "", sqlstate.New(sqlstate.FeatureNotSupported, "this statement is not supported")
	}
	if err == nil {
		err = d.keptIngested(st, before)
	}
	if err != nil {
		return "", err
	}
	s.cascaded(d.fallen)
	return tag, nil
}

// definer begins to change the catalogue that a reader sees; end says that it is done.
func (s *Session) definer(ctx context.Context, r *tables.Reader) (d *definer, end func(), err error) {
	end = func() { s.defining = nil }
	c, err := s.catalogOf(r)
	if err != nil {
		return nil, end, err
	}
	own := c.Clone() // what the statement has done is seen by what it does next
	s.defining = own
	return &definer{writer: &writer{ctx: ctx, session: s, reader: r, catalog: own}, counters: c.Counters}, end, nil
}

// save writes the document of a table or view, and that the catalogue is another one.
func (d *definer) save(prefix, name string, doc any) error {
	if t, is := doc.(*tables.Table); is {
		t.Public = slices.DeleteFunc(slices.Clone(t.Public), func(n int) bool { return t.ByNumber(n) == nil })
		if err := cmp.Or(t.Known(), d.session.db.checkBinding(t), checkEncryption(t)); err != nil {
			return err
		}
		if err := d.reader.Fills(t); err != nil {
			return err
		}
	}
	if v, is := doc.(*tables.ViewDef); is { // one that cannot be bound can still be renamed, and stays without sources
		v.Sources, _ = d.session.planner(d.catalog, "").sourcesOf(v)
		if d.catalog.Views.Get(name) == nil {
			if err := d.warnOfFormerHolder(name, 0); err != nil {
				return err
			}
		}
	}
	text, err := tables.Document(doc)
	if err != nil {
		return err
	}
	if t, is := doc.(*tables.Table); is && !t.Temporary() && slices.ContainsFunc(t.Clone().Expressions(), func(x *string) bool {
		return strings.Contains(*x, tables.Temp) && readsTemporary(*x, refs.Expression)
	}) {
		return sqlstate.New(sqlstate.FeatureNotSupported, "the permanent table %q cannot use a temporary object in an expression", t.Name)
	}
	// The vault does not look for the mark in a value that is stored in chunks.
	if t, is := doc.(*tables.Table); is && t.Marks() != nil && uint64(len(text)) > record.DefaultGenesis().ValueLimit {
		return sqlstate.New(sqlstate.LimitExceeded, "the definition of protected table %q has %d bytes, but the limit is %d; use fewer columns, or shorter comments and expressions",
			t.Name, len(text), record.DefaultGenesis().ValueLimit)
	}
	if err := d.reader.Put(tables.DocKey(prefix, name), text, false); err != nil {
		return err
	}
	if d.catalog.Add(doc); d.catalog.SchemaOf(name) == tables.Temp {
		return d.changedTemporary()
	}
	d.counters.V = max(d.counters.V, tables.VersionOf(doc, text))
	return d.changed()
}

// needed refuses a definition without what foreign keys rest on: each wants an index that begins with its columns,
// and a unique one over those that it names. was is the name that others know the table by.
func (d *definer) needed(t *tables.Table, was string) error {
	wrong := func(f tables.ForeignKey, of string) error {
		e := sqlstate.New(sqlstate.DependentObjects, "cannot change this definition because foreign key %s of table %s depends on it", f.Name, of)
		e.Hint = "Drop the foreign key first, or create another index on the same columns."
		return e
	}
	for _, f := range t.Foreign {
		if !t.Supports(f) {
			return wrong(f, t.Name)
		}
	}
	for _, o := range slices.Concat(d.catalog.Referring(was), d.catalog.Referring(t.Name), []*tables.Table{t}) {
		if o.Name == was {
			o = t
		}
		for _, f := range o.Foreign {
			if (f.Table == was || f.Table == t.Name) && !t.IsKey(f.Refs) {
				return wrong(f, o.Name)
			}
		}
	}
	return nil
}

func (d *definer) forget(prefix, name string) error {
	if err := d.reader.Put(tables.DocKey(prefix, name), nil, true); err != nil {
		return err
	}
	if d.catalog.Remove(prefix, name); d.catalog.SchemaOf(name) == tables.Temp {
		return d.changedTemporary()
	}
	return d.changed()
}

// changed writes the document that all others share. Its key is read first, so two who change the catalogue at once
// are in each other's way.
func (d *definer) changed() error {
	if _, _, err := d.reader.Get([]byte(tables.CatalogKey)); err != nil {
		return err
	}
	d.counters = d.counters.Versioned()
	text, err := json.Marshal(d.counters)
	if err != nil {
		return err
	}
	return d.reader.Put([]byte(tables.CatalogKey), text, false)
}

// number returns the number for a new definition with a catalogue name.
func (d *definer) number(name string) int64 {
	if d.catalog.SchemaOf(name) == tables.Temp {
		return d.temporaryNumber()
	}
	if d.counters.Last++; d.counters.Last == tables.FirstTemporary {
		d.counters.Last = tables.LastTemporary + 1
	}
	return d.counters.Last
}

// free refuses a catalogue name that a table, a view, a sequence or an index has.
func (d *definer) free(name string) error {
	c := d.catalog
	if c.HasRelation(name) || len(c.WithIndex(name)) > 0 {
		return exists(c.Local(name))
	}
	return nil
}

func exists(name string) error {
	return sqlstate.New(sqlstate.DuplicateTable, "relation %q already exists", name)
}

// maxColumns is how many columns a table may have.
const maxColumns = 1600

func (d *definer) createTable(st *syntax.CreateTable) error {
	if err := d.free(st.Name.Name); err != nil {
		return cmp.Or(d.session.unless(st.IfNotExists, err), refuseLostOptions(d.catalog.Tables.Get(st.Name.Name), st.Options))
	}
	if err := d.warnOfFormerHolder(st.Name.Name, 0); err != nil {
		return err
	}
	if len(st.Columns) > maxColumns {
		return sqlstate.New(sqlstate.TooManyColumns, "tables can have at most %d columns", maxColumns)
	}
	if d.catalog.HasType(st.Name.Name) {
		return typeExists(d.catalog.Local(st.Name.Name))
	}
	t := &tables.Table{Number: d.number(st.Name.Name), Name: st.Name.Name, OnCommit: st.OnCommit}
	if t.OnCommit != "" && !t.Temporary() {
		return sqlstate.New(sqlstate.BadTableDefinition, "ON COMMIT can only be used on temporary tables")
	}
	for _, c := range st.Columns {
		if c.Like != nil {
			if err := d.like(t, c.Like); err != nil {
				return err
			}
			continue
		}
		if err := d.addColumn(t, c); err != nil {
			return err
		}
		if err := d.numbered(t, &t.Columns[len(t.Columns)-1], &c); err != nil {
			return err
		}
	}
	for _, k := range inCreationOrder(st.Constraints) {
		k.NotValid = false // there are no rows
		if err := d.addRule(t, k); err != nil {
			return err
		}
	}
	if err := d.verify(t); err != nil {
		return err
	}
	if err := d.setOptions(t, st.Options); err != nil {
		return err
	}
	if err := d.chooseClass(st.Columns, t); err != nil {
		return err
	}
	if err := d.save(tables.TablePrefix, t.Name, t); err != nil {
		return err
	}
	d.session.tellClearText(nil, t)
	return nil
}

// inCreationOrder returns constraints with the foreign keys last, since they may refer to the table's own keys.
func inCreationOrder(list []syntax.Constraint) []syntax.Constraint {
	foreign := func(k syntax.Constraint) bool { return k.Kind == "foreign" }
	other := func(k syntax.Constraint) bool { return !foreign(k) }
	return append(slices.DeleteFunc(slices.Clone(list), foreign), slices.DeleteFunc(slices.Clone(list), other)...)
}

// like gives a new table the columns of another one, or of a view, and what else is wanted of it.
func (d *definer) like(t *tables.Table, l *syntax.Like) error {
	if v := d.catalog.Views.Get(l.Table.Name); v != nil {
		for _, a := range d.session.viewColumns(d.catalog, v) {
			if err := d.addColumn(t, syntax.ColumnDef{Name: a.Name, Type: a.Typ}); err != nil {
				return err
			}
		}
		return nil
	}
	from := d.catalog.Tables.Get(l.Table.Name)
	if from == nil {
		return sqlstate.New(sqlstate.UndefinedTable, "relation %q does not exist", l.Table)
	}
	for _, c := range from.Columns {
		def := syntax.ColumnDef{Name: c.Name, Type: c.Typ, Domain: c.Domain, NotNull: c.NotNull}
		if l.Including["defaults"] {
			def.Default = c.Default
		}
		if l.Including["generated"] {
			def.Computed = c.Computed
		}
		if l.Including["identity"] && c.Identity != "" {
			q := d.catalog.SequenceOf(from, c.Number)
			def.Identity, def.Sequence = c.Identity, syntax.Sequenced{Start: &q.Start, Increment: &q.Increment, Min: &q.Min, Max: &q.Max}
		}
		if err := d.addColumn(t, def); err != nil {
			return err
		}
		if err := d.numbered(t, &t.Columns[len(t.Columns)-1], &def); err != nil {
			return err
		}
		if l.Including["comments"] {
			t.Columns[len(t.Columns)-1].Comment = c.Comment
		}
	}
	if l.Including["constraints"] {
		for _, k := range from.Checks {
			if err := d.addRule(t, syntax.Constraint{Kind: "check", Name: k.Name, Check: k.Expr}); err != nil {
				return err
			}
		}
	}
	if l.Including["indexes"] {
		return d.likeIndexes(t, from)
	}
	return nil
}

// addColumn adds a column. Its member in the documents of rows has a name that no column has had.
func (d *definer) addColumn(t *tables.Table, def syntax.ColumnDef) error {
	if t.Column(def.Name) != nil || def.Name == bind.RowID {
		return sqlstate.New(sqlstate.DuplicateColumn, "column %q of relation %q already exists", def.Name, t.Name)
	}
	if k := def.Type.Kind; k == types.Unknown || k > types.JSONB && k != types.Enum && k != types.Inet && k != types.CIDR {
		return sqlstate.New(sqlstate.FeatureNotSupported, "a column of type %s is not supported", def.Type)
	}
	t.Last++
	c := tables.Column{
		Number: t.Last, Name: def.Name, Member: def.Name, NotNull: def.NotNull, Default: def.Default, Identity: def.Identity, Computed: def.Computed,
	}
	c.SetType(def.Type, def.Domain)
	c.Ctype = ctypeOf(d.catalog, c.Computed)
	if slices.Contains(t.Members, c.Member) {
		c.Member += "#" + itoa(c.Number)
	}
	t.Members = append(t.Members, c.Member)
	t.Columns = append(t.Columns, c)
	return nil
}

// addRule adds a constraint to a definition.
func (d *definer) addRule(t *tables.Table, k syntax.Constraint) error {
	if err := interruption(d.ctx); err != nil {
		return err
	}
	columns, err := t.NumbersOf(k.Columns)
	if err != nil && k.Kind != "check" {
		return err
	}
	name := k.Name
	if name == "" {
		name = d.constraintName(t, k)
	}
	if t.HasRule(name) {
		return sqlstate.New(sqlstate.DuplicateObject, "constraint %q for relation %q already exists", name, t.Name)
	}
	if k.Kind == "check" {
		text := d.session.withExactLiterals(d.catalog, t, k.Check)
		t.Checks = append(t.Checks, tables.Check{Name: name, Expr: text, NotValid: k.NotValid, Ctype: ctypeOf(d.catalog, text)})
		return nil
	}
	if k.Kind != "foreign" && (t.HasIndex(name) || d.freeIndex(t, name) != nil) {
		return sqlstate.New(sqlstate.DuplicateTable, "relation %q already exists", name)
	}
	for _, n := range columns {
		if _, err := types.AppendKey(nil, t.ByNumber(n).Typ, sample(t.ByNumber(n).Typ)); err != nil {
			return err
		}
	}
	include, err := columnNumbers(t, k.Include)
	if err != nil {
		return err
	}
	options, err := tables.SetOptions(nil, "btree", k.Options)
	if err != nil {
		return err
	}
	switch k.Kind {
	case "primary":
		if t.Primary != nil {
			return sqlstate.New(sqlstate.BadTableDefinition, "multiple primary keys for table %q are not allowed", t.Name)
		}
		t.Primary, t.PrimaryName, t.PrimaryInclude, t.PrimaryOptions = columns, name, include, options
		for _, n := range columns {
			t.ByNumber(n).NotNull = true
		}
	case "unique":
		t.Last++
		t.Indexes = append(t.Indexes, tables.Index{Number: t.Last, Name: name, Columns: columns, Unique: true, Rule: true, Include: include, Options: options})
	case "foreign":
		return d.addForeign(t, name, columns, k)
	}
	return nil
}

// sample is a value of a type, to see whether it can stand in a key.
func sample(t types.Type) any {
	if t.Array {
		return []any{}
	}
	if t.Kind == types.Enum {
		return ""
	}
	for _, text := range []string{"", "0", "f", "2000-01-01", "1 day", "{}", "00000000000000000000000000000000"} {
		if v, err := types.Parse(t, text); err == nil {
			return v
		}
	}
	return nil
}

// constraintName makes the name that PostgreSQL would give.
func (d *definer) constraintName(t *tables.Table, k syntax.Constraint) string {
	if k.Kind == "check" {
		if k.Columns = columnsIn(k.Check); len(k.Columns) > 1 {
			k.Columns = nil
		}
	}
	if k.Kind == "primary" {
		k.Columns, k.Include = nil, nil
	}
	label := map[string]string{"primary": "pkey", "unique": "key", "check": "check", "foreign": "fkey"}[k.Kind]
	return chooseName(d.catalog.Local(t.Name), strings.Join(slices.Concat(k.Columns, k.Include), "_"), label, func(name string) bool {
		return t.HasRule(name) || k.Kind != "check" && k.Kind != "foreign" && (t.HasIndex(name) || d.freeIndex(t, name) != nil)
	})
}

// verify reads the expressions of a definition.
func (d *definer) verify(t *tables.Table) error {
	for _, c := range t.Columns {
		if c.Default != "" && columnsIn(c.Default) != nil {
			return sqlstate.New(sqlstate.FeatureNotSupported, "cannot use column reference in DEFAULT expression")
		}
	}
	for _, k := range t.Checks {
		if hasQuery(k.Expr) {
			return sqlstate.New(sqlstate.FeatureNotSupported, "cannot use subquery in check constraint")
		}
	}
	for i := range t.Indexes {
		if x := &t.Indexes[i]; x.Computed() {
			if _, err := d.session.compileIndex(d.catalog, t, x); err != nil {
				return err
			}
		}
	}
	c := d.catalog.Clone()
	c.Add(t)
	b := d.session.planner(c, "")
	r, err := b.tableRules(t)
	if err != nil {
		return err
	}
	return r.close(d.session.conn)
}
