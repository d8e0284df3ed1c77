package sql

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"graven/internal/format/proof"
	"graven/internal/sql/proven"
	"graven/internal/sql/sqlstate"
)

// goldenStatements3 use what version 3 of the format adds.
var goldenStatements3 = []string{
	`CREATE TABLE numbers (n numeric PRIMARY KEY, f float8 UNIQUE, r real UNIQUE, list numeric[])`,
	`CREATE TABLE times (d date PRIMARY KEY, t timestamp UNIQUE, z timestamptz UNIQUE, i interval UNIQUE)`,
	`INSERT INTO numbers VALUES ('NaN', 'NaN', 'NaN', '{NaN,-inf}'), ('inf', 'inf', 'inf', NULL), ('-inf', 1, 1, NULL)`,
	`INSERT INTO times VALUES ('infinity', 'infinity', 'infinity', 'infinity'), ('-infinity', '-infinity', '-infinity', '-infinity')`,
	`INSERT INTO times VALUES ('0044-03-15 BC', '4714-11-24 BC', '0001-12-31 23:00:00.5Z BC', '0'), ('5874897-12-31', '294276-12-31', '10000-01-01 00:00Z', NULL)`,
}

// Only a stored special value makes older releases refuse a vault, and nothing lowers the version again.
func TestSpecialValuesRaiseTheVersion(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]int{
		"UPDATE t SET f = '{inf}', d = '9999-12-31' WHERE n < 'NaN'":                                            1,
		"CREATE TEMP TABLE u AS SELECT 'NaN'::real; ALTER TABLE u ADD d date DEFAULT 'infinity'; DELETE FROM t": 1,
		"BEGIN; UPDATE t SET n = 2; SAVEPOINT s; UPDATE t SET n = 'NaN'; ROLLBACK TO s; COMMIT":                 1,
		"COMMENT ON SCHEMA public IS 'x'":                                                                       2,
		"UPDATE t SET f = '{{NaN}}'":                                                                            3,
		"UPDATE t SET d = date '9999-12-31' + 1":                                                                3,
		"ALTER TABLE t ADD m numeric DEFAULT 'NaN'":                                                             3,
		"ALTER TABLE t ALTER d TYPE timestamp USING '-infinity'":                                                3,
		"CREATE TABLE u AS SELECT interval 'infinity'":                                                          3,
		"BEGIN; TRUNCATE t; INSERT INTO t VALUES ('inf'); COMMIT":                                               3,
		"UPDATE t SET n = 'NaN'; TRUNCATE t; COMMENT ON SCHEMA public IS 'x'":                                   3,
	} {
		t.Run(text, func(t *testing.T) {
			k := newKitInC(t)
			k.must("CREATE TABLE t (n numeric, f float8[], d date); INSERT INTO t VALUES (1); " + text)
			k.wantsFormat(want)
		})
	}
}

func TestSpecialValueCommitsAfterAnotherCatalogueChange(t *testing.T) {
	t.Parallel()
	for _, other := range []string{"INSERT INTO t VALUES ('inf')", "CREATE TABLE u (a int)"} {
		k := newKitInC(t)
		k.must("CREATE TABLE t (n numeric PRIMARY KEY)")
		bob := &kit{t: t, Session: k.session("bob")}
		k.beforeCommits(func(try int) {
			if try == 1 {
				bob.must(other)
			}
		})
		k.must("BEGIN; INSERT INTO t VALUES ('NaN'); COMMIT; CREATE TABLE v (a int)")
		k.wantsFormat(3) // which also fails if v got the number of u
		k.wants("NaN", "SELECT max(n) FROM t")
	}
}

func TestSpecialValuesInProofsAndHistory(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	v, err := proof.NewVerifier(k.vault.VKeys()[0])
	if err != nil {
		t.Fatal(err)
	}
	for typ, values := range map[string][]string{
		"numeric": {"-Infinity", "Infinity", "NaN"}, "real": {"NaN"}, "interval": {"-infinity", "infinity"},
		"date": {"0044-03-15 BC", "5874897-12-31"}, "timestamptz": {"-infinity", "0044-03-15 12:00:00+00 BC", "infinity"},
	} {
		k.must(fmt.Sprintf("CREATE TABLE of_%s (id %[1]s PRIMARY KEY); INSERT INTO of_%[1]s VALUES ('%s')", typ, strings.Join(values, "'), ('")))
		k.wants(strings.Join(values, "\n"), "SELECT id FROM of_"+typ+"_history ORDER BY id")
		for i, value := range values {
			where := "id >= '" + value + "'"
			r, err := proven.Verify(v, []byte(k.must("SELECT graven_prove($1)", "SELECT * FROM of_"+typ+" WHERE "+where)[0]))
			if typeOf(t, typ).IsNumber() {
				where = "id >= " + value
			}
			if err != nil || r.Between != where || !slices.EqualFunc(r.Rows, values[i:], func(row []*string, want string) bool { return *row[0] == want }) {
				t.Errorf("the proof of %s %s gives %+v, %v", typ, where, r, err)
			}
		}
	}
	for _, at := range []string{"infinity", "-infinity", "0044-03-15 BC", "20000-01-01"} {
		k.fails(sqlstate.InvalidParameter, "SELECT * FROM of_date AS OF SYSTEM TIME '"+at+"'")
	}
}

// These are the answers of PostgreSQL 18. Version 15, which the other tests ask, has no infinite intervals.
func TestInfiniteIntervals(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	const from = " FROM (VALUES (interval 'infinity')) AS v (i)"
	k.wants(`-infinity|-infinity|infinity|-infinity|infinity|infinity|Infinity|\N|f`,
		"SELECT -i, i / -2, i - '1 day', now() - i, justify_days(i), timestamptz 'infinity' - now(), extract(day FROM i), extract(month FROM i), isfinite(i)"+from)
	for _, expr := range []string{"i - i", "i * 0", "i::time", "time '1:00' + i", "timestamp '-infinity' + i"} {
		k.fails(sqlstate.DatetimeOverflow, "SELECT "+expr+from)
	}
}
