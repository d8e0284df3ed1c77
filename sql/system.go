package sql

import (
	"maps"
	"slices"
	"strings"

	"graven/sql/engine"
	"graven/sql/internal/builtin"
	"graven/sql/internal/tables"
	"graven/sql/syntax"
	"graven/sql/types"
)

// systemTable is a table of pg_catalog or information_schema. Its rows are made of the catalogue when it is read.
type systemTable struct {
	schema  string
	columns string // names with their types, separated by commas
	rows    func(s *Session, c *tables.Catalog, of columnsOf) [][]any
}

// columnsOf tells the columns of a view.
type columnsOf func(v *tables.ViewDef) []*attribute

// Numbers of schemas and of the one role, as clients of PostgreSQL expect them.
const (
	catalogOID = int64(11)
	publicOID  = int64(2200)
	schemaOID  = int64(13000) // information_schema
	ownerOID   = int64(10)
	// publicOwner is the role that has the schema public: it is whoever has the database.
	publicOwner = int64(6171)
	arrayIn     = int64(750)   // the function that reads arrays
	firstOID    = int64(16384) // of tables; an index has that of its table and its own number
)

// publicText is what is said of the schema public.
const publicText = "standard public schema"

func tableOID(t *tables.Table) int64        { return firstOID + t.Number*4096 }
func viewOID(v *tables.ViewDef) int64       { return firstOID + v.Number*4096 }
func sequenceOID(q *tables.Sequence) int64  { return firstOID + q.Number*4096 }
func indexOID(t *tables.Table, n int) int64 { return tableOID(t) + 2048 + int64(n) }

// sorted are tables and views by name.
func sorted[V any](m map[string]V) (list []V) {
	for _, name := range slices.Sorted(maps.Keys(m)) {
		list = append(list, m[name])
	}
	return list
}

func ints(list []int) []any {
	out := make([]any, len(list))
	for i, n := range list {
		out[i] = int64(n)
	}
	return out
}

var systemTables = withEmpty(withSchema(informationSchema, map[string]*systemTable{
	"pg_namespace": {"pg_catalog", "oid oid, nspname name, nspowner oid, nspacl text[]", func(*Session, *tables.Catalog, columnsOf) [][]any {
		return [][]any{{catalogOID, "pg_catalog", ownerOID, nil}, {publicOID, "public", publicOwner, nil}, {schemaOID, "information_schema", ownerOID, nil}}
	}},
	"pg_class": {"pg_catalog", `oid oid, relname name, relnamespace oid, reltype oid, reloftype oid, relowner oid, relam oid, reltablespace oid, relpages integer, reltuples real,
		reltoastrelid oid, relhasindex boolean, relisshared boolean, relpersistence "char", relkind "char", relnatts smallint, relchecks smallint, relhasrules boolean, relhastriggers boolean,
		relhassubclass boolean, relrowsecurity boolean, relforcerowsecurity boolean, relispopulated boolean, relreplident "char", relispartition boolean, relpartbound text, reloptions text[], relacl text[], relfilenode oid, relallvisible integer,
		relrewrite oid, relfrozenxid oid, relminmxid oid`, classes},
	"pg_attribute": {"pg_catalog", `attrelid oid, attname name, atttypid oid, attstattarget integer, attlen smallint, attnum smallint, attndims integer, atttypmod integer, attbyval boolean, attstorage "char",
		attcompression "char", attnotnull boolean, atthasdef boolean, atthasmissing boolean, attidentity "char", attgenerated "char", attisdropped boolean, attislocal boolean, attinhcount integer, attcollation oid,
		attacl text[], attoptions text[], attfdwoptions text[], attalign "char", attcacheoff integer, attmissingval text`, attributes},
	"pg_attrdef": {"pg_catalog", "oid oid, adrelid oid, adnum smallint, adbin text", func(_ *Session, c *tables.Catalog, _ columnsOf) (rows [][]any) {
		for _, t := range sorted(c.Tables) {
			for i, a := range t.Columns {
				if a.Default+a.Computed != "" {
					rows = append(rows, []any{defaultOID(t, i), tableOID(t), int64(i + 1), defaultText(&a)})
				}
			}
		}
		return rows
	}},
	"pg_type": {"pg_catalog", `oid oid, typname name, typnamespace oid, typowner oid, typlen smallint, typbyval boolean, typtype "char", typcategory "char", typispreferred boolean, typisdefined boolean,
		typdelim "char", typrelid oid, typelem oid, typarray oid, typinput regproc, typnotnull boolean, typbasetype oid, typtypmod integer, typndims integer, typcollation oid, typdefault text, typalign "char", typstorage "char",
		typsubscript regproc, typoutput regproc, typreceive regproc, typsend regproc, typmodin regproc, typmodout regproc, typanalyze regproc, typdefaultbin text, typacl text[]`, typeRows},
	"pg_index": {"pg_catalog", `indexrelid oid, indrelid oid, indnatts smallint, indnkeyatts smallint, indisunique boolean, indnullsnotdistinct boolean, indisprimary boolean, indisexclusion boolean, indimmediate boolean,
		indisclustered boolean, indisvalid boolean, indcheckxmin boolean, indisready boolean, indislive boolean, indisreplident boolean, indkey int2vector, indcollation oidvector, indclass oidvector, indoption int2vector, indexprs text, indpred text`, indexRows},
	"pg_constraint": {"pg_catalog", `oid oid, conname name, connamespace oid, contype "char", condeferrable boolean, condeferred boolean, convalidated boolean, conrelid oid, contypid oid, conindid oid, conparentid oid,
		confrelid oid, confupdtype "char", confdeltype "char", confmatchtype "char", conislocal boolean, coninhcount integer, connoinherit boolean, conkey smallint[], confkey smallint[], conbin text,
		conpfeqop oid[], conppeqop oid[], conffeqop oid[], confdelsetcols smallint[], conexclop oid[]`, constraintRows},
	"pg_sequence": {"pg_catalog", "seqrelid oid, seqtypid oid, seqstart bigint, seqincrement bigint, seqmax bigint, seqmin bigint, seqcache bigint, seqcycle boolean", func(_ *Session, c *tables.Catalog, _ columnsOf) (rows [][]any) {
		for _, q := range sorted(c.Sequences) {
			rows = append(rows, []any{sequenceOID(q), int64(q.Typ().OID()), q.Start, q.Increment, q.Max, q.Min, int64(1), false})
		}
		return rows
	}},
	"pg_sequences": {"pg_catalog", `schemaname name, sequencename name, sequenceowner name, data_type regtype, start_value bigint, min_value bigint, max_value bigint, increment_by bigint, cycle boolean,
		cache_size bigint, last_value bigint`, func(s *Session, c *tables.Catalog, _ columnsOf) (rows [][]any) {
		for _, q := range sorted(c.Sequences) {
			rows = append(rows, []any{"public", q.Name, s.actor, int64(q.Typ().OID()), q.Start, q.Min, q.Max, q.Increment, false, int64(1), nil})
		}
		return rows
	}},
	"pg_depend":  {"pg_catalog", `classid oid, objid oid, objsubid integer, refclassid oid, refobjid oid, refobjsubid integer, deptype "char"`, dependRows},
	"pg_rewrite": {"pg_catalog", `oid oid, rulename name, ev_class oid, ev_type "char", ev_enabled "char", is_instead boolean, ev_qual text, ev_action text`, rewriteRows},
	"pg_description": {"pg_catalog", "objoid oid, classoid oid, objsubid integer, description text", func(*Session, *tables.Catalog, columnsOf) [][]any {
		return [][]any{{publicOID, schemas, int64(0), publicText}}
	}},
	"pg_cursors":             {"pg_catalog", "name text, statement text, is_holdable boolean, is_binary boolean, is_scrollable boolean, creation_time timestamptz", cursorRows},
	"pg_prepared_statements": {"pg_catalog", "name text, statement text, prepare_time timestamptz, parameter_types text[], from_sql boolean, generic_plans bigint, custom_plans bigint", preparedRows},
	"pg_am": {"pg_catalog", `oid oid, amname name, amhandler regproc, amtype "char"`, func(*Session, *tables.Catalog, columnsOf) [][]any {
		return [][]any{{int64(2), "heap", int64(3), "t"}, {int64(403), "btree", int64(330), "i"}}
	}},
	"pg_database": {"pg_catalog", `oid oid, datname name, datdba oid, encoding integer, datlocprovider "char", datistemplate boolean, datallowconn boolean, datconnlimit integer, dattablespace oid, datcollate text, datctype text, daticulocale text, datcollversion text, datacl text[], datfrozenxid oid, datminmxid oid`, func(s *Session, _ *tables.Catalog, _ columnsOf) [][]any {
		return [][]any{{int64(5), s.db.opts.Name, ownerOID, int64(6), "c", false, true, int64(-1), int64(1663), "C", "C", nil, nil, nil}}
	}},
	"pg_roles": {"pg_catalog", "oid oid, rolname name, rolsuper boolean, rolinherit boolean, rolcreaterole boolean, rolcreatedb boolean, rolcanlogin boolean, rolreplication boolean, rolconnlimit integer, rolvaliduntil timestamptz, rolbypassrls boolean, rolpassword text, rolconfig text[]", func(s *Session, _ *tables.Catalog, _ columnsOf) [][]any {
		return [][]any{{ownerOID, s.actor, false, true, false, false, true, false, int64(-1), nil, false, nil}, {publicOwner, "pg_database_owner", false, true, false, false, false, false, int64(-1), nil, false, nil}}
	}},
	"pg_settings": {"pg_catalog", `name text, setting text, unit text, category text, short_desc text, context text, vartype text, source text, boot_val text, reset_val text, extra_desc text,
		min_val text, max_val text, enumvals text[], sourcefile text, sourceline integer, pending_restart boolean`, func(s *Session, _ *tables.Catalog, _ columnsOf) (rows [][]any) {
		for _, name := range slices.Sorted(maps.Keys(s.settings)) {
			first, kind := defaults[name], "string"
			if first == "on" || first == "off" {
				kind = "bool"
			}
			rows = append(rows, []any{name, s.settings[name], nil, "", "", "user", kind, "session", first, first})
		}
		return rows
	}},
	"pg_tablespace": {"pg_catalog", "oid oid, spcname name, spcowner oid, spcacl text[], spcoptions text[]", func(*Session, *tables.Catalog, columnsOf) [][]any {
		return [][]any{{int64(1663), "pg_default", ownerOID, nil, nil}, {int64(1664), "pg_global", ownerOID, nil, nil}}
	}},
	"pg_user": {"pg_catalog", "usename name, usesysid oid, usecreatedb boolean, usesuper boolean, userepl boolean, usebypassrls boolean, passwd text, valuntil timestamptz, useconfig text[]", func(s *Session, _ *tables.Catalog, _ columnsOf) [][]any {
		return [][]any{{s.actor, ownerOID, false, false, false, false, "********", nil, nil}}
	}},
	"pg_stat_gssapi": {"pg_catalog", "pid integer, gss_authenticated boolean, principal text, encrypted boolean", func(*Session, *tables.Catalog, columnsOf) [][]any {
		return [][]any{{int64(0), false, nil, false}} // as pg_backend_pid has it
	}},
	"pg_collation": {"pg_catalog", `oid oid, collname name, collnamespace oid, collowner oid, collprovider "char", collisdeterministic boolean, collencoding integer, collcollate text, collctype text, colliculocale text, collversion text`, func(*Session, *tables.Catalog, columnsOf) [][]any {
		return [][]any{{int64(100), "default", catalogOID, ownerOID, "d", true, int64(-1), nil, nil, nil}, {int64(950), "C", catalogOID, ownerOID, "c", true, int64(-1), "C", "C", nil}}
	}},
	"pg_tables": {"pg_catalog", "schemaname name, tablename name, tableowner name, tablespace name, hasindexes boolean, hasrules boolean, hastriggers boolean, rowsecurity boolean", func(s *Session, c *tables.Catalog, _ columnsOf) (rows [][]any) {
		for _, t := range sorted(c.Tables) {
			rows = append(rows, []any{"public", t.Name, s.actor, nil, len(t.AllIndexes()) > 0, false, false, false})
		}
		return rows
	}},
	"pg_views": {"pg_catalog", "schemaname name, viewname name, viewowner name, definition text", func(s *Session, c *tables.Catalog, _ columnsOf) (rows [][]any) {
		for _, v := range sorted(c.Views) {
			rows = append(rows, []any{"public", v.Name, s.actor, v.Query})
		}
		return rows
	}},
	"pg_indexes": {"pg_catalog", "schemaname name, tablename name, indexname name, tablespace name, indexdef text", func(_ *Session, c *tables.Catalog, _ columnsOf) (rows [][]any) {
		for _, t := range sorted(c.Tables) {
			for _, x := range t.AllIndexes() {
				rows = append(rows, []any{"public", t.Name, x.Name, nil, indexText(t, x)})
			}
		}
		return rows
	}},
}))

func classes(_ *Session, c *tables.Catalog, of columnsOf) (rows [][]any) {
	referenced := map[string]bool{} // there are triggers then in PostgreSQL, and clients look for foreign keys
	for _, t := range c.Tables {
		for _, f := range t.Foreign {
			referenced[f.Table], referenced[t.Name] = true, true
		}
	}
	add := func(oid int64, name, kind string, am int64, natts, checks int, hasIndex bool) {
		identity := "n"
		if kind == "r" {
			identity = "d"
		}
		rows = append(rows, []any{
			oid, name, publicOID, int64(0), int64(0), ownerOID, am, int64(0), int64(0), -1.0, int64(0), hasIndex, false, "p", kind, int64(natts), int64(checks),
			kind == "v", referenced[name], false, false, false, true, identity, false, nil, nil, nil, oid, int64(0), int64(0), int64(0), int64(0),
		})
	}
	for _, t := range sorted(c.Tables) {
		add(tableOID(t), t.Name, "r", 2, len(t.Columns), len(t.Checks), len(t.AllIndexes()) > 0)
		for _, x := range t.AllIndexes() {
			add(indexOID(t, x.Number), x.Name, "i", 403, len(x.Columns), 0, false)
		}
	}
	for _, q := range sorted(c.Sequences) {
		add(sequenceOID(q), q.Name, "S", 0, 3, 0, false)
	}
	for _, v := range sorted(c.Views) {
		n := 0
		if of != nil {
			n = len(of(v))
		}
		add(viewOID(v), v.Name, "v", 0, n, 0, false)
	}
	return rows
}

func attributes(_ *Session, c *tables.Catalog, of columnsOf) (rows [][]any) {
	add := func(rel int64, i int, name string, t types.Type, notNull, hasDefault bool, identity, computed string) {
		rows = append(rows, []any{
			rel, name, int64(t.OID()), int64(-1), int64(t.Size()), int64(i + 1), int64(map[bool]int{true: 1}[t.Array]), int64(t.Modifier()), byValue(t), storage(t), "",
			notNull, hasDefault, false, identity, computed, false, true, int64(0), collation(t), nil, nil, nil, alignment(t), int64(-1), nil,
		})
	}
	for _, t := range sorted(c.Tables) {
		for i, a := range t.Columns {
			add(tableOID(t), i, a.Name, a.Typ, a.NotNull, a.Default+a.Computed != "", map[string]string{"always": "a", "by default": "d"}[a.Identity], map[bool]string{true: "s"}[a.Computed != ""])
		}
		for _, x := range t.AllIndexes() {
			for i, n := range x.Columns {
				add(indexOID(t, x.Number), i, t.ByNumber(n).Name, t.ByNumber(n).Typ, false, false, "", "")
			}
		}
	}
	for _, v := range sorted(c.Views) {
		for i, a := range of(v) {
			add(viewOID(v), i, a.name, a.typ, false, false, "", "")
		}
	}
	return rows
}

// collation is the number of the one by which values of a type are compared: of names always that of C.
func collation(t types.Type) int64 {
	switch t.Kind {
	case types.Text, types.Varchar, types.Padded:
		return 100
	case types.Name:
		return 950
	}
	return 0
}

// defaultText is what a column gets by itself, as PostgreSQL writes it: literals have their type behind them.
func defaultText(a *tables.Column) string {
	if a.Computed != "" {
		return a.Computed
	}
	if sequencesIn(a.Default) != nil {
		return strings.ReplaceAll(a.Default, "'public.", "'")
	}
	x, err := syntax.ParseExpr(a.Default)
	if c, ok := x.(*syntax.Const); err == nil && ok && c.Kind == syntax.StringConst {
		return a.Default + "::" + a.Typ.Plain().String()
	}
	return a.Default
}

// How PostgreSQL would hold values of a type.
func byValue(t types.Type) bool { return t.Size() > 0 && t.Size() <= 8 }

func storage(t types.Type) string {
	switch {
	case t.Size() > 0:
		return "p"
	case t.Kind == types.Numeric && !t.Array:
		return "m"
	}
	return "x"
}

func alignment(t types.Type) string {
	switch {
	case t.Array && (t.Kind == types.Int8 || t.Kind == types.Float8 || t.Kind == types.Timestamp || t.Kind == types.TimestampTZ || t.Kind == types.Time64 || t.Kind == types.IntervalKind):
		return "d"
	case t.Array:
		return "i"
	case t.Size() == 1, t.Kind == types.Name, t.Kind == types.UUIDs:
		return "c"
	case t.Size() == 2:
		return "s"
	case t.Size() >= 8:
		return "d"
	}
	return "i"
}

// typeNames are what pg_type calls types that have longer names elsewhere.
var typeNames = map[types.Kind]string{
	types.Bool: "bool", types.Int2: "int2", types.Int4: "int4", types.Int8: "int8", types.Float4: "float4", types.Float8: "float8", types.Varchar: "varchar", types.Padded: "bpchar", types.Char: "char",
	types.Timestamp: "timestamp", types.TimestampTZ: "timestamptz", types.Time64: "time",
}

func typeLabel(t types.Type) string {
	name := typeNames[t.Kind]
	if name == "" {
		name = types.Of(t.Kind).String()
	}
	if t.Array {
		return "_" + name
	}
	return name
}

func typeRows(*Session, *tables.Catalog, columnsOf) (rows [][]any) {
	for _, t := range types.All() {
		array := types.ArrayOf(t)
		kind := "b"
		if t.Kind == types.Record || t.Kind == types.Void || t.Kind == types.Unknown {
			kind = "p"
		}
		row := func(t types.Type, elem, array uint32) []any {
			return []any{
				int64(t.OID()), typeLabel(t), catalogOID, ownerOID, int64(t.Size()), byValue(t), kind, string(t.Category()), false, true,
				",", int64(0), int64(elem), int64(array), map[bool]int64{true: arrayIn}[t.Array], false, int64(0), int64(-1), int64(0), collation(t), nil, alignment(t), storage(t),
				int64(0), int64(0), int64(0), int64(0), int64(0), int64(0), int64(0), nil, nil,
			}
		}
		rows = append(rows, row(t, 0, array.OID()))
		if array.OID() != 0 {
			rows = append(rows, row(array, t.OID(), 0))
		}
	}
	return rows
}

func indexRows(_ *Session, c *tables.Catalog, _ columnsOf) (rows [][]any) {
	for _, t := range sorted(c.Tables) {
		for _, x := range t.AllIndexes() {
			zeros := ints(make([]int, len(x.Columns)))
			n := int64(len(x.Columns))
			rows = append(rows, []any{
				indexOID(t, x.Number), tableOID(t), n, n, x.Unique, false, x.Number == 0, false, true, false, !x.Building, false, true, true, false,
				ints(t.Places(x.Columns)), zeros, zeros, zeros, nil, nil,
			})
		}
	}
	return rows
}

func constraintRows(_ *Session, c *tables.Catalog, _ columnsOf) (rows [][]any) {
	kinds := map[string]string{"PRIMARY KEY": "p", "UNIQUE": "u", "CHECK": "c", "FOREIGN KEY": "f"}
	actions := map[string]string{"": " ", "NO ACTION": "a", "RESTRICT": "r", "CASCADE": "c", "SET NULL": "n", "SET DEFAULT": "d"}
	for n, k := range constraintsOf(c) {
		t := k.table
		var index, other int64
		var refs, bin any
		columns := ints(t.Places(k.columns))
		switch k.kind {
		case "CHECK":
			bin, columns = k.check, checkedColumns(t, k.check)
		case "FOREIGN KEY":
			index, other, refs = indexOID(k.refs.table, k.refs.index), tableOID(k.refs.table), ints(k.refs.table.Places(k.refs.columns))
		default:
			index = indexOID(t, k.index)
		}
		rows = append(rows, []any{
			firstOID - int64(n) - 1, k.name, publicOID, kinds[k.kind], k.deferrable != "", k.deferrable == "deferred", !k.notValid, tableOID(t), int64(0), index, int64(0), other, actions[k.onUpdate], actions[k.onDelete], map[string]string{"": "s", "full": "f"}[k.match], true, int64(0), true,
			columns, refs, bin,
		})
	}
	return rows
}

// checkedColumns are the columns that a CHECK looks at.
func checkedColumns(t *tables.Table, text string) (list []any) {
	names := columnsIn(text)
	for i, c := range t.Columns {
		if slices.Contains(names, c.Name) {
			list = append(list, int64(i+1))
		}
	}
	return list
}

// viewColumns finds out what a view has; nothing if its query does not hold any more.
func (s *Session) viewColumns(c *tables.Catalog, v *tables.ViewDef) []*attribute {
	b := s.binder(c, "")
	list, err := Parse("SELECT * FROM " + builtin.QuoteName(v.Name))
	if err != nil {
		return nil
	}
	p, err := s.describe(b, list[0])
	if err != nil {
		return nil
	}
	return p
}

// systemTable is how the engine names a table of the system.
func (b *binder) systemTable(t *systemTable) (string, []*attribute, error) {
	s, c, name := b.session, b.catalog, t.name()
	r := &systemRows{live: slices.Contains([]string{"pg_settings", "pg_cursors", "pg_prepared_statements"}, name)}
	var columns []Column
	for _, def := range strings.Split(t.columns, ",") {
		name, typ, _ := strings.Cut(strings.TrimSpace(def), " ")
		columns = append(columns, Column{Name: name, Type: builtin.TypeNamed(strings.TrimSpace(typ))})
		r.types = append(r.types, columns[len(columns)-1].Type)
	}
	shown := len(columns)
	columns, r.types = append(columns, Column{Name: "tableoid", Type: types.Of(types.OID)}), append(r.types, types.Of(types.OID))
	r.make = func() [][]any {
		rows := t.rows(s, c, func(v *tables.ViewDef) []*attribute { return s.viewColumns(c, v) })
		if name == "pg_class" {
			rows = append(rows, systemClasses()...)
		}
		for i, row := range rows { // what a row does not tell at its end is null
			rows[i] = append(append(row, make([]any, shown-len(row))...), systemNumbers[name])
		}
		return rows
	}
	text, as, err := b.known(columns, r)
	if err == nil {
		as[shown].hidden = true
	}
	return text, as, err
}

// systemClasses are the rows of pg_class for the tables of the system, by which clients know whose a schema is.
func systemClasses() (rows [][]any) {
	for _, name := range slices.Sorted(maps.Keys(systemTables)) {
		t := systemTables[name]
		schema, kind := catalogOID, "r"
		if t.schema == "information_schema" {
			schema = schemaOID
		}
		if schema == schemaOID || strings.HasPrefix(name, "pg_stat_") || strings.HasSuffix(name, "s") && name != "pg_inherits" { // those in the plural are views
			kind = "v"
		}
		oid := systemNumbers[name]
		rows = append(rows, []any{
			oid, name, schema, int64(0), int64(0), ownerOID, int64(0), int64(0), int64(0), -1.0, int64(0), false, false, "p", kind, int64(strings.Count(t.columns, ",") + 1), int64(0),
			kind == "v", false, false, false, false, true, "n", false, nil, nil, nil, oid, int64(0), int64(0), int64(0), int64(0),
		})
	}
	return rows
}

// known makes a table known to the engine.
func (b *binder) known(columns []Column, t engine.Table) (text string, as []*attribute, err error) {
	var names []string
	for i, c := range columns {
		names = append(names, "c"+itoa(i+1))
		as = append(as, &attribute{name: c.Name, typ: c.Type, text: names[i]})
	}
	text, number, err := b.session.conn.Table(strings.Join(names, ","), t)
	b.numbers = append(b.numbers, number)
	return text, as, err
}

// indexText writes the statement that makes an index.
func indexText(t *tables.Table, x tables.Index) string {
	var names []string
	for _, n := range t.ColumnNames(x.Columns) {
		names = append(names, builtin.QuoteName(n))
	}
	return "CREATE " + map[bool]string{true: "UNIQUE "}[x.Unique] + "INDEX " + builtin.QuoteName(x.Name) + " ON public." + builtin.QuoteName(t.Name) + " USING btree (" + strings.Join(names, ", ") + ")"
}

// relationOID is the number of a table, a view or an index.
func relationOID(c *tables.Catalog, name string) (int64, bool) {
	if t := c.Tables[name]; t != nil {
		return tableOID(t), true
	}
	if v := c.Views[name]; v != nil {
		return viewOID(v), true
	}
	if q := c.Sequences[name]; q != nil {
		return sequenceOID(q), true
	}
	for _, t := range c.Tables {
		for _, x := range t.AllIndexes() {
			if x.Name == name {
				return indexOID(t, x.Number), true
			}
		}
	}
	return 0, false
}

// relationName is the way back.
func relationName(c *tables.Catalog, oid int64) (string, bool) {
	for _, t := range c.Tables {
		if oid < tableOID(t) || oid >= tableOID(t)+4096 {
			continue
		}
		if oid == tableOID(t) {
			return t.Name, true
		}
		for _, x := range t.AllIndexes() {
			if indexOID(t, x.Number) == oid {
				return x.Name, true
			}
		}
	}
	for _, v := range c.Views {
		if viewOID(v) == oid {
			return v.Name, true
		}
	}
	if q := sequenceWithOID(c, oid); q != nil {
		return q.Name, true
	}
	return "", false
}
