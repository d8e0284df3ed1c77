package pgcatalog

import (
	"maps"
	"slices"
	"strings"
	"sync"

	"graven/internal/sql/builtin"
)

// Table is a table or view of pg_catalog or information_schema.
type Table struct {
	Schema, Name string
	OID          int64
	Columns      []builtin.Field
	// Live means that the rows come from [Session.Rows], and can change while the catalogue stays the same.
	Live bool

	rows func(*Catalog) [][]any
	division
}

// Rows computes the rows. Each has a value for every column.
func (t *Table) Rows(c *Catalog) ([][]any, error) {
	if t.Live {
		rows, err := c.Rows(t.Name)
		return t.padded(rows), err
	}
	return t.padded(t.rows(c)), nil
}

func (t *Table) padded(rows [][]any) [][]any {
	for i, row := range rows { // A row may leave out the NULLs at its end.
		rows[i] = append(row, make([]any, len(t.Columns)-len(row))...)
	}
	return rows
}

// Tables returns the system tables by name. No name is in both schemas. The caller must not change the map.
func Tables() map[string]*Table {
	systemTablesOnce.Do(defineTables)
	return systemTables
}

// systemTables is not a sync.OnceValue, because the rows of pg_class refer to it.
var (
	systemTables     = map[string]*Table{}
	systemTablesOnce sync.Once
)

func defineTables() {
	add := func(schema, name, columns string, rows func(*Catalog) [][]any) {
		t := &Table{Schema: schema, Name: name, OID: knownOIDs[name], Live: rows == nil, rows: rows, division: divisionOf(name)}
		for def := range strings.SplitSeq(columns, ",") {
			words := strings.Fields(def)
			t.Columns = append(t.Columns, builtin.Field{Name: words[0], Type: builtin.TypeNamed(words[1])})
		}
		systemTables[name] = t
	}
	for name, def := range catalogTables() {
		add("pg_catalog", name, def.columns, def.rows)
	}
	for name, def := range informationSchema() {
		add("information_schema", name, def.columns, func(c *Catalog) [][]any { return arrange(systemTables[name], def.rows(c)) })
	}
	addAll := func(list string, rows func(*Catalog) [][]any) {
		for line := range strings.SplitSeq(strings.ReplaceAll(list, "\n  ", " "), "\n") {
			name, columns, _ := strings.Cut(line, ": ")
			schema, name, _ := strings.Cut(name, ".")
			add(schema, name, columns, rows)
		}
	}
	addAll(emptyTables, func(*Catalog) [][]any { return nil })
	addAll(liveTables, nil)
	for i, name := range slices.Sorted(maps.Keys(systemTables)) {
		if t := systemTables[name]; t.OID == 0 {
			t.OID = firstOtherOID + int64(i)
		}
	}
}

// definition gives the columns of a table of pg_catalog, and its rows. Those of a Live table are nil.
type definition struct {
	columns string
	rows    func(*Catalog) [][]any
}

// The columns of the statistics views.
const (
	tableCounters = `relid oid, schemaname name, relname name, seq_scan bigint, seq_tup_read bigint, idx_scan bigint, idx_tup_fetch bigint, n_tup_ins bigint,
		n_tup_upd bigint, n_tup_del bigint, n_tup_hot_upd bigint, n_live_tup bigint, n_dead_tup bigint, n_mod_since_analyze bigint, n_ins_since_vacuum bigint, last_vacuum
		timestamptz, last_autovacuum timestamptz, last_analyze timestamptz, last_autoanalyze timestamptz, vacuum_count bigint, autovacuum_count bigint, analyze_count bigint,
		autoanalyze_count bigint`
	tableBlocks = `relid oid, schemaname name, relname name, heap_blks_read bigint, heap_blks_hit bigint, idx_blks_read bigint, idx_blks_hit bigint,
		toast_blks_read bigint, toast_blks_hit bigint, tidx_blks_read bigint, tidx_blks_hit bigint`
	indexCounters = `relid oid, indexrelid oid, schemaname name, relname name, indexrelname name, idx_scan bigint, idx_tup_read bigint, idx_tup_fetch bigint`
	indexBlocks   = "relid oid, indexrelid oid, schemaname name, relname name, indexrelname name, idx_blks_read bigint, idx_blks_hit bigint"
)

func catalogTables() map[string]definition {
	return map[string]definition{
		"pg_namespace": {"oid oid, nspname name, nspowner oid, nspacl text[]", namespaceRows},
		"pg_class": {`oid oid, relname name, relnamespace oid, reltype oid, reloftype oid, relowner oid, relam oid, reltablespace oid, relpages integer, reltuples real,
		reltoastrelid oid, relhasindex boolean, relisshared boolean, relpersistence "char", relkind "char", relnatts smallint, relchecks smallint, relhasrules boolean, relhastriggers boolean,
		relhassubclass boolean, relrowsecurity boolean, relforcerowsecurity boolean, relispopulated boolean, relreplident "char", relispartition boolean, relpartbound text, reloptions text[], relacl text[], relfilenode oid, relallvisible integer,
		relrewrite oid, relfrozenxid oid, relminmxid oid`, classRows},
		"pg_attribute": {`attrelid oid, attname name, atttypid oid, attstattarget integer, attlen smallint, attnum smallint, attndims integer, atttypmod integer, attbyval boolean, attstorage "char",
		attcompression "char", attnotnull boolean, atthasdef boolean, atthasmissing boolean, attidentity "char", attgenerated "char", attisdropped boolean, attislocal boolean, attinhcount integer, attcollation oid,
		attacl text[], attoptions text[], attfdwoptions text[], attalign "char", attcacheoff integer, attmissingval text`, attributeRows},
		"pg_attrdef": {"oid oid, adrelid oid, adnum smallint, adbin text", defaultRows},
		"pg_type": {`oid oid, typname name, typnamespace oid, typowner oid, typlen smallint, typbyval boolean, typtype "char", typcategory "char", typispreferred boolean, typisdefined boolean,
		typdelim "char", typrelid oid, typelem oid, typarray oid, typinput regproc, typnotnull boolean, typbasetype oid, typtypmod integer, typndims integer, typcollation oid, typdefault text, typalign "char", typstorage "char",
		typsubscript regproc, typoutput regproc, typreceive regproc, typsend regproc, typmodin regproc, typmodout regproc, typanalyze regproc, typdefaultbin text, typacl text[]`, typeRows},
		"pg_index": {`indexrelid oid, indrelid oid, indnatts smallint, indnkeyatts smallint, indisunique boolean, indnullsnotdistinct boolean, indisprimary boolean, indisexclusion boolean, indimmediate boolean,
		indisclustered boolean, indisvalid boolean, indcheckxmin boolean, indisready boolean, indislive boolean, indisreplident boolean, indkey int2vector, indcollation oidvector, indclass oidvector, indoption int2vector, indexprs text, indpred text`, indexRows},
		"pg_constraint": {`oid oid, conname name, connamespace oid, contype "char", condeferrable boolean, condeferred boolean, convalidated boolean, conrelid oid, contypid oid, conindid oid, conparentid oid,
		confrelid oid, confupdtype "char", confdeltype "char", confmatchtype "char", conislocal boolean, coninhcount integer, connoinherit boolean, conkey smallint[], confkey smallint[], conbin text,
		conpfeqop oid[], conppeqop oid[], conffeqop oid[], confdelsetcols smallint[], conexclop oid[]`, constraintRows},
		"pg_sequence":    {"seqrelid oid, seqtypid oid, seqstart bigint, seqincrement bigint, seqmax bigint, seqmin bigint, seqcache bigint, seqcycle boolean", sequenceRows},
		"pg_depend":      {`classid oid, objid oid, objsubid integer, refclassid oid, refobjid oid, refobjsubid integer, deptype "char"`, dependRows},
		"pg_rewrite":     {`oid oid, rulename name, ev_class oid, ev_type "char", ev_enabled "char", is_instead boolean, ev_qual text, ev_action text`, rewriteRows},
		"pg_description": {"objoid oid, classoid oid, objsubid integer, description text", descriptionRows},
		"pg_am":          {`oid oid, amname name, amhandler regproc, amtype "char"`, methodRows},
		"pg_tables":      {"schemaname name, tablename name, tableowner name, tablespace name, hasindexes boolean, hasrules boolean, hastriggers boolean, rowsecurity boolean", tableSummaries},
		"pg_views":       {"schemaname name, viewname name, viewowner name, definition text", viewSummaries},
		"pg_indexes":     {"schemaname name, tablename name, indexname name, tablespace name, indexdef text", indexSummaries},
		"pg_enum":        {`oid oid, enumtypid oid, enumsortorder real, enumlabel name`, enumRows},
		"pg_opfamily":    {`oid oid, opfmethod oid, opfname name, opfnamespace oid, opfowner oid`, operatorFamilyRows},
		"pg_opclass":     {`oid oid, opcmethod oid, opcname name, opcnamespace oid, opcowner oid, opcfamily oid, opcintype oid, opcdefault boolean, opckeytype oid`, operatorClassRows},
		"pg_proc": {`oid oid, proname name, pronamespace oid, proowner oid, prolang oid, procost real, prorows real, provariadic oid, prosupport regproc, prokind "char",
		prosecdef boolean, proleakproof boolean, proisstrict boolean, proretset boolean, provolatile "char", proparallel "char", pronargs smallint, pronargdefaults smallint,
		prorettype oid, proargtypes oidvector, proallargtypes oid[], proargmodes text[], proargnames text[], proargdefaults text, protrftypes oid[], prosrc text, probin text,
		prosqlbody text, proconfig text[], proacl text[]`, procedureRows},
		"pg_extension":                    {`oid oid, extname name, extowner oid, extnamespace oid, extrelocatable boolean, extversion text, extconfig oid[], extcondition text[]`, extensionRows},
		"pg_available_extension_versions": {"name name, version text, installed boolean, superuser boolean, trusted boolean, relocatable boolean, schema name, requires name[], comment text", extensionVersionRows},
		"pg_available_extensions":         {`name name, default_version text, installed_version text, comment text`, availableExtensionRows},
		"pg_stat_all_tables":              {tableCounters, tableCounts},
		"pg_stat_user_tables":             {tableCounters, tableCounts},
		"pg_statio_all_tables":            {tableBlocks, tableStatistics},
		"pg_statio_user_tables":           {tableBlocks, tableStatistics},
		"pg_stat_all_indexes":             {indexCounters, indexStatistics},
		"pg_stat_user_indexes":            {indexCounters, indexStatistics},
		"pg_statio_all_indexes":           {indexBlocks, indexStatistics},
		"pg_statio_user_indexes":          {indexBlocks, indexStatistics},
		"pg_database": {`oid oid, datname name, datdba oid, encoding integer, datlocprovider "char", datistemplate boolean, datallowconn boolean, datconnlimit integer, dattablespace oid, datcollate text, datctype text, daticulocale text, datcollversion text, datacl text[], datfrozenxid oid, datminmxid oid`, func(c *Catalog) [][]any {
			return [][]any{{DatabaseOID, c.Database(), UserOID, int64(6), "c", false, true, int64(-1), int64(1663), "C", c.Ctype.Locale(), nil, nil, c.ACL(Object{Kind: "database"})}}
		}},
		"pg_roles": {"oid oid, rolname name, rolsuper boolean, rolinherit boolean, rolcreaterole boolean, rolcreatedb boolean, rolcanlogin boolean, rolreplication boolean, rolconnlimit integer, rolvaliduntil timestamptz, rolbypassrls boolean, rolpassword text, rolconfig text[]", nil},
		"pg_user":  {"usename name, usesysid oid, usecreatedb boolean, usesuper boolean, userepl boolean, usebypassrls boolean, passwd text, valuntil timestamptz, useconfig text[]", nil},
		"pg_language": {"oid oid, lanname name, lanowner oid, lanispl boolean, lanpltrusted boolean, lanplcallfoid oid, laninline oid, lanvalidator oid, lanacl text[]", func(*Catalog) [][]any {
			return [][]any{{int64(12), "internal", UserOID, false, false, int64(0), int64(0), int64(0)}}
		}},
		"pg_tablespace": {"oid oid, spcname name, spcowner oid, spcacl text[], spcoptions text[]", func(*Catalog) [][]any {
			return [][]any{{int64(1663), "pg_default", UserOID}, {int64(1664), "pg_global", UserOID}}
		}},
		"pg_stat_gssapi": {"pid integer, gss_authenticated boolean, principal text, encrypted boolean", nil},
		"pg_collation": {`oid oid, collname name, collnamespace oid, collowner oid, collprovider "char", collisdeterministic boolean, collencoding integer, collcollate text, collctype text, colliculocale text, collversion text`, func(*Catalog) [][]any {
			return [][]any{
				{int64(100), "default", catalogOID, UserOID, "d", true, int64(-1)},
				{int64(950), "C", catalogOID, UserOID, "c", true, int64(-1), "C", "C"},
				{int64(951), "POSIX", catalogOID, UserOID, "c", true, int64(-1), "POSIX", "POSIX"},
			}
		}},
		"pg_settings": {`name text, setting text, unit text, category text, short_desc text, context text, vartype text, source text, boot_val text, reset_val text, extra_desc text,
		min_val text, max_val text, enumvals text[], sourcefile text, sourceline integer, pending_restart boolean`, nil},
		"pg_timezone_names":      {"name text, abbrev text, utc_offset interval, is_dst boolean", nil},
		"pg_cursors":             {"name text, statement text, is_holdable boolean, is_binary boolean, is_scrollable boolean, creation_time timestamptz", nil},
		"pg_prepared_statements": {"name text, statement text, prepare_time timestamptz, parameter_types text[], from_sql boolean, generic_plans bigint, custom_plans bigint", nil},
		"pg_sequences": {`schemaname name, sequencename name, sequenceowner name, data_type regtype, start_value bigint, min_value bigint, max_value bigint, increment_by bigint, cycle boolean,
		cache_size bigint, last_value bigint`, nil},
	}
}
