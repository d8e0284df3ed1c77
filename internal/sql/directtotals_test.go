package sql

import (
	"context"
	"database/sql/driver"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"graven/internal/sql/engine"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/tables"
	"graven/internal/testkit/tally"
)

// totalsColumns are the columns of the table of these tests, each with some of its values.
var totalsColumns = []struct {
	name, typ string
	values    []string
}{
	{"i", "int", []string{"0", "7", "-3", "2147483647"}},
	{"b", "bigint", []string{"1", "9223372036854775807", "-9223372036854775807", "42"}},
	{"n", "numeric", []string{"1.50", "-0.001", "1e30", "3"}},
	{"f", "float8", []string{"0.1", "1e16", "-1e16", "3", "0.7"}},
	{"r", "real", []string{"0.1", "16777216", "1"}},
	{"s", "varchar(9)", []string{"''", "'a'", "'B'", `'"é\'`}},
	{"d", "date", []string{"'2020-02-29'", "'1999-12-31'"}},
}

func totalsRow(g *rand.Rand, id int) string {
	row := fmt.Sprint("(", id)
	for _, c := range totalsColumns {
		row += ", " + append(c.values[:len(c.values):len(c.values)], "NULL")[g.IntN(len(c.values)+1)]
	}
	return row + ")"
}

// totalsTable creates the table t with the even ids below twice rows, and lets chunks be small.
func (k *kit) totalsTable(g *rand.Rand, rows int) {
	k.db.memo.Columns.ChunkRows = 8
	text, values := "CREATE TABLE t (id int PRIMARY KEY", []string{}
	for _, c := range totalsColumns {
		text += ", " + c.name + " " + c.typ
	}
	for id := range rows {
		values = append(values, totalsRow(g, 2*id))
	}
	k.must(text + "); INSERT INTO t VALUES " + strings.Join(values, ", "))
}

func randomTotals(g *rand.Rand) string {
	one := func(list ...string) string { return list[g.IntN(len(list))] }
	items := []string{"count(*)"}
	for range g.IntN(3) {
		items = append(items, one(
			one("sum", "avg")+"("+one("id", "i", "b", "n", "f", "r")+")",
			one("count", "min", "max")+"("+one("id", "i", "s", "d", "n")+")",
			one("sum(i)", "count(DISTINCT i)", "sum(i) FILTER (WHERE b > 1)", "sum(id + 1)")))
	}
	where := one("", "", "", " WHERE i > 0", " WHERE id BETWEEN 20 AND 90", " WHERE id = 4", " WHERE s = 'a' AND n < 2", " WHERE i = NULL", " WHERE id > 9 AND id < 3")
	return "SELECT " + strings.Join(items, ", ") + " FROM t" + where
}

// Totals equal the engine's while rows change: in sessions with older positions, with own
// writes, and with a cache that holds all, a part or nothing of the table.
func TestTotalsAgainstEngine(t *testing.T) {
	tally.FromCI(t)
	for seed := range tally.Seeds(uint64(tally.RareCases(3, 6, 30, 300))) {
		g, k := rand.New(rand.NewPCG(seed, 1)), newKit(t)
		k.db.memo.Columns.MaxBytes = []int{0, 3000, 1}[seed%3]
		k.totalsTable(g, 70)
		other, taken := k.session("bob"), 0
		const steps = 60
		for range steps {
			id := g.IntN(150)
			switch g.IntN(12) {
			case 0, 1:
				k.must("INSERT INTO t VALUES " + totalsRow(g, id) + " ON CONFLICT DO NOTHING")
			case 2:
				k.must(fmt.Sprint("UPDATE t SET i = id, f = f / 3 WHERE id = ", id/2*2))
			case 3:
				k.must(fmt.Sprint("DELETE FROM t WHERE id BETWEEN ", id, " AND ", id+g.IntN(20)))
			case 4:
				_, _, _ = run(other, "ROLLBACK; BEGIN; SELECT count(*) FROM t"+[]string{"", "; UPDATE t SET i = 5 WHERE id < 12"}[g.IntN(2)])
				other.unlock(0) // it never commits, and the writer would wait for it
			}
			q := randomTotals(g)
			if p := k.prepared(q); p.direct != nil && p.direct.totals != nil {
				taken++
			}
			for _, s := range []*Session{k.Session, other} {
				got, _, err := run(s, q)
				s.indirect = true
				want, _, wantErr := run(s, q)
				s.indirect = false
				if err != nil || wantErr != nil || !slices.Equal(got, want) {
					t.Fatalf("seed %d: %s:\n%q %v\nthe engine:\n%q %v", seed, q, got, err, want, wantErr)
				}
			}
		}
		if taken < steps/2 {
			t.Errorf("seed %d: %d of %d queries went without the engine", seed, taken, steps)
		}
	}
}

func TestTotalsAgainstPostgres(t *testing.T) {
	tally.FromCI(t)
	o, k := newOracle(t), newKit(t)
	k.db.memo.Columns.ChunkRows = 2
	for _, text := range []string{
		"CREATE TABLE totals (id int PRIMARY KEY, b bigint, f float8, r real, n numeric)",
		"SELECT count(*), sum(id), avg(f), min(b), max(b) FROM totals",
		"INSERT INTO totals VALUES (1, 9223372036854775807, 1e16, 16777216, 1.50), (2, 9223372036854775807, 1, 1, NULL), (3, NULL, 1, 1, 2), (4, -5, -1e16, 0.1, 1e-3)",
		"SELECT count(*), count(b), sum(b), avg(b), sum(f), avg(f), sum(r), avg(r), sum(n), avg(n), avg(id), min(b), max(id) FROM totals",
		"INSERT INTO totals (id, f) VALUES (5, 1.7e308), (6, 1.7e308)",
		"SELECT sum(f) FROM totals",
		"SELECT sum(f), count(n) FROM totals WHERE id < 6",
		"DROP TABLE totals",
	} {
		if d := differs(k, o, text); d != "" {
			t.Error(d)
		}
	}
}

// Totals from kept columns still count against the row limit, can be cancelled, make the
// transaction depend on the table, and follow a change of its definition.
func TestTotalsKeepTheRules(t *testing.T) {
	k := newKit(t)
	k.must("CREATE TABLE t (id int PRIMARY KEY, x int); CREATE TABLE u (x bigint); INSERT INTO t SELECT i, 1 FROM generate_series(1, 1100) i")
	const sum = "SELECT sum(x) FROM t"
	k.wants("1100", sum)

	k.db.opts.Rows = 1099
	k.fails(sqlstate.LimitExceeded, sum)
	k.db.opts.Rows = 0

	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := k.prepared(sum).Run(ctx, nil, func([]any) error { return nil }); err == nil {
		t.Error("a cancelled statement ran to its end")
	}
	k.ctx = t.Context() // which the kit passes to the next statements

	k.must("BEGIN; " + sum + "; INSERT INTO u VALUES (1100)")
	if _, _, err := run(k.session("bob"), "INSERT INTO t VALUES (0, 5)"); err != nil {
		t.Fatal(err)
	}
	k.fails(sqlstate.SerializationFailure, "COMMIT")
	k.wants("1105", sum)

	k.must("ALTER TABLE t DROP COLUMN x; ALTER TABLE t ADD COLUMN x int DEFAULT 2")
	k.wants("2202", sum)

	k.forge(string(k.table("t").RowPrefix(0))+"b50 ", `{"id":"51"}`)
	k.fails(sqlstate.DataCorrupted, sum)
	k.fails(sqlstate.DataCorrupted, "SELECT sum(x + 0) FROM t")
	k.wants("49", "SELECT max(id + 0) FROM (SELECT id FROM t ORDER BY id LIMIT 50) f") // it reads ahead as far as the forged row
}

// A scan that reads ahead gives the rows that lookups by key give, in both directions.
func TestScanReadsAhead(t *testing.T) {
	k := newKit(t)
	k.must("CREATE TABLE t (id int PRIMARY KEY, x int); INSERT INTO t SELECT i, i * 7 FROM generate_series(1, 700) i")
	k.must("UPDATE t SET x = -x WHERE id % 9 = 0; DELETE FROM t WHERE id % 31 = 0")
	for i, order := range []string{"id", "id DESC"} {
		k.must(fmt.Sprint("ALTER TABLE t ADD COLUMN y", i, " int")) // so that no row is remembered
		rows := k.must("SELECT id, x FROM t ORDER BY " + order)
		for _, row := range rows {
			var id, x int
			if _, err := fmt.Sscanf(row, "%d|%d", &id, &x); err != nil || x != id*7*map[bool]int{true: -1, false: 1}[id%9 == 0] {
				t.Fatalf("row %q: %v", row, err)
			}
		}
		if len(rows) != 700-700/31 || len(slices.Compact(rows)) != len(rows) {
			t.Errorf("%d rows", len(rows))
		}
	}
}

// Inserts find a taken key next to the gaps that they remember.
func TestInsertsBesideGaps(t *testing.T) {
	k := newKit(t)
	k.must("CREATE TABLE t (id int PRIMARY KEY, x int UNIQUE); INSERT INTO t VALUES (50, -1), (-1, 150), (70, -2); DELETE FROM t WHERE id = 70")
	k.fails(sqlstate.UniqueViolation, "INSERT INTO t SELECT i, i FROM generate_series(1, 60) i")
	k.wants("1|-1", "SELECT count(*), min(x) FROM t WHERE id = 50")
	k.fails(sqlstate.UniqueViolation, "INSERT INTO t SELECT i, i FROM generate_series(51, 160) i")
	k.must("INSERT INTO t SELECT i, i FROM generate_series(1, 200) i ON CONFLICT DO NOTHING")
	k.wants("200", "SELECT count(*) FROM t")
}

// The engine finds a row by its hidden key column with one lookup, and none of another table.
func TestLookupByRowKey(t *testing.T) {
	k := newKit(t)
	k.must("CREATE TABLE t (id int PRIMARY KEY); CREATE TABLE u (id int PRIMARY KEY); INSERT INTO t VALUES (1), (2); INSERT INTO u VALUES (1)")
	k.readers = []*tables.Reader{tables.NewReader(k.db.view(), false)}
	s := &source{session: k.Session, table: k.table("t")}
	choice := s.Choose(engine.Question{Limits: []engine.Limit{{Column: 0, Op: ">"}, {Column: 1, Op: "="}}})
	if !choice.Unique || !slices.Equal(choice.Uses, []int{1}) {
		t.Fatalf("%+v", choice)
	}
	own, other := string(s.table.RowPrefix(0)), string(k.table("u").RowPrefix(0))
	for key, want := range map[any]bool{own + "a2 ": true, own + "a3 ": false, other + "a1 ": false, nil: false} {
		c, err := s.Scan(choice.Plan, []driver.Value{key})
		if err != nil {
			t.Fatal(err)
		}
		if there, err := c.Next(); there != want || err != nil {
			t.Errorf("%q: %v, %v", key, there, err)
		}
		c.Close()
	}
}
