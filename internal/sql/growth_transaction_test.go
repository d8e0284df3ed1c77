package sql

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"graven/internal/testkit/tally"
)

// numberedStatements repeats statements, with 1 to n in place of # and the number before in place of @.
func numberedStatements(n int, statements string) (list []string) {
	for i := 1; i <= n; i++ {
		list = append(list, strings.Split(strings.NewReplacer("#", itoa(i), "@", itoa(i-1)).Replace(statements), ";")...)
	}
	return list
}

// requireLinearInBothModes is requireLinear without and with Options.ReadCommitted.
func requireLinearInBothModes(t *testing.T, name string, size int, prepare func(k *kit, size int) []string) {
	for _, locking := range []bool{false, true} {
		t.Run(fmt.Sprintf("%s/locking=%t", name, locking), func(t *testing.T) {
			requireLinear(t, size, func(k *kit, size int) []string {
				*k = *k.reopened(Vault{k.vault}, locking)
				return prepare(k, size)
			})
		})
	}
}

func TestLinearTransaction(t *testing.T) {
	tally.FromCI(t)
	const schema = `CREATE TABLE p (id int PRIMARY KEY); CREATE TABLE earlier (id int PRIMARY KEY);
		CREATE TABLE t (id int PRIMARY KEY, a int, u int UNIQUE, b int, s text, p int REFERENCES p ON DELETE CASCADE ON UPDATE CASCADE DEFERRABLE, n serial);
		CREATE INDEX ON t (a); CREATE INDEX ON t (b) WHERE b > 0; CREATE INDEX ON t (lower(s));`
	const insert = "INSERT INTO p VALUES (#); INSERT INTO t VALUES (#, #, #, #, 'S#', #);"
	const lookup = "SELECT s FROM t WHERE a = #"
	const undone = "SAVEPOINT s; DELETE FROM t WHERE a = #; ROLLBACK TO s;" + lookup
	for _, c := range []struct{ name, setup, each string }{
		{name: "plain and unique index", each: lookup + "; SELECT s FROM t WHERE u = #"},
		{name: "partial and expression index", each: "SELECT s FROM t WHERE b = # AND b > 0; SELECT a FROM t WHERE lower(s) = 's#'"},
		{name: "range", each: "SELECT s FROM t WHERE id BETWEEN @ AND #"},
		{name: "limit", each: "SELECT s FROM t ORDER BY id DESC LIMIT 2; SELECT s FROM t ORDER BY a LIMIT 2"},
		{name: "min and max", each: "SELECT max(id) FROM t; SELECT min(a) FROM t"},
		{name: "join", each: "SELECT s FROM p JOIN t ON t.p = p.id WHERE p.id = #"},
		{name: "update", each: "UPDATE t SET a = -a WHERE a = # RETURNING (SELECT max(id) FROM p)"},
		{name: "queue", each: "DELETE FROM t WHERE a = (SELECT min(a) FROM t)"},
		{name: "cascade", each: "UPDATE p SET id = -id WHERE id = #; DELETE FROM p WHERE id = -@"},
		{name: "deferred", setup: schema + "BEGIN; SET CONSTRAINTS ALL DEFERRED", each: lookup + " FOR UPDATE"},
		{name: "upsert", each: "INSERT INTO t (id, u) VALUES (0, #) ON CONFLICT (u) DO UPDATE SET a = (SELECT max(id) FROM p)"},
		{name: "with", each: "WITH x AS (INSERT INTO p VALUES (-#) RETURNING id) SELECT * FROM x"},
		{name: "cursor", each: "DECLARE c CURSOR FOR SELECT s FROM t; FETCH c; INSERT INTO p VALUES (-#); FETCH c; CLOSE c"},
		{name: "released savepoint", each: "SAVEPOINT s; UPDATE t SET b = 0 WHERE a = #; RELEASE s"},
		{name: "undone savepoint", each: undone},
		{name: "new tables", setup: "BEGIN;" + schema, each: undone},
		{name: "temporary", setup: strings.ReplaceAll(schema, "TABLE", "TEMP TABLE") + "BEGIN", each: undone},
	} {
		requireLinearInBothModes(t, c.name, 20, func(k *kit, size int) []string {
			k.must(cmp.Or(c.setup, schema+"BEGIN"))
			k.must("INSERT INTO earlier SELECT generate_series(1, " + itoa(30*size) + ")")
			return append(numberedStatements(size, insert+c.each), "COMMIT")
		})
	}
}
