package sql

import (
	"strings"
	"testing"

	"graven/internal/sql/sqlstate"
	"graven/internal/testkit/tally"
)

func TestLiteralTakesNoScale(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	k.must(`CREATE DOMAIN price AS numeric(10,2) CHECK (VALUE * '1.075' < 107.6);
		CREATE TABLE t (n numeric(10,2) CHECK (n * '1.075' <> 107.5 OR p IS NOT NULL), p price, g numeric GENERATED ALWAYS AS (n * '1.075') STORED,
			d numeric DEFAULT 100::numeric(10,2) * '1.075');
		CREATE VIEW v AS SELECT '1.075' * n AS gross FROM t; INSERT INTO t (n, p) VALUES (100, 100)`)
	k.wants("107.50000|107.50000|107.50000|107.50000|10000000100.00", "SELECT n * '1.075', g, d, gross, n + '10000000000' FROM t, v")
	k.fails(sqlstate.CheckViolation, "INSERT INTO t (n) VALUES (100)")
	k.wants("100.00\n1.075", "WITH RECURSIVE r (x) AS (SELECT n FROM t UNION SELECT '1.075' FROM r) SELECT * FROM r")
}

func TestLiteralsBesideModifiersAgainstPostgres(t *testing.T) {
	tally.FromCI(t)
	k, o := newKit(t), newOracle(t)
	for _, c := range []struct{ typ, value, literal string }{
		{"numeric(5,2)", "100", "1.075"},
		{"numeric(5,2)", "100", "12345"},
		{"varchar(3)", "abc", "abcde"},
		{"char(3)", "abc", "abcde"},
		{"timestamp(0)", "2020-01-01", "2020-01-01 00:00:00.4"},
		{"timestamptz(0)", "2020-01-01", "2020-01-01 00:00:00.4"},
		{"time(0)", "10:00", "10:00:00.4"},
		{"interval(0)", "1 s", "1.4 s"},
		{"interval day", "1 day", "1 day 2 hours"},
	} {
		fill := strings.NewReplacer("@", "'"+c.literal+"'", "#", `'{"`+c.literal+`"}'`, "VALUE_", "'"+c.value+"'", "TYPE", c.typ)
		for statement := range strings.SplitSeq(`DROP TABLE IF EXISTS t; CREATE TABLE t (x TYPE, nothing TYPE, a TYPE[]); INSERT INTO t VALUES (VALUE_, NULL, ARRAY[VALUE_::TYPE])`, ";") {
			if d := differs(k, o, fill.Replace(statement)); d != "" {
				t.Fatal(d)
			}
		}
		for x := range strings.SplitSeq(`x + @; @ + x; x - @; @ - x; x * @; @ / x; x % @; x ^ @; a[1] * @; x || @; x = @; x < @; x IN (@, @); x = ANY (#); @ = ANY (a);
			x BETWEEN @ AND @; coalesce(nothing, @); coalesce(@, x); greatest(nothing, @); least(@, x); nullif(@, x); nullif(x, @); CASE WHEN false THEN x ELSE @ END;
			CASE x WHEN @ THEN 1 END; ARRAY[x, @]; a || #; # || a; a @> #; array_append(a, @); array_prepend(@, a); array_cat(a, #); array_position(a, @);
			array_replace(a, x, @); array_remove(a, @); lag(x, 1, @) OVER (); mod(x, @); div(@, x); power(x, @); max(x) + @; (SELECT x) * @; (x, 1) = (@, 1);
			@ IN (SELECT x); x IS DISTINCT FROM @; ARRAY(SELECT x UNION ALL SELECT @); ARRAY(SELECT * FROM (VALUES (x), (@)) v); (SELECT @ INTERSECT SELECT x)`, ";") {
			query := "SELECT " + fill.Replace(x) + " FROM t"
			want, err := o.run(query)
			if got, _, ourErr := run(k.Session, query); err == nil && sqlstate.Of(ourErr) != sqlstate.FeatureNotSupported && show(got, ourErr) != show(want, nil) {
				t.Errorf("%s: %s gives %s, and PostgreSQL %s", c.typ, query, show(got, ourErr), want)
			}
		}
	}
}

func TestNewIndexHasExactLiterals(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	k.must(`CREATE TABLE t (id int PRIMARY KEY, n numeric(10,2)); CREATE UNIQUE INDEX ON t ((n * '1.075'));
		INSERT INTO t SELECT i, 99 + i FROM generate_series(1, 30) i`)
	k.wants("", "INSERT INTO t VALUES (99, 100) ON CONFLICT ((n * '1.075')) DO NOTHING RETURNING id")
	k.must("ALTER TABLE t ALTER n TYPE numeric(12,2)")
	k.wants("30", "SELECT graven_check('t')")
	k.db.opts.Rows = 10
	k.wants("1", "SELECT id FROM t WHERE n * '1.075' = 107.5")
}

// Without its cast, a definition is the one that release 0.4.0 stores.
func TestIndexWithRoundedLiterals(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	k.must("CREATE TABLE t (id int PRIMARY KEY, n numeric(10,2)); CREATE UNIQUE INDEX ON t ((round(n * '1.075')))")
	k = k.withoutMark("::numeric")
	k.must("INSERT INTO t VALUES (1, 1000), (2, 2000)")
	k.fails(sqlstate.UniqueViolation, "INSERT INTO t VALUES (3, 999.54)") // 1079.503 with 1.08, and 1074.506 with 1.075
	k.fails(sqlstate.UniqueViolation, "INSERT INTO t VALUES (3, 1000.46)")
	k.wants("", "INSERT INTO t VALUES (3, 1000) ON CONFLICT ((round(n * '1.075'))) DO NOTHING RETURNING id")
	k.must("CREATE TABLE u (LIKE t INCLUDING ALL); INSERT INTO u VALUES (1, 1000)")
	for _, change := range []string{"SELECT 1", "ALTER TABLE t ALTER n TYPE numeric"} {
		k.must(change)
		k.wants("1", "SELECT id FROM t WHERE round(n * '1.075') = 1075")
		k.wants("", "SELECT id FROM t WHERE round(n * '1.075') = 1080")
		k.wants("2", "SELECT graven_check('t')")
	}
	k.wants("t|1080|1.08\nu|1075|1.075", `SELECT tablename, round(1000 * factor::numeric), factor
		FROM (SELECT tablename, substring(indexdef FROM '1\.0\d+') AS factor FROM pg_indexes) i WHERE factor IS NOT NULL ORDER BY 1`)
}

func TestCheckWithRoundedLiterals(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	k.must("CREATE TABLE t (n numeric(10,2), gross numeric CHECK (gross = n * '1.075'), note text)")
	k.fails(sqlstate.CheckViolation, "INSERT INTO t VALUES (100, 108)")
	k = k.withoutMark("::numeric")
	k.must("INSERT INTO t VALUES (100, 108), (100, 107.5); UPDATE t SET note = 'paid'")
	k.fails(sqlstate.CheckViolation, "INSERT INTO t VALUES (100, 109)")
}
