package sql

import (
	"testing"

	"graven/internal/sql/sqlstate"
)

func TestDatabaseAlias(t *testing.T) {
	k := newKit(t)
	k.must("CREATE TABLE t (a text); INSERT INTO t VALUES ('acme/main')")
	name := k.must("SELECT current_database()")[0]
	const tables = "SELECT count(*) FROM information_schema.tables WHERE table_schema = 'public' AND "
	k.wants("0", tables+"table_catalog = 'acme/main'")
	k.fails(sqlstate.FeatureNotSupported, `SELECT * FROM "acme/main".public.t`)

	k.AliasDatabase("acme/main")
	for _, given := range []string{name, "acme/main"} {
		k.wants("1", tables+"table_catalog = '"+given+"'")
		k.wants("1", tables+"$1 = table_catalog", given)
		k.wants("1", tables+"table_catalog IN ('other', $1)", given)
		k.wants("0", tables+"table_catalog <> $1", given)
		k.wants(name, "SELECT d FROM (SELECT datname AS d FROM pg_database) x WHERE d = $1", given)
		k.wants("t", "SELECT has_database_privilege('"+given+"', 'CONNECT')")
		k.wants("acme/main", `SELECT "`+given+`".public.t.a FROM "`+given+`".public.t`)
	}
	k.wants("0", tables+"table_catalog = 'beta/main'")
	k.fails(sqlstate.FeatureNotSupported, `SELECT * FROM "beta/main".public.t`)
	// What a program read before there was an alias stays the same.
	k.wants(name+"|"+name, "SELECT current_database(), datname FROM pg_database")
	k.wants("1|0", "SELECT count(*) FILTER (WHERE a = 'acme/main'), count(*) FILTER (WHERE a = $1) FROM t", name)
}
