package sql

import (
	"fmt"
	"strings"
	"testing"

	"graven/internal/format/record"
	"graven/internal/sql/fastpath"
	"graven/internal/sql/types"
)

// These tests have one example of each kind of fault that package answertest looks for. The values are PostgreSQL's.

// repeated writes a format for each number from 1 to n, with commas between.
func repeated(format string, n int) string {
	var all []string
	for i := range n {
		all = append(all, fmt.Sprintf(format, i+1))
	}
	return strings.Join(all, ", ")
}

func TestIndexKeepsTheAnswer(t *testing.T) {
	k := newKit(t)
	k.must(`CREATE TABLE t (id int PRIMARY KEY, n numeric, span interval, host inet, word text, code char(3), r real);
		INSERT INTO t SELECT i, i, i * interval '5 h', ('10.0.0.' || i)::inet, i, 'a', 0.1 FROM generate_series(1, 30) i;
		CREATE TABLE bands (band text); INSERT INTO bands VALUES ('low')`)
	for _, c := range []struct{ index, rest, want string }{
		{"n", `JOIN bands ON band = CASE WHEN n < 10 THEN 'low' END`, "9"},
		{"span", `JOIN bands ON band = CASE WHEN span <= '1 day' THEN 'low' END`, "4"},
		{"host", `JOIN bands ON band = CASE WHEN '10.0.0.10' > host THEN 'low' END`, "9"},
		{"lower(word)", `WHERE lower(word) IN (` + repeated("'%d'", 20) + `, NULL)`, "20"},
		{"(code::text)", `WHERE code = 'a '`, "30"},
		{"(coalesce(id, NULL::numeric) / 2)", `WHERE coalesce(id, NULL::numeric) / 2 = 3`, "1"},
		{"(r::float8)", `WHERE r = '0.1'`, "30"},
	} {
		k.wants(c.want, "SELECT count(*) FROM t "+c.rest)
		k.must("CREATE INDEX ON t (" + c.index + ")")
		k.wants(c.want, "SELECT count(*) FROM t "+c.rest)
	}
}

// Release 0.3.0 stored integers for this key. Other entries would not find those rows, nor keep them unique.
func TestIndexKeepsItsStoredEntries(t *testing.T) {
	k := newKit(t)
	k.must(`CREATE TABLE t (n int); CREATE UNIQUE INDEX ON t (n); CREATE UNIQUE INDEX ON t (coalesce(n, NULL::numeric))`)
	k = k.withoutMark(typesMark)
	k.must(`INSERT INTO t VALUES (70)`)
	c, err := k.catalogAt(k.view().In(record.SpaceSQL))
	if err != nil {
		t.Fatal(err)
	}
	table := c.Tables.Get("t")
	for _, x := range table.Indexes {
		key, _ := types.AppendKey(table.RowPrefix(x.Number), types.Of(types.Int4), int64(70))
		if _, err := k.view().In(record.SpaceSQL).Get(key); err != nil {
			t.Errorf("index %s lacks the entry %q: %v", x.Name, key, err)
		}
	}
}

func TestFunctionsInFromKeepTheirRows(t *testing.T) {
	k := newKit(t)
	k.must(`CREATE TABLE t (id int PRIMARY KEY, other int); INSERT INTO t SELECT i, i + 100 FROM generate_series(1, 10) i`)
	for source, want := range map[string]string{
		`unnest(ARRAY[1, 2], ARRAY[105, 106])`:                        "4",
		`unnest(ARRAY[1, 2], NULL::int[])`:                            "2",
		`unnest((SELECT ARRAY[1, 2]), ARRAY[105, 106])`:               "4",
		`LATERAL (SELECT t.id % 4, 110)`:                              "4",
		`unnest(` + repeated("ARRAY[%d, 107]", 20) + `, NULL::int[])`: "2",
	} {
		k.wants(want, `SELECT count(*) FROM t JOIN `+source+` AS k (a, b) ON a = id OR b = other`)
		k.wants(want, `BEGIN; DELETE FROM t WHERE NOT EXISTS (SELECT FROM `+source+` AS k (a, b) WHERE a = id OR b = other); SELECT count(*) FROM t`)
		k.must("ROLLBACK")
	}
	// SQLite plans a join of three tables around a fourth by special rules.
	k.must(`CREATE TABLE u AS TABLE t; CREATE TABLE v AS TABLE t`)
	k.wants("10", `SELECT count(*) FROM t, unnest(ARRAY[t.other], ARRAY[t.id], ARRAY[t.id]) AS k (a, b, c), u, v WHERE t.other = a AND u.id = b AND v.id = c`)
}

// A scan continues in chunks of only the columns that SQLite needs, and it needs none for a test against an empty list.
func TestJoinKeyReadsColumnsThatSQLiteDrops(t *testing.T) {
	k := newKit(t)
	k.must(`CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t SELECT i, i FROM generate_series(1, 20) i`)
	k.db.fast = &fastpath.Switches{Eager: true}
	k.wants("20", `SELECT count(*) FROM t JOIN generate_series(1, 4) x ON CASE WHEN n <> ALL ('{}') THEN 1 END = x`)
}

func TestRowsOfThePastKeepTheirIdentity(t *testing.T) {
	k := newKit(t)
	k.must(`CREATE TYPE mood AS ENUM ('sad', 'ok'); CREATE TABLE t (id int PRIMARY KEY, m mood); INSERT INTO t VALUES (1, 'ok'), (2, 'ok'), (3, 'sad')`)
	before := k.must("SHOW graven.position")[0]
	k.must(`ALTER TABLE t ADD n int DEFAULT 7`)
	difference, past := `t_diff(`+before+`, now()) AS d`, `t AS OF SYSTEM TIME `+before+` AS p`
	k.wants("4", `SELECT count(*) FROM `+difference+` WHERE id = 1 OR id > 2`)
	k.wants("6", `SELECT count(*) FROM (VALUES ('+')) AS v (c) RIGHT JOIN `+difference+` ON c = change`)
	k.wants("3", `SELECT count(*) FROM t RIGHT JOIN `+past+` ON t.id = p.id AND p.graven_seq > 0`)
	k.wants("2", `SELECT count(*) FROM t FOR SYSTEM_TIME AS OF (SELECT `+before+`) WHERE id = 1 OR id > 2`)
	k.wants("sad", `SELECT m FROM t AS OF SYSTEM TIME $1 WHERE id = 3`, before)
	k.wants("1", `UPDATE t SET n = p.graven_version FROM `+past+` WHERE t.id = p.id AND p.id = 1 RETURNING n`)
	k.must(`ALTER TYPE mood ADD VALUE 'glad'; UPDATE t SET m = 'glad' WHERE id = 3`)
	k.wants("sad\nglad", `SELECT m FROM t_diff(now(), `+before+`) ORDER BY m`)
	k.wants("0", `SELECT count(*) FROM graven.log WHERE seq BETWEEN 5 AND -9223372036854775807`)
}

func TestGuardsComeBeforeTheirExpressions(t *testing.T) {
	k := newKit(t)
	for _, quotient := range []string{"10 / nullif(x, 0)", "CASE WHEN x <> 0 THEN 10 / x END"} {
		k.wants("2", `SELECT x FROM (SELECT x FROM generate_series(0, 3) x LIMIT 9) AS t WHERE `+quotient+` > 1 AND x = 2`)
	}
}

func TestCommonTypes(t *testing.T) {
	k := newKit(t)
	k.must(`CREATE TABLE t (c char(3), v varchar(3), s text, n numeric(4,2), big bigint, f float8); INSERT INTO t VALUES ('a', 'a ', 'a ', 1, 9007199254740993, 0)`)
	for expression, want := range map[string]string{
		`round(coalesce(7, NULL::numeric) / 2, 1)`:           "3.5",
		`greatest(7, NULL::float8) / 2`:                      "3.5",
		`CASE WHEN false THEN NULL::float8 ELSE 7 END / 2`:   "3.5",
		`(ARRAY[7, NULL::float8])[1] / 2`:                    "3.5",
		`coalesce(2147483647, NULL::bigint) + 1`:             "2147483648",
		`coalesce(date '2024-01-01', NULL::timestamp)`:       "2024-01-01 00:00:00",
		`greatest(1000, n)`:                                  "1000",
		`c IN (s), c IN (s, 'x'), c IN ('a '::text)`:         "f|f|f",
		`c IN ('a '::text, 'x'), c IN (v, s), v IN (c, 'x')`: "t|t|t",
		`big IN (9007199254740992, f)`:                       "f",
		`min(v) = min(c)`:                                    "f",
	} {
		k.wants(want, "SELECT "+expression+" FROM t")
	}
}

func TestEndsOfANumericIndex(t *testing.T) {
	k := newKit(t)
	k.must(`CREATE TABLE t (n numeric); CREATE INDEX ON t (n); INSERT INTO t SELECT nullif(i, 50) FROM generate_series(9, 100) i`)
	if rows, cost := k.measure(`SELECT min(n), max(n) FROM t`); rows[0] != "9|100" || cost.rows > 2 {
		t.Errorf("got %s after %v rows", rows, cost.rows)
	}
}
