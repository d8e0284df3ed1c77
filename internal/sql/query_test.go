package sql

import (
	"os"
	"runtime"
	"strings"
	"testing"

	"graven/internal/sql/bind"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/testkit/tally"
)

// TestQueriesAreAnswered complements TestOracle, which accepts a refusal.
func TestQueriesAreAnswered(t *testing.T) {
	text, err := os.ReadFile("testdata/oracle-query.sql")
	if err != nil {
		t.Fatal(err)
	}
	k := newKit(t)
	for one := range strings.SplitSeq(string(text), ";\n") {
		if _, _, err := run(k.Session, one); codeOf(err) == sqlstate.FeatureNotSupported || codeOf(err) == sqlstate.Internal {
			t.Errorf("%s\n%v", one, err)
		}
	}
}

func TestAsOfIsNeverIgnored(t *testing.T) {
	k := newKit(t)
	k.must("CREATE TABLE stock (id int PRIMARY KEY); INSERT INTO stock VALUES (1)")
	then := " AS OF SYSTEM TIME " + k.must("SHOW graven.position")[0]
	k.must("INSERT INTO stock VALUES (2); CREATE TABLE later (id int)")
	for _, text := range []string{
		"WITH s AS (SELECT * FROM stock) SELECT * FROM s" + then,
		"WITH s AS (DELETE FROM stock RETURNING *) SELECT * FROM s" + then,
		"SELECT * FROM (SELECT * FROM stock)" + then + " s",
		"SELECT * FROM (SELECT * FROM stock) s" + then,
		"SELECT * FROM (stock a JOIN stock b USING (id))" + then,
		"SELECT * FROM generate_series(1, 2) FOR SYSTEM_TIME AS OF 1",
		"SELECT * FROM generate_series(1, 2) g" + then,
		"SELECT * FROM pg_settings" + then,
	} {
		k.fails(sqlstate.FeatureNotSupported, text)
	}
	k.fails(sqlstate.Syntax, "SELECT * FROM stock"+then+" s"+then)
	k.wants("1", "WITH s AS (SELECT * FROM stock"+then+") SELECT * FROM s")
	k.wants("stock", "SELECT tablename FROM pg_tables"+then+" WHERE schemaname = 'public'")
}

func TestLongLists(t *testing.T) {
	k := newKit(t)
	k.must("CREATE TABLE t (id int PRIMARY KEY, n numeric, d date); INSERT INTO t SELECT g, g / 2.0, date '2026-01-01' + g FROM generate_series(1, 50) g")
	list := func(item string) string {
		var items []string
		for i := range bind.LongList {
			items = append(items, strings.ReplaceAll(item, "#", itoa(i+48)))
		}
		return strings.Join(items, ",")
	}
	k.wants("48\n49\n50", "SELECT id FROM t WHERE id IN ("+list("#")+") ORDER BY id")
	if k.rows > 3 {
		t.Errorf("%d rows were read, expected a search by the primary key", k.rows)
	}
	k.wants("3", "SELECT id FROM t WHERE n IN (1.50,"+list("'#'")+")")
	k.wants("0", "SELECT count(*) FROM t WHERE id NOT IN (NULL,"+list("#")+")")
	k.wants("47", "SELECT count(*) FROM t WHERE id NOT IN ("+list("#::bigint")+")")
	k.wants("1", "SELECT id FROM t WHERE d IN ('2026-01-02',"+list("'1#-01-01'")[strings.Index(list("'1#-01-01'"), "'1100"):]+","+list("NULL")+")")
	k.wants("3", "SELECT count(*) FROM t WHERE (id, 1) IN ("+list("(#,1)")+","+list("(#,2)")+","+list("(#,3)")+")")
	k.wants("48|x48\n49|x49\n50|x50", "SELECT a, b FROM t JOIN (VALUES (0.5, NULL),"+list("(#,'x#')")+") v(a, b) ON a = id ORDER BY a")
	k.fails(sqlstate.BadText, "SELECT 1 IN ('x',"+list("#")+")")
}

// TestMemoryOfParsingAndPlanning: trees and plans count for as long as they are kept, and no longer.
func TestMemoryOfParsingAndPlanning(t *testing.T) {
	tally.FromCI(t)
	k := newKit(t)
	memory := &k.db.engine.Memory
	var taken []int64
	for _, size := range []int64{256 << 20, 128 << 20, 64 << 20, 32 << 20, 16 << 20} { // others leave 16 MiB
		if !memory.Change(0, size) {
			t.Fatalf("%d bytes are not available", size)
		}
		taken = append(taken, size)
	}
	defer func() {
		for _, size := range taken {
			memory.Change(size, 0)
		}
	}()
	for _, text := range []string{
		"SELECT 1 IN (0" + strings.Repeat(",1", 150_000) + ")",
		"SELECT 1 IN (0" + strings.Repeat(",1+1", 15_000) + ")",
		"SELECT " + strings.Repeat("(", 30) + "true" + strings.Repeat(" BETWEEN false AND true)", 30),
	} {
		if _, _, err := run(k.Session, text); codeOf(err) != sqlstate.OutOfMemory {
			t.Errorf("%.40s… ends with %v", text, err)
		}
	}
	text := "SELECT 1 IN (0" + strings.Repeat(",1", 30_000) + ")"
	var kept [][]syntax.Parsed
	var err error
	for err == nil && len(kept) < 20 {
		var list []syntax.Parsed
		list, err = Parse(text)
		kept = append(kept, list)
	}
	if sqlstate.Of(err) != sqlstate.OutOfMemory {
		t.Errorf("keeping %d trees ends with %v", len(kept), err)
	}
	runtime.KeepAlive(kept)
	k.must(text)
}

func TestPercentileOfNestedFractions(t *testing.T) {
	newKit(t).fails(sqlstate.FeatureNotSupported, "SELECT percentile_disc(ARRAY[[0.5], [0.1]]) WITHIN GROUP (ORDER BY g) FROM generate_series(1, 3) g")
}

func TestFrameOffsetAsParameter(t *testing.T) {
	k := newKit(t)
	const text = "SELECT sum(g) OVER (ORDER BY g ROWS BETWEEN $1 PRECEDING AND $2::int FOLLOWING) FROM generate_series(1, 3) g"
	k.wants("1\n3\n5", text, "1", "0")
	k.wants("3\n6\n6", text, "9223372036854775807", "1")
	k.fails(sqlstate.BadFrame, text, "-1", "0")
}

func BenchmarkPrepareInsertOf250Rows(b *testing.B) {
	k := newKit(b)
	k.must("CREATE TABLE t (id bigint PRIMARY KEY, name text, price numeric(8,2))")
	text := "INSERT INTO t VALUES (0, '', 0)" + strings.Repeat(", (123456, 'a name of some length', 12.50)", 249)
	b.ReportAllocs()
	for b.Loop() {
		list, err := Parse(text)
		if err != nil {
			b.Fatal(err)
		}
		p, err := k.Prepare(list[0], nil)
		if err != nil {
			b.Fatal(err)
		}
		if err := p.Close(); err != nil {
			b.Fatal(err)
		}
	}
}

// TestLargeQueries: a query at the limits of the parser is answered, or refused as too complex.
func TestLargeQueries(t *testing.T) {
	tally.FromCI(t)
	k := newKit(t)
	nested := func(n int, before, middle, after string) string {
		return strings.Repeat(before, n) + middle + strings.Repeat(after, n)
	}
	var tables, parts []string
	for i := range 70 {
		tables = append(tables, "generate_series(1, 1) t"+itoa(i))
	}
	for i := range 1100 {
		parts = append(parts, "g + "+itoa(i))
	}
	many := strings.Join(parts, ",")
	for _, text := range []string{
		nested(60, "SELECT a, random() FROM (", "SELECT 1 AS a", ") q ORDER BY a"),
		nested(60, "SELECT DISTINCT ON (a) a, generate_series(1, 1), rank() OVER () FROM (", "SELECT 1 AS a", ") q GROUP BY ROLLUP (a) ORDER BY a"),
		"SELECT " + nested(90, "(SELECT ", "random()", ")"),
		"SELECT " + nested(150, "nullif(", "random()", ", 2)"),
		"SELECT " + nested(150, "generate_series(1, ", "1", ")"),
		"SELECT random()" + strings.Repeat(" UNION SELECT random()", 89),
		"SELECT true" + strings.Repeat(" AND random() < 2", 400),
		"SELECT true" + strings.Repeat(" AND 1 / g = 1", 800) + " FROM generate_series(1, 1) g",
		"SELECT 1 FROM " + strings.Join(tables, ","),
		"SELECT coalesce(" + many + "), concat(" + many + ") FROM generate_series(1, 1) g",
		"SELECT * FROM generate_series(1, 1) g, LATERAL (SELECT " + many + ") l",
		"SELECT " + many + "," + many + " FROM generate_series(1, 1) g",
		"SELECT * FROM unnest(" + strings.Repeat("ARRAY[1],", 70) + "ARRAY[1])",
	} {
		if _, _, err := run(k.Session, text); err != nil && !strings.HasPrefix(codeOf(err), "54") {
			t.Errorf("%.80s… ends with %.200v", text, err)
		}
	}
}
