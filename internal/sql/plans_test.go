package sql

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"graven/internal/sql/fastpath"
	"graven/internal/testkit/tally"
)

func TestPlansInExplain(t *testing.T) {
	k := newKit(t)
	k.must(`CREATE TABLE a (id int PRIMARY KEY, mail text, at date); CREATE INDEX by_mail ON a (mail); CREATE INDEX by_at ON a (at);
		CREATE TABLE b (id int PRIMARY KEY, first text, last text); CREATE TABLE c (id int PRIMARY KEY, mail text); CREATE INDEX ON c (lower(mail))`)
	for _, condition := range []string{"= 'a'", "IN ('a', 'b')", "= ANY ('{a,b}')", "= ANY (string_to_array('a,b', ','))", "BETWEEN 'a' AND 'b'", "> 'a' AND 'b' > lower(mail)"} {
		if plan := k.must("EXPLAIN SELECT * FROM c WHERE lower(mail) " + condition); plan[0] != "rows of c by a partial or expression index" {
			t.Errorf("lower(mail) %s: %q", condition, plan)
		}
	}
	for query, want := range map[string]string{
		`SELECT * FROM a LEFT JOIN b ON b.first || b.last = lower(a.mail)`:        "all rows of a\nall rows of b, hashed by an expression of first and last",
		`SELECT * FROM a LEFT JOIN b_history h ON h.first = a.mail`:               "all rows of a\nall rows of h, hashed by first",
		`SELECT * FROM a WHERE id = ANY ('{1,2}')`:                                "a by the primary key: id =",
		`SELECT * FROM a WHERE id IN (1.0, 2.5)`:                                  "a by the primary key: id =",
		`SELECT * FROM a WHERE at IN (timestamp '2026-01-01')`:                    "a by index by_at: at >=, at <=",
		`SELECT * FROM a LEFT JOIN b ON lower(b.last) IN (a.mail)`:                "all rows of a\nall rows of b, hashed by an expression of last",
		`SELECT * FROM a ORDER BY id DESC LIMIT 3`:                                "all rows of a in the order of the primary key",
		`SELECT * FROM a WHERE id = 1.0`:                                          "a by the primary key: id =",
		`SELECT * FROM a WHERE at > now()::timestamp AND id % 2 = 0`:              "a by index by_at: at >=",
		`SELECT * FROM a WHERE mail LIKE 'ann%'`:                                  "a by index by_mail: mail >=, mail <",
		`SELECT * FROM a WHERE mail = 'ann' OR id = 1.0`:                          "MULTI-INDEX OR\n  INDEX 1\n    a by index by_mail: mail =\n  INDEX 2\n    a by the primary key: id =",
		`SELECT * FROM b WHERE last = ANY ('{x,y}')`:                              "all rows of b",
		`SELECT * FROM a WHERE mail LIKE '%ann'`:                                  "all rows of a",
		`SELECT id + 1 FROM a ORDER BY at DESC LIMIT 3`:                           "all rows of a in the order of index by_at",
		`SELECT * FROM a_history WHERE seq > 3 AND time < timestamptz '2030-1-1'`: "a_history by position: seq >, time <",
	} {
		k.wants(want, "EXPLAIN "+query)
	}
}

// TestJoinOrder requires that a join of many tables does not look up each of them for every row of the largest.
func TestJoinOrder(t *testing.T) {
	tally.FromCI(t)
	const rows = 20_000
	k, list := loadReports(t, rows)
	for _, r := range list {
		if name, _, _ := strings.Cut(r.Name, ":"); name == "TPC-H 5" || name == "TPC-H 7" || name == "TPC-H 8" {
			if _, cost := k.measure(r.Text); cost.rows > 3.5*rows {
				t.Errorf("%s reads %v rows\n%s", r.Name, cost.rows, strings.Join(k.must("EXPLAIN "+r.Text), "\n"))
			}
		}
	}
}

// An index of any kind that leaves few rows is a better start than a small table with a filter.
func TestJoinOrderKeepsToAnIndex(t *testing.T) {
	k := newKit(t)
	k.must(`CREATE TYPE state AS ENUM ('done', 'open');
		CREATE TABLE lands (id int PRIMARY KEY, name text); CREATE TABLE towns (id int PRIMARY KEY, land int);
		CREATE TABLE people (id int PRIMARY KEY, town int); CREATE TABLE orders (id int PRIMARY KEY, person int, state state, code text, urgent bool, day int);
		CREATE INDEX ON orders (state); CREATE INDEX ON orders (lower(code)); CREATE INDEX ON orders (day) WHERE urgent;
		INSERT INTO lands SELECT i, 'l' || i % 2 FROM generate_series(0, 4) i; INSERT INTO towns SELECT i, i % 5 FROM generate_series(0, 49) i;
		INSERT INTO people SELECT i, i % 50 FROM generate_series(0, 999) i;
		INSERT INTO orders SELECT i, i % 1000, CASE WHEN i < 5 THEN 'open' ELSE 'done' END::state, 'C' || i, i < 5, i % 3 FROM generate_series(0, 4999) i`)
	for filter, want := range map[string]string{"o.state = 'open'": "3", "lower(o.code) = 'c2'": "1", "o.urgent AND o.day = 1": "1"} {
		query := `SELECT count(*) FROM lands l, towns t, people p, orders o WHERE t.land = l.id AND p.town = t.id AND o.person = p.id AND l.name = 'l0' AND ` + filter
		if rows, cost := k.measure(query); rows[0] != want || cost.rows > 100 {
			t.Errorf("%s gives %s and reads %v rows\n%s", filter, rows, cost.rows, strings.Join(k.must("EXPLAIN "+query), "\n"))
		}
	}
	const query = `SELECT count(*) FROM orders o JOIN people p ON o.person = p.id JOIN towns t ON p.town = t.id JOIN lands l ON t.land = l.id WHERE l.name = 'l1'`
	_, without := k.measure(query)
	k.must(`CREATE INDEX ON lands (name)`)
	if _, with := k.measure(query); with.rows > without.rows {
		t.Errorf("with an index on the small table, the query reads %v rows instead of %v", with.rows, without.rows)
	}
}

func TestTimeoutOfAScan(t *testing.T) {
	k := newKit(t)
	list, err := Parse(`SELECT count(*) FROM generate_series(1, 1000000000)`)
	if err != nil {
		t.Fatal(err)
	}
	p, err := k.Prepare(list[0], nil)
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	if _, err := p.Run(ctx, nil, func([]any) error { return nil }); err == nil || !strings.Contains(err.Error(), "statement timeout") {
		t.Errorf("got %v", err)
	}
}

// TestJoinsSpill gives hash tables so little memory that nearly all rows go to a file.
func TestJoinsSpill(t *testing.T) {
	tally.FromCI(t)
	k, list := loadReports(t, 1000)
	for _, r := range list {
		k.joinSpace.Bytes = k.db.joinBytes
		want, inMemory := k.measure(r.Text)
		k.joinSpace.Bytes = 2000
		if got, spilled := k.measure(r.Text); strings.Join(got, "\n") != strings.Join(want, "\n") || spilled.rows > 2*inMemory.rows {
			t.Errorf("%s: %.200q after %v rows, but in memory %.200q after %v", r.Name, got, spilled.rows, want, inMemory.rows)
		}
	}
	k.must(`CREATE TABLE wide AS SELECT i, repeat(md5(i::text), 400) AS body FROM generate_series(1, 400) i`) // beyond SQLite's own cache
	k.wants("400|5120000", `SELECT count(*), sum(length(b.body)) FROM wide a LEFT JOIN wide b ON b.i + 0 = a.i + 0 WHERE a.body = b.body OR b.i IS NULL`)
}

// TestJoinKeysThatFail requires that a hash table neither adds an error nor hides one.
func TestJoinKeysThatFail(t *testing.T) {
	k := newKit(t)
	k.must(`CREATE TABLE a AS SELECT i, CASE WHEN i < 30 THEN 'n' ELSE 'a' END AS kind, CASE WHEN i < 30 THEN i::text ELSE 'x' END AS code FROM generate_series(1, 40) i;
		CREATE TABLE b AS SELECT i, replace(kind, 'a', 'b') AS kind, code FROM a`)
	k.wants("29", `SELECT count(b.i) FROM a LEFT JOIN b ON a.kind = b.kind AND a.code::int = b.code::int`)
	k.fails("22P02", `SELECT count(b.i) FROM a LEFT JOIN b ON a.code::int = b.i + 0`)
	k.fails("22P02", `SELECT count(b.i) FROM a LEFT JOIN b ON a.i + 0 = b.code::int`)
	k.fails("22P02", `SELECT count(b.i) FROM a LEFT JOIN (b JOIN b c USING (i)) ON a.code::int = b.i + 0`)
}

// TestHistoryByPosition compares every range of a history, across changes of the definition, with a scan of all of it.
func TestHistoryByPosition(t *testing.T) {
	tally.FromCI(t)
	k := newKit(t)
	for _, text := range []string{
		`CREATE TABLE a (id int PRIMARY KEY, n int)`, `INSERT INTO a SELECT i, i FROM generate_series(1, 9) i`, `UPDATE a SET n = 0 WHERE id < 3`,
		`DELETE FROM a WHERE id = 2`, `ALTER TABLE a ADD x int DEFAULT 7`, `INSERT INTO a VALUES (2, 2, 2)`, `ALTER TABLE a ALTER n TYPE text`,
		`DELETE FROM a WHERE id > 7`, `TRUNCATE a`, `INSERT INTO a VALUES (1, 'one')`, `UPDATE a SET id = 5`,
	} {
		k.must(text)
	}
	same := func(column, condition string) {
		const query = `SELECT id, n, x, version, seq, operation FROM a_history WHERE %s ORDER BY id, version`
		all := k.must(fmt.Sprintf(query, strings.ReplaceAll(condition, "@", "coalesce("+column+", NULL)")))
		k.wants(strings.Join(all, "\n"), fmt.Sprintf(query, strings.ReplaceAll(condition, "@", column)))
	}
	bounds := map[string][]string{
		"seq":  append(k.must(`SELECT seq FROM graven.log`), "-1", "NULL", "9223372036854775807", "(-9223372036854775807 - 1)"),
		"time": append(k.must(`SELECT DISTINCT quote_literal(time) FROM a_history`), "'infinity'", "'-infinity'", "'1999-01-01'"),
	}
	for column, values := range bounds {
		for i, v := range values {
			other := values[min(i+3, len(values)-1)]
			for _, condition := range []string{"@ = " + v, "@ > " + v, "@ >= " + v + " AND @ < " + other, "@ > " + v + " AND @ <= " + other + " AND id > 1"} {
				same(column, condition)
			}
		}
	}
}

func TestLotsGrowWithUse(t *testing.T) {
	k := newKit(t)
	now := time.Now()
	k.db.opts.Now = func() time.Time { return now }
	k.must(`CREATE SEQUENCE s; CREATE SEQUENCE small AS smallint; CREATE SEQUENCE slow`)
	records := func(work func()) uint64 {
		before := k.vault.View().Seq()
		work()
		return (k.vault.View().Seq() - before) / 2 // each has a commit line
	}
	loader, err := k.db.Session("loader")
	if err != nil {
		t.Fatal(err)
	}
	if n := records(func() {
		if _, _, err := run(loader, `SELECT max(nextval('s')) FROM generate_series(1, 20000)`); err != nil {
			t.Fatal(err)
		}
	}); n > 10 {
		t.Errorf("20,000 numbers took %d transactions", n)
	}
	if err := loader.Close(); err != nil {
		t.Fatal(err)
	}
	k.must(`SELECT max(nextval('small')) FROM generate_series(1, 17000)`)
	for range 5 {
		now = now.Add(time.Minute)
		k.must(`SELECT max(nextval('slow')) FROM generate_series(1, 32)`)
	}

	// Another process continues as if this one had crashed.
	db, err := Open(Vault{k.vault}, k.db.opts)
	if err != nil {
		t.Fatal(err)
	}
	next := &kit{t: t, db: db, vault: k.vault}
	next.Session = next.session("next")
	next.wants("20001|161", `SELECT nextval('s'), nextval('slow')`)
	if n, _ := strconv.Atoi(next.must(`SELECT nextval('small')`)[0]); n > 17000+128 {
		t.Errorf("a smallint sequence continues at %d after 17,000", n)
	}
}

// TestScansInChunks reads a table that is large enough for chunks, cold and kept, after changes and in the past.
func TestScansInChunks(t *testing.T) {
	tally.FromCI(t)
	k := newKit(t)
	const rows = rowsBeforeNewChunks + 1000
	k.db.memo.Columns.ChunkRows = 700
	k.must(`CREATE TABLE a (id int PRIMARY KEY, f float8, n numeric, t text, at timestamptz, b boolean); CREATE TABLE few AS SELECT 9000 AS id`)
	k.must(`INSERT INTO a SELECT i, CASE WHEN i % 9 = 0 THEN 'NaN' ELSE i / 8.0::float8 END, i / 4.0, nullif(i % 5, 0), '2026-01-01'::date + i, i % 2 = 0
		FROM generate_series(1, $1::int) i`, itoa(rows))
	const all = `SELECT count(*), md5(string_agg(concat_ws(',', id, f, n, t, at, b), ';')) FROM a`
	same := func() string {
		k.db.fast = &fastpath.Switches{}
		k.db.fast.Off[fastpath.Chunks] = true
		want := k.must(all)[0]
		k.db.fast = nil
		k.wants(want, all)
		k.wants(want, all)
		return want
	}
	before, position := same(), k.must(`SELECT max(seq) FROM graven.log`)[0]
	k.wants(itoa(rows)+"|1", `SELECT count(*), count(few.id) FROM few RIGHT JOIN a ON a.id = few.id`)
	k.wants("301\n302", `SELECT id + 0 FROM a LIMIT 2 OFFSET 300`)
	k.must(`DELETE FROM a WHERE id IN (3, 256, 257, 5000); UPDATE a SET t = 'new' WHERE id % 2000 = 1`)
	same()
	k.wants(before, all+` AS OF SYSTEM TIME `+position)
	k.must(`BEGIN; UPDATE a SET n = 0 WHERE id = 9100`)
	same()
	k.must(`ROLLBACK`)
	same()
}
