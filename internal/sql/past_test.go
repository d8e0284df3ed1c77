package sql

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"graven/internal/engine/vault"
	"graven/internal/sql/sqlstate"
	"graven/internal/testkit/tally"
)

// TestShownTimes: the time that is shown of a record is one at which it was there.
func TestShownTimes(t *testing.T) {
	k := newKit(t)
	k.must("CREATE TABLE a (id int PRIMARY KEY, n int)")
	for i := range 30 {
		k.must(fmt.Sprintf("INSERT INTO a VALUES (1, %d) ON CONFLICT (id) DO UPDATE SET n = excluded.n", i))
		time.Sleep(10 * time.Microsecond)
	}
	for _, table := range []string{"a_history", "graven.log WHERE kind = 'tx' AND seq > 2"} {
		times := k.must("SELECT time, max(seq) FROM " + table + " GROUP BY time ORDER BY time")
		if len(times) < 25 {
			t.Fatalf("%s has %d times", table, len(times))
		}
		for _, line := range times {
			at, seq, _ := strings.Cut(line, "|")
			k.wants(seq, "SELECT max(seq) FROM a_history AS OF SYSTEM TIME '"+at+"'")
			k.wants(k.must("SELECT n FROM a AS OF SYSTEM TIME " + seq)[0], "SELECT n FROM a AS OF SYSTEM TIME $1::timestamptz", at)
		}
	}
	first := k.must("SELECT time FROM graven.log WHERE seq = 0")[0]
	k.wants("0", "SELECT count(*) FROM graven.keys AS OF SYSTEM TIME '"+first+"'")
	_, _, err := run(k.Session, "SELECT * FROM a AS OF SYSTEM TIME '2001-01-01'")
	if sqlstate.Of(err) != sqlstate.InvalidParameter || !strings.Contains(fmt.Sprint(err), "begins at "+first) {
		t.Errorf("before the vault: %v", err)
	}
	if _, _, err := run(k.Session, "SELECT * FROM a AS OF SYSTEM TIME 1"); sqlstate.Of(err) != sqlstate.UndefinedTable || !strings.Contains(fmt.Sprint(err), `"a" does not exist at record 1`) {
		t.Errorf("before the table: %v", err)
	}
	k.fails(sqlstate.InvalidParameter, "SELECT * FROM a AS OF SYSTEM TIME '9000-01-01'")
	k.fails(sqlstate.InvalidParameter, "SET graven.as_of = '9000-01-01'")
}

// TestAsOfWords: what stands behind AS OF may be an expression, and a name may follow.
func TestAsOfWords(t *testing.T) {
	k := newKit(t)
	k.must("CREATE TABLE a (id int PRIMARY KEY, n int); INSERT INTO a VALUES (1, 10), (2, 20)")
	then := itoa(int(k.vault.View().Seq()))
	k.must("UPDATE a SET n = n + 1; DELETE FROM a WHERE id = 2")
	k.wants("2", "SELECT count(*) FROM a AS OF SYSTEM TIME $1::bigint", then)
	for _, query := range []string{
		"SELECT x.n FROM a AS OF SYSTEM TIME $1::bigint AS x WHERE x.id = 1", "SELECT x.n FROM a AS OF SYSTEM TIME $1::bigint x WHERE x.id = 1",
		"SELECT x.n FROM a AS OF SYSTEM TIME $1::bigint + 0 x JOIN a ON a.id = x.id", "SELECT x.n FROM a AS x AS OF SYSTEM TIME $1::int * 1, a WHERE x.id = a.id",
		"SELECT old.n FROM a JOIN a FOR SYSTEM_TIME AS OF $1::bigint old USING (id)", "SELECT y FROM a AS OF SYSTEM TIME ($1) AS t(x, y) ORDER BY x LIMIT 1",
	} {
		k.wants("10", query, then)
	}
	k.wants("1", "SELECT count(*) FROM a AS OF SYSTEM TIME now() - interval '0 seconds' AS x")
	k.fails(sqlstate.InvalidParameter, "SELECT count(*) FROM a AS OF SYSTEM TIME now() - interval '1 day'")
	k.wants("10|10|11", "SELECT a.n, b.n, c.n FROM a AS OF SYSTEM TIME "+then+" a JOIN a AS OF SYSTEM TIME $1::bigint b USING (id) JOIN a AS c USING (id)", then)
	k.fails(sqlstate.FeatureNotSupported, "SELECT * FROM a AS OF SYSTEM TIME (random() * 3)::int")
}

// TestBringBack: what was lost comes back by a statement that reads the past.
func TestBringBack(t *testing.T) {
	k := newKit(t)
	k.must("CREATE TABLE a (id int PRIMARY KEY, n int); INSERT INTO a VALUES (1, 10), (2, 20), (3, 30)")
	then := itoa(int(k.written))
	time.Sleep(20 * time.Millisecond)
	k.must("DELETE FROM a WHERE id = 3; UPDATE a SET n = 0")
	k.wants("3|30", "INSERT INTO a SELECT * FROM a AS OF SYSTEM TIME $1 AS old WHERE id NOT IN (SELECT id FROM a) RETURNING *", then)
	k.must("UPDATE a SET n = old.n FROM a AS OF SYSTEM TIME now() - interval '0.01 seconds' AS old WHERE a.id = old.id AND a.id = 1")
	k.must("UPDATE a SET n = (SELECT n FROM a AS OF SYSTEM TIME $1::int AS old WHERE id = a.id) WHERE id = 2", then)
	k.must("CREATE TABLE b AS SELECT * FROM a AS OF SYSTEM TIME now() - interval '0 seconds'")
	k.wants("2", "DELETE FROM a WHERE id = 2 RETURNING (SELECT count(*) - 1 FROM a AS OF SYSTEM TIME $1::int)", then)
	k.wants("1", "SELECT count(*) FROM b WHERE id = 3 AND n = 30")
	k.must("DROP TABLE b; CREATE TABLE b (id text)")
	k.wants("10", "INSERT INTO b SELECT n FROM a AS OF SYSTEM TIME $1::int LIMIT 1 RETURNING id", then)
}

// TestOldViews: a view that is read at an older position is that of the time, over the tables of the time.
func TestOldViews(t *testing.T) {
	k := newKit(t)
	k.must("CREATE TABLE a (id int PRIMARY KEY, n int); INSERT INTO a VALUES (1, 10); CREATE VIEW v AS SELECT id, n FROM a; CREATE VIEW w (m) AS SELECT sum(v.n) FROM v, a")
	one := itoa(int(k.written))
	k.must("UPDATE a SET n = 20; INSERT INTO a VALUES (2, 5)")
	k.must("CREATE OR REPLACE VIEW v AS SELECT id, n * 100 AS n FROM a WHERE id = 1")
	two := itoa(int(k.written))
	k.must("DROP VIEW w; DROP VIEW v; DROP TABLE a")
	k.wants("1|10", "SELECT * FROM v AS OF SYSTEM TIME "+one)
	k.wants("1|2000", "SELECT * FROM v AS OF SYSTEM TIME "+two)
	k.wants("10|4000", "SELECT x.m, y.m FROM w AS OF SYSTEM TIME "+one+" x, w AS OF SYSTEM TIME "+two+" y")
	k.wants("v\nw", "SELECT viewname FROM pg_views AS OF SYSTEM TIME "+two+" WHERE schemaname = 'public' ORDER BY 1")
	k.must("CREATE VIEW v AS SELECT 7 AS id, 8 AS n")
	k.wants("1|10", "SELECT * FROM v AS OF SYSTEM TIME $1", one)
	k.must("CREATE VIEW old AS SELECT n FROM v AS OF SYSTEM TIME " + one + "; DROP VIEW v CASCADE")
}

// TestViewsOfHistory: a table stays as long as a view reads what it was.
func TestViewsOfHistory(t *testing.T) {
	k := newKit(t)
	k.must("CREATE TABLE a (id int PRIMARY KEY, n int); INSERT INTO a VALUES (1, 10); CREATE VIEW v AS SELECT id, operation, time FROM graven.a_history; CREATE VIEW w AS SELECT count(*) FROM a_diff(now(), now())")
	one := itoa(int(k.written))
	k.must("DELETE FROM a")
	k.wants("2", "SELECT count(*) FROM v")
	k.wants("1|insert", "SELECT id, operation FROM v AS OF SYSTEM TIME "+one)
	k.fails(sqlstate.DependentObjects, "DROP TABLE a")
	k.must("DROP VIEW v")
	k.fails(sqlstate.DependentObjects, "DROP TABLE a")
	k.must("DROP TABLE a CASCADE")
	k.fails(sqlstate.UndefinedTable, "SELECT * FROM w")
}

// TestHistoryKeys: conditions on the primary key leave out what they can, and give what a look at all would.
func TestHistoryKeys(t *testing.T) {
	tally.FromCI(t)
	k := newKit(t)
	k.must("CREATE TABLE a (x int, y text, n numeric(6,2), PRIMARY KEY (x, y)); INSERT INTO a SELECT i / 10, 'k' || i % 10, i FROM generate_series(0, 999) AS i")
	from := itoa(int(k.vault.View().Seq()))
	k.must("UPDATE a SET n = n + 0.5 WHERE x % 7 = 0; DELETE FROM a WHERE x % 14 = 0; INSERT INTO a VALUES (14, 'k3', 9), (100, '', 3)")
	rows := func(query string) int64 {
		k.must(query)
		return k.rows
	}
	all := k.must("SELECT x, y, n, version, operation FROM a_history")
	if len(all) != 1000+150+80+2 {
		t.Errorf("there are %d versions", len(all))
	}
	for _, x := range []struct {
		where string
		most  int64
	}{
		{"x = 14", 50},
		{"x = 14 AND y = 'k3'", 8},
		{"x = 14 AND y > 'k3' AND y <= 'k5'", 12},
		{"x >= 95", 90},
		{"x < 2", 60},
		{"x BETWEEN 13 AND 15 AND n > 145.25", 80},
		{"x IN (3, 14) AND y = 'k3'", 12},
		{"x = NULL", 0},
		{"x > 200", 0},
		{"n = 9.0", 3000},
		{"x + 0 = 14", 3000},
	} {
		for _, table := range []string{"a_history", "a_diff(" + from + ", now())", "a_diff(now(), " + from + ")"} {
			fast, slow := "SELECT * FROM "+table+" AS h WHERE "+x.where+" ORDER BY 1, 2, 3, 4", "SELECT * FROM (SELECT * FROM "+table+" AS g OFFSET 0) AS h WHERE "+x.where+" ORDER BY 1, 2, 3, 4"
			k.wants(strings.Join(k.must(slow), "\n"), fast)
			if n := rows(fast); n > x.most {
				t.Errorf("%s looks at %d rows, wanted %d at most", fast, n, x.most)
			}
		}
	}
	k.wants("14|k3|143.00|1|insert\n14|k3|143.50|2|update\n14|k3|143.50|3|delete\n14|k3|9.00|4|insert", "SELECT x, y, n, version, operation FROM a_history WHERE x = 14 AND y = 'k3'")
	k.wants("a_history by the primary key: x =, y >", "EXPLAIN SELECT * FROM a_history WHERE x = 3 AND y > 'k'")
	k.wants("all rows of a_history", "EXPLAIN SELECT * FROM a_history")
	if n := rows("SELECT * FROM a_diff(" + from + ", now())"); n > 300 {
		t.Errorf("a difference looks at %d rows, although few have changed", n)
	}
	k.must("UPDATE a SET n = n + 1")
	k.db.opts.Rows = 500
	k.fails(sqlstate.LimitExceeded, "SELECT count(*) FROM a_history")
	k.fails(sqlstate.LimitExceeded, "SELECT count(*) FROM a_diff("+from+", now())")
}

// TestOuterPast: a row is the same one whichever way it is found, so an outer join knows what had a match.
func TestOuterPast(t *testing.T) {
	k := newKit(t)
	k.must("CREATE TABLE a (id int PRIMARY KEY, n int); INSERT INTO a SELECT i, i FROM generate_series(1, 9) AS i; UPDATE a SET n = n + 1; DELETE FROM a WHERE id = 8; CREATE TABLE b (id int); INSERT INTO b VALUES (7), (8), (99)")
	tx := &vault.Tx{}
	for _, key := range []string{"1", "7", "8", "9"} {
		tx.Put([]byte(key), vault.Bytes(nil), vault.PutOptions{})
	}
	if _, err := k.vault.Commit(t.Context(), tx); err != nil {
		t.Fatal(err)
	}
	for _, x := range [][2]string{{"a_history AS h", "h.id"}, {"a_diff(4, now()) AS h", "h.id"}, {"graven.log AS h", "h.seq"}, {"graven.keys AS h", "h.key"}} {
		same := "b.id = " + x[1]
		if x[1] == "h.key" {
			same = "b.id::text = h.key"
		}
		query := "SELECT b.id, " + x[1] + " FROM b FULL JOIN " + x[0] + " ON " + same + " ORDER BY 1, 2"
		k.must("EXPLAIN " + query)
		matched := "SELECT b.id, " + x[1] + " FROM b LEFT JOIN " + x[0] + " ON " + same
		rest := "SELECT NULL, " + x[1] + " FROM " + x[0] + " WHERE " + x[1] + "::text NOT IN (SELECT id::text FROM b)"
		k.wants(strings.Join(k.must(matched+" UNION ALL "+rest+" ORDER BY 1, 2"), "\n"), query)
	}
}

// TestOtherKeys: a table whose primary key has changed still has the history of its rows.
func TestOtherKeys(t *testing.T) {
	k := newKit(t)
	k.must("CREATE TABLE a (id int, n text); INSERT INTO a VALUES (1, '007'), (2, '8')")
	one := itoa(int(k.written))
	k.must("ALTER TABLE a ADD PRIMARY KEY (id)")
	two := itoa(int(k.written))
	k.wants("insert|007", "SELECT operation, n FROM a_history WHERE id = 1 ORDER BY seq, operation")
	k.wants("0", "SELECT count(*) FROM a_diff("+one+", "+two+")")
	k.must("ALTER TABLE a RENAME TO b; UPDATE b SET n = '9' WHERE id = 2; ALTER TABLE b ALTER COLUMN n TYPE int USING n::int")
	k.wants("-|1|007\n+|1|7\n-|2|8\n+|2|9", "SELECT * FROM b_diff("+two+", now()) ORDER BY n::text")
	k.wants("+|1|007\n-|1|7\n+|2|8\n-|2|9", "SELECT * FROM b_diff(now(), "+two+") ORDER BY n") // as the texts that they were
	k.wants("007\n7", "SELECT n FROM b_history WHERE id = 1")
	k.wants("007", "SELECT n FROM a_history AS OF SYSTEM TIME "+one+" WHERE id = 1")
	k.must("INSERT INTO b VALUES (3, 3); ALTER TABLE b ALTER COLUMN n TYPE text USING 'x' || n; ALTER TABLE b ALTER COLUMN n TYPE int USING id")
	k.wants("2", "SELECT count(*) FROM b_history WHERE operation = 'insert' AND seq > "+two+" AND id = 3 OR id = 3 AND version = 2")
	k.wants("3\nx3\n3", "SELECT n FROM b_history WHERE id = 3")
}

// TestTwoMeanings: what the ledger has to say of a table can be asked for, whatever names its columns and others have.
func TestTwoMeanings(t *testing.T) {
	k := newKit(t)
	k.must("CREATE TABLE acc (id int PRIMARY KEY, version text, seq int, change text, graven_actor int); INSERT INTO acc VALUES (1, 'v1', 77, 'c', 5)")
	one := itoa(int(k.written))
	k.must("UPDATE acc SET seq = 78")
	k.wants("v1|1|77|"+one+"|alice|5|insert|insert", "SELECT version, graven_version, seq, graven_seq, actor, graven_actor, operation, graven_operation FROM acc_history WHERE graven_version = 1")
	k.wants("c|-|77\nc|+|78", "SELECT change, graven_change, seq FROM acc_diff("+one+", now()) ORDER BY seq")
	k.must("CREATE TABLE acc_history (mine int)")
	k.wants("", "SELECT mine FROM acc_history")
	k.wants("2", "SELECT count(*) FROM graven.acc_history")
	k.wants("2", "SELECT count(*) FROM graven.acc_diff("+one+", now())")
	k.must("CREATE TABLE copy AS SELECT * FROM graven.acc_history")
	k.wants("1|1\n2|1", "SELECT graven_version, graven_graven_version FROM graven.copy_history ORDER BY 1")
	k.must("CREATE TABLE plain (id int); INSERT INTO plain VALUES (1)")
	k.wants("1|1|insert", "SELECT id, version, operation FROM plain_history")
	k.wants("1|1", "SELECT version, h.graven_version FROM plain_history AS h")
	k.fails(sqlstate.UndefinedTable, "SELECT * FROM graven.acc")
	k.wants("1", "SELECT id FROM public.plain_history") // as in any other schema
}

// TestComingAndGoing: tables that were dropped, renamed and made anew between two positions.
func TestComingAndGoing(t *testing.T) {
	k := newKit(t)
	k.must("CREATE TABLE other (id int)")
	none := itoa(int(k.written))
	k.must("CREATE TABLE a (id int PRIMARY KEY, n int, gone text); INSERT INTO a VALUES (1, 10, 'x'), (2, 20, 'y')")
	one := itoa(int(k.written))
	k.must("ALTER TABLE a DROP COLUMN gone; ALTER TABLE a ADD COLUMN more int DEFAULT 5; ALTER TABLE a RENAME n TO m; UPDATE a SET m = 11 WHERE id = 1; ALTER TABLE a RENAME TO b")
	two := itoa(int(k.written))
	k.wants("+|1|10|x\n+|2|20|y", "SELECT * FROM a_diff("+none+", "+one+") ORDER BY id")
	k.wants("-|1|10|x\n-|2|20|y", "SELECT * FROM a_diff("+one+", "+none+") ORDER BY id")
	k.wants("-|1|10|\\N\n+|1|11|5\n-|2|20|\\N\n+|2|20|5", "SELECT * FROM b_diff("+one+", "+two+") ORDER BY m, change DESC")
	k.wants("-|1|11|\\N\n+|1|10|x\n-|2|20|\\N\n+|2|20|y", "SELECT * FROM a_diff("+two+", "+one+") ORDER BY id, change DESC")
	k.wants("10|x", "SELECT n, gone FROM a AS OF SYSTEM TIME "+one+" WHERE id = 1")
	k.wants("1|10|x|1", "SELECT id, n, gone, version FROM a_history AS OF SYSTEM TIME "+one+" WHERE id = 1")
	k.must("DROP TABLE b")
	k.wants("-|1|11\n-|2|20", "SELECT change, id, m FROM b_diff("+two+", now()) ORDER BY id")
	k.wants("5", "SELECT count(*) FROM b_history AS OF SYSTEM TIME "+two) // the new column gave both rows a version
	k.must("CREATE TABLE b (id int PRIMARY KEY)")
	k.fails(sqlstate.FeatureNotSupported, "SELECT * FROM b_diff("+two+", now())")
	k.wants("0", "SELECT count(*) FROM b_history")
	k.fails(sqlstate.UndefinedTable, "SELECT * FROM c_diff("+two+", now())")
}

// TestPastInTransaction: what a transaction has written is no past yet, and what came after it began is not for it.
func TestPastInTransaction(t *testing.T) {
	k := newKit(t)
	other := k.session("bob")
	k.must("CREATE TABLE a (id int PRIMARY KEY); INSERT INTO a VALUES (1)")
	k.must("BEGIN; INSERT INTO a VALUES (2)")
	if _, _, err := run(other, "INSERT INTO a VALUES (3)"); err != nil {
		t.Fatal(err)
	}
	later := itoa(int(k.vault.View().Seq()))
	k.wants("2|1|1|0", "SELECT (SELECT count(*) FROM a), (SELECT count(*) FROM a_history), (SELECT count(*) FROM a AS OF SYSTEM TIME now()), (SELECT count(*) FROM a_diff(now(), now()))")
	k.fails(sqlstate.InvalidParameter, "SELECT * FROM a AS OF SYSTEM TIME "+later)
	k.must("ROLLBACK; BEGIN; ALTER TABLE a ADD COLUMN n int DEFAULT 4; ALTER TABLE a ALTER COLUMN id TYPE text; ALTER TABLE a RENAME TO b")
	k.wants("1|\\N|insert", "SELECT id, n, operation FROM b_history WHERE id = '1'")
	k.must("ROLLBACK")
	k.wants("2", "SELECT count(*) FROM a AS OF SYSTEM TIME "+later)
}
