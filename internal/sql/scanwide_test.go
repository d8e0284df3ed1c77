package sql

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"graven/internal/sql/fastpath"
	"graven/internal/sql/sqlstate"
	"graven/internal/testkit/tally"
)

// loadSales makes three tables with the same rows and different indexes: bare, plain and computed.
func loadSales(t testing.TB, rows int) (k *kit, position string) {
	k = newKit(t)
	for name, key := range map[string]string{"bare": "twin", "plain": "id", "computed": "id"} {
		k.must(fmt.Sprintf(`CREATE TABLE %[1]s (id int, twin int, day date, status text, code text, paid int, cents int, f float8, PRIMARY KEY (%s));
			INSERT INTO %[1]s SELECT i, i, date '2024-01-01' + i %% 365, CASE i %% 10 WHEN 0 THEN 'open' WHEN 1 THEN 'new' ELSE 'done' END,
				'c' || i * 7919 %% 1000003, CASE WHEN i %% 10 = 0 THEN i END, i, i / 7.0 FROM generate_series(1, %[3]d) i`, name, key, rows))
	}
	for _, index := range []string{
		"INDEX ON plain (day)", "INDEX ON plain (status)", "INDEX ON plain (code)", "UNIQUE INDEX ON plain (paid)",
		"INDEX ON computed (upper(status))", "INDEX ON computed (day) WHERE status = 'done'",
	} {
		k.must("CREATE " + index)
	}
	position = k.must(`SELECT max(seq) FROM graven.log`)[0]
	k.must(`CREATE TABLE states AS SELECT unnest('{done,open}'::text[]) AS name`)
	return k, position
}

// wideTotals are statements in which @ stands for the table, and # for a past position.
var wideTotals = []struct{ name, table, text string }{
	{"sum", "plain", `SELECT sum(cents) FROM @ WHERE day >= '2024-01-09'`},
	{"float", "plain", `SELECT sum(f) FROM @ WHERE code >= 'c11'`},
	{"between", "plain", `SELECT count(*) FROM @ WHERE day BETWEEN '2024-01-09' AND '2024-11-01'`},
	{"fifth", "plain", `SELECT sum(cents) FROM @ WHERE day < '2024-03-10'`},
	{"equal", "plain", `SELECT sum(cents) FROM @ WHERE status = 'done'`},
	{"key", "plain", `SELECT sum(cents) FROM @ WHERE id > 20`},
	{"keyexpression", "plain", `SELECT sum(cents + 1) FROM @ WHERE id > 20`},
	{"expression", "plain", `SELECT sum(cents + 1) FROM @ WHERE day >= '2024-01-09'`},
	{"in", "plain", `SELECT sum(cents) FROM @ WHERE status IN ('done', 'new')`},
	{"null", "plain", `SELECT sum(cents) FROM @ WHERE paid IS NULL`},
	{"like", "plain", `SELECT sum(cents) FROM @ WHERE code LIKE 'c%'`},
	{"group", "plain", `SELECT status, sum(cents) FROM @ WHERE day >= '2024-01-09' GROUP BY 1 ORDER BY 1`},
	{"grouporder", "plain", `SELECT day, sum(cents) FROM @ WHERE day >= '2024-01-09' GROUP BY 1 ORDER BY 1 DESC`},
	{"rowcomparison", "plain", `SELECT sum(cents) FROM @ WHERE (day, cents) > ('2024-01-09', 5)`},
	{"join", "plain", `SELECT sum(cents) FROM states JOIN @ ON status = name`},
	{"past", "plain", `SELECT sum(cents) FROM @ AS OF SYSTEM TIME # WHERE day >= '2024-01-09'`},
	{"readonly", "plain", `BEGIN READ ONLY; SELECT sum(cents) FROM @ WHERE day >= '2024-01-09'; COMMIT`},
	{"serializable", "plain", `BEGIN; SELECT sum(cents) FROM @ WHERE day >= '2024-01-09'; COMMIT`},
	{"expressionindex", "computed", `SELECT sum(cents) FROM @ WHERE upper(status) = 'DONE'`},
	{"partialindex", "computed", `SELECT sum(cents) FROM @ WHERE status = 'done' AND day BETWEEN '2024-01-09' AND '2024-12-01'`},
	{"unusedindex", "computed", `SELECT sum(cents) FROM @ WHERE cents > 20`},
}

func onTable(text, table, position string) string {
	return strings.NewReplacer("@", table, "#", position).Replace(text)
}

// BenchmarkWideTotals compares the fastest runs of repeated totals with and without indexes.
func BenchmarkWideTotals(b *testing.B) {
	k, position := loadSales(b, 30_000)
	for _, q := range wideTotals {
		b.Run(q.name, func(b *testing.B) {
			best := []time.Duration{time.Hour, time.Hour}
			for b.Loop() {
				for i, table := range []string{q.table, "bare"} {
					began := time.Now()
					k.must(onTable(q.text, table, position))
					best[i] = min(best[i], time.Since(began))
				}
			}
			b.ReportMetric(float64(best[0])/float64(best[1]), "indexed/unindexed")
		})
	}
}

// A lookup allocates several times for each row, so allocations show whether rows are still looked up.
func TestWideTotalsDoNoMoreWork(t *testing.T) {
	tally.FromCI(t)
	const rows = 10_000
	k, position := loadSales(t, rows)
	// For each row, a transaction notes its key, and the engine tests the two bounds that were derived for the index.
	extra := map[string]float64{"serializable": 1, "like": 2, "rowcomparison": 2}
	for _, q := range wideTotals {
		allocations := func(table string) float64 {
			list := strings.Split(onTable(q.text, table, position), ";")
			k.count(slices.Repeat(list, 3))
			return k.count(list).allocations
		}
		k.db.fast = &fastpath.Switches{}
		with, without := allocations(q.table), allocations("bare")
		if k.db.fast.Taken(fastpath.Chunks) == 0 {
			t.Errorf("%s reads no chunks", q.name)
		}
		if with > without+extra[q.name]*rows+rows/2 {
			t.Errorf("%s allocates %.0f times with indexes, and %.0f times without", q.name, with, without)
		}
	}
}

func TestWidePathLeavesShortScansAlone(t *testing.T) {
	tally.FromCI(t)
	k, _ := loadSales(t, 5000)
	k.db.fast = &fastpath.Switches{}
	const total = `SELECT sum(cents) FROM plain WHERE day >= $1`
	k.must(total, "2024-12-25")
	k.must(`SELECT cents + 1 FROM plain WHERE day > '2024-01-01' LIMIT 300;
		SELECT cents + 1 FROM plain ORDER BY day LIMIT 2000;
		SELECT name FROM states WHERE EXISTS (SELECT FROM plain WHERE status = name AND cents > 0);
		SELECT sum(b.cents) FROM plain a JOIN plain b ON a.day = b.day WHERE a.id < 30`)
	if n := k.db.fast.Taken(fastpath.WideRange); n != 0 {
		t.Errorf("%d short scans read the whole table", n)
	}
	k.must(total, "2024-01-25")
	if k.db.fast.Taken(fastpath.WideRange) != 1 {
		t.Error("a parameter that makes the range wide does not lead to chunks")
	}
}

// wideOutcome is all that a program can observe of a query.
type wideOutcome struct {
	rows       []string
	err, reads string
	counted    int64
}

// requireSameWithoutWide runs a query with and without chunks for ranges. begin may start a transaction.
func (k *kit) requireSameWithoutWide(begin, query string) wideOutcome {
	k.t.Helper()
	var both [2]wideOutcome
	for i := range both {
		k.db.fast.Off[fastpath.WideRange] = i == 0
		if begin != "" {
			k.must(begin)
		}
		rows, _, err := run(k.Session, query)
		both[i] = wideOutcome{rows: rows, err: fmt.Sprint(err), counted: k.rows}
		if begin != "" {
			both[i].reads = fmt.Sprint(k.txn.reader.ReadSet())
			k.must("ROLLBACK")
		}
	}
	if !reflect.DeepEqual(both[0], both[1]) {
		k.t.Fatalf("%s; %s\nby the index: %v\nfrom chunks:  %v", begin, query, both[0], both[1])
	}
	return both[0]
}

func TestWideRangesGiveWhatTheIndexGives(t *testing.T) {
	tally.FromCI(t)
	domains := [][]string{
		{"int", "-20", "-1", "0", "9", "10"},
		{"text", "", "a", "a b", "a~", "é"},
		{"numeric", "-1.5", "1.0", "1.00", "10", "NaN"},
		{"float8", "-0", "0", "1e-9", "Infinity", "NaN"},
		{"date", "-infinity", "0044-03-15 BC", "2024-02-29", "12000-01-01"},
		{"interval", "-1 hour", "24 hours", "1 day", "1 month"},
		{"boolean", "t", "f"},
		{"bytea", "", "a", "ab"},
	}
	for seed := range 3 * len(domains) {
		g, k, domain := rand.New(rand.NewPCG(uint64(seed), 0)), newKit(t), domains[seed%len(domains)]
		pick := func(list ...string) string { return list[g.IntN(len(list))] }
		value := func() string { return "'" + pick(domain[1:]...) + "'" }
		insert := func(id int) string {
			return fmt.Sprintf("INSERT INTO t VALUES (%d, %s, %d, %s, %g) ON CONFLICT DO NOTHING;", id, pick(value(), value(), "NULL"), g.IntN(3), pick(itoa(-id), "NULL"), g.NormFloat64())
		}
		k.db.fast = &fastpath.Switches{Eager: true}
		k.db.memo.Columns.ChunkRows, k.db.memo.Columns.MaxBytes = 3+g.IntN(20), []int{0, 0, 3000}[seed%3]
		k.must(`CREATE TABLE t (id int ` + pick("PRIMARY KEY", "") + `, a ` + domain[0] + `, b int NOT NULL, u int UNIQUE, f float8);
			CREATE INDEX ON t (a); CREATE INDEX ON t ` + pick("(b)", "(b, a)"))
		for id := range 50 {
			k.must(insert(2 * id))
		}
		past := "t AS OF SYSTEM TIME " + k.must(`SELECT max(seq) FROM graven.log`)[0]
		for range 80 {
			id, op := g.IntN(100), pick(" = ", " < ", " <= ", " > ", " >= ")
			k.must(pick("SELECT", "SELECT", insert(id), "DELETE FROM t WHERE id = "+itoa(id), "UPDATE t SET a = "+value()+" WHERE id = "+itoa(id)))
			from := " FROM " + pick("t", "t", "t", past) + " WHERE " + pick("true", "a"+op+value(), "a BETWEEN "+value()+" AND "+value(), "a IS NULL", "u IS NULL",
				"a IN ("+value()+", "+value()+")", "b = 1 AND a"+op+value(), "b"+op+"1", "id"+op+itoa(id), "u"+op+itoa(-id), "b = 1 OR u < -20",
				"(b, a) > (0, "+value()+")", "6 / b > 0 AND b > 0")
			query := pick("SELECT count(*), sum(id), max(u)@", "SELECT sum(f), avg(f)@", "SELECT array_agg(id)@", "SELECT id + 0, a@", "SELECT id + 0@ LIMIT 9",
				"SELECT DISTINCT b@", "SELECT b, array_agg(id)@ GROUP BY b ORDER BY b DESC", "SELECT id + 0@ ORDER BY b DESC", "SELECT f + 0@ ORDER BY id DESC",
				"SELECT x.id, y.id FROM t x FULL JOIN (SELECT id, b@) y ON x.id = y.b")
			begin := pick("", "", "BEGIN", "BEGIN; UPDATE t SET f = 1 WHERE u < -70", "BEGIN; SAVEPOINT s; SET TRANSACTION READ ONLY")
			k.requireSameWithoutWide(begin, strings.Replace(query, "@", from, 1))
		}
		if n := k.db.fast.Taken(fastpath.WideRange); n < 10 {
			t.Errorf("seed %d: only %d ranges were read from chunks", seed, n)
		}
	}
}

func TestWideRangeIgnoresDamageOutsideIt(t *testing.T) {
	k := newKit(t)
	k.db.fast, k.db.memo.Columns.ChunkRows = &fastpath.Switches{Eager: true}, 8
	k.must(`CREATE TABLE t (id int PRIMARY KEY, a int); CREATE INDEX ON t (a); INSERT INTO t SELECT i, (i <> 30)::int FROM generate_series(1, 40) i`)
	k.forge(string(k.table("t").RowPrefix(0))+"b30 ", "not a row")
	k.db.opts.Rows = 39
	for _, total := range []string{"SELECT sum(id) FROM t WHERE ", "SELECT sum(id / a) FROM t WHERE "} {
		k.wants("790", total+"a = 1")
		k.wants("790", total+"a > 0")
		k.fails(sqlstate.DataCorrupted, total+"a >= 0")
	}
	if n := k.db.fast.Taken(fastpath.WideRange); n < 4 {
		t.Errorf("only %d ranges tried chunks", n)
	}
	// A scan of the table that returns from chunks to rows counts no row twice.
	k.wants("29", "SELECT id + 0 FROM t LIMIT 1 OFFSET 28")
}

// The session of a cursor is read-only, but the transaction that owns the cursor may write.
func TestWideCursorDependsOnItsRowsOnly(t *testing.T) {
	k := newKit(t)
	k.db.fast = &fastpath.Switches{Eager: true}
	k.must(`CREATE TABLE t (id int PRIMARY KEY, a int, n int); CREATE INDEX ON t (a); CREATE TABLE other (n int);
		INSERT INTO t SELECT i, i, 0 FROM generate_series(1, 20) i`)
	for id, conflicts := range map[string]bool{"1": false, "15": true} {
		k.must(`BEGIN; DECLARE c CURSOR FOR SELECT sum(n) FROM t WHERE a > 1; FETCH c; INSERT INTO other VALUES (1)`)
		if _, _, err := run(k.session("bob"), "UPDATE t SET n = 1 WHERE id = "+id); err != nil {
			t.Fatal(err)
		}
		if _, _, err := run(k.Session, "COMMIT"); (err != nil) != conflicts {
			t.Errorf("after a change of row %s, COMMIT gives %v", id, err)
		}
	}
	if k.db.fast.Taken(fastpath.WideRange) != 2 {
		t.Error("the cursors did not read chunks")
	}
}

func TestWideTotalsByAPartialIndex(t *testing.T) {
	k := newKit(t)
	k.db.fast = &fastpath.Switches{Eager: true}
	k.must(`CREATE TABLE t (id int PRIMARY KEY, a int, b int, f float8); CREATE INDEX ON t (a) WHERE b = 1;
		INSERT INTO t SELECT i, nullif(i * 7 % 11, 3), sign(i % 4), 1.0 / i FROM generate_series(1, 40) i`)
	for _, begin := range []string{"SELECT", "BEGIN", "BEGIN; UPDATE t SET b = 1 - b WHERE id < 9"} {
		for _, where := range []string{"a = $1", "a > $1 AND a < 9", "a BETWEEN 0 AND $1 AND f < 0.1", "a > $1"} {
			for _, arg := range []string{"-1", "2", "10"} {
				query := "SELECT count(*), sum(f) FROM t WHERE b = 1 AND " + where
				var both [2]string
				var read [2]int64
				for i := range both {
					k.must(begin)
					k.indirect = i == 0
					both[i] = k.must(query, arg)[0]
					read[i] = k.rows
					if k.txn != nil {
						both[i] += fmt.Sprint(k.txn.reader.ReadSet())
						k.must("ROLLBACK")
					}
				}
				if both[0] != both[1] || read[1] > read[0] {
					t.Errorf("%s; %s with %s: the engine and the direct total give %q, and read %d rows", begin, query, arg, both, read)
				}
			}
		}
	}
	if k.db.fast.Taken(fastpath.WideRange) == 0 {
		t.Error("no total was read from chunks")
	}
}

func TestWideLookupBecomesAScanForOneRun(t *testing.T) {
	k := newKit(t)
	k.db.fast = &fastpath.Switches{Eager: true}
	k.must(`CREATE TABLE t (id int PRIMARY KEY, n int); CREATE INDEX ON t (abs(n)); INSERT INTO t SELECT i, i FROM generate_series(0, 59) i`)
	p := k.prepared(`SELECT sum(n + 0) FROM t WHERE 60 / n > 0 AND abs(n) BETWEEN $1 AND $2`)
	total := func(low, high, wantSum, wantScans int64) {
		t.Helper()
		before, sum := k.db.fast.Taken(fastpath.WideLookup), any(nil)
		_, err := p.Run(t.Context(), []any{low, high}, func(row []any) error { sum = row[0]; return nil })
		if scans := k.db.fast.Taken(fastpath.WideLookup) - before; err != nil || sum != wantSum || scans != wantScans {
			t.Errorf("from %d to %d: got %v after %d scans: %v", low, high, sum, scans, err)
		}
	}
	total(1, 50, 1275, 1) // the scan divides by zero, and the index does not
	k.must(`DELETE FROM t WHERE n = 0`)
	total(1, 50, 1275, 1)
	total(1, 4, 10, 0)
	k.must(`BEGIN`) // it may write, so it must not depend on the whole table
	total(1, 50, 1275, 0)
}

func TestWideRangeAfterManyNarrowRuns(t *testing.T) {
	k := newKit(t)
	k.db.fast = &fastpath.Switches{}
	k.must(`CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t SELECT generate_series(1, 400)`)
	list, err := Parse(`SELECT sum(id) FROM t WHERE id < $1`)
	if err != nil {
		t.Fatal(err)
	}
	p, err := k.Prepare(list[0], nil)
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	for _, bound := range append(slices.Repeat([]int64{5}, 2*narrowRuns), 390, 390, 5, 390) {
		if _, err := p.Run(t.Context(), []any{bound}, func([]any) error { return nil }); err != nil {
			t.Fatal(err)
		}
	}
	if n := k.db.fast.Taken(fastpath.WideRange); n != 2 {
		t.Errorf("%d runs read kept chunks, expected the two after the first wide one", n)
	}
}
