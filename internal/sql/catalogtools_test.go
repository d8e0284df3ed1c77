package sql

import (
	"testing"

	"graven/internal/sql/sqlstate"
)

func TestOnlyTablesHaveSerialSequences(t *testing.T) {
	k := newKit(t)
	k.must("CREATE TABLE t (id serial); CREATE VIEW v AS TABLE t")
	k.wants(`public.t_id_seq|\N|\N`, `SELECT pg_get_serial_sequence('t', 'id'), pg_get_serial_sequence('v', 'id'),
		pg_get_serial_sequence('graven.t_history', 'id')`)
	k.fails(sqlstate.UndefinedTable, "SELECT pg_get_serial_sequence('u', 'id')")
}

func TestForeignKeyDependsOnTheIndexOfItsKey(t *testing.T) {
	k := newKit(t)
	k.must("CREATE TABLE p (id int PRIMARY KEY, code text UNIQUE); CREATE TABLE c (code text REFERENCES p (code))")
	k.wants("c_code_fkey|p_code_key", `SELECT conname, relname FROM pg_constraint k
		JOIN pg_depend d ON d.classid = 'pg_constraint'::regclass AND d.objid = k.oid AND d.refobjsubid = 0 JOIN pg_class x ON x.oid = d.refobjid`)
}

// Programs find out by this code whether an extension's function is there.
func TestProbesForFunctionsKeepTheirCode(t *testing.T) {
	k := newKit(t)
	for _, probe := range []string{"unaccent('a')", "similarity('a', 'b')", "ts_debug('a')", "'a'::text @@ 'a'"} {
		k.fails(sqlstate.UndefinedFunction, "SELECT "+probe)
	}
	k.fails(sqlstate.FeatureNotSupported, "SELECT to_tsvector('a')")
}
