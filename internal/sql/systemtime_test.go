package sql

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"graven/internal/sql/sqlstate"
	"graven/internal/testkit/migrations"
	"graven/internal/testkit/tally"
)

// recordOf runs statements, and returns the record that the last one wrote.
func (k *kit) recordOf(text string) string {
	k.t.Helper()
	return k.must(text + "; SELECT max(seq) FROM graven.log WHERE kind = 'tx'")[0]
}

func TestSystemTimePeriods(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	a := k.recordOf("CREATE TABLE t (id int PRIMARY KEY, n int); CREATE VIEW v AS TABLE t; INSERT INTO t VALUES (1, 10), (2, 20)")
	b := k.recordOf("UPDATE t SET n = 11 WHERE id = 1")
	c := k.recordOf("DELETE FROM t WHERE id = 2")
	timeOf := func(seq string) string {
		return "'" + k.must("SELECT time FROM graven.log WHERE seq = " + seq)[0] + "'"
	}
	for _, with := range []*strings.Replacer{
		strings.NewReplacer("$a", a, "$b", b, "$c", c),
		strings.NewReplacer("$a", timeOf(a), "$b", timeOf(b), "$c", timeOf(c)),
		strings.NewReplacer("$a", timeOf(a), "$b", "(SELECT "+b+")", "$c", c),
	} {
		for period, want := range map[string]string{
			"FROM '-infinity' TO 'infinity'": "10 11 20",
			"ALL":                            "10 11 20", "AS OF $b": "11 20", "BETWEEN $a AND $b": "10 11 20", "FROM $a TO $b": "10 20", "FROM $b TO $c": "11 20",
			"BETWEEN $c AND $c": "11", "FROM $b TO $b": `\N`, "BETWEEN $b AND $a": `\N`, "FROM 0 TO $a": `\N`,
			"BETWEEN '1990-01-01' AND '9000-01-01'": "10 11 20", "FROM '1990-01-01' TO '1991-01-01'": `\N`,
		} {
			k.wants(want, "SELECT string_agg(n::text, ' ' ORDER BY n) FROM t FOR SYSTEM_TIME "+with.Replace(period))
		}
	}
	k.wants("1|10|"+a+"|"+b+"|t\n1|11|"+b+`|\N|\N`, "SELECT *, graven_seq, graven_until, graven_until_time = "+timeOf(b)+" FROM t FOR SYSTEM_TIME ALL WHERE id = 1")
	k.wants("1|11|update|alice\n2|20|insert|alice", "SELECT *, graven_operation, graven_actor FROM t FOR SYSTEM_TIME AS OF $1", b)
	k.wants("10\n20", "SELECT n FROM t FOR SYSTEM_TIME FROM $1 TO $2 AS x", a, b)
	k.wants(c, "SELECT max(graven_seq) FROM t_history JOIN t AS OF SYSTEM TIME "+a+" USING (id)")
	k.wants("3|1", "SELECT count(x), count(t) FROM t FULL JOIN t FOR SYSTEM_TIME BETWEEN 0 AND now() x USING (n)")
	k.fails(sqlstate.InvalidParameter, "SELECT * FROM t FOR SYSTEM_TIME BETWEEN '9000-01-01' AND '9001-01-01'")
	k.fails(sqlstate.InvalidParameter, "SELECT * FROM t FOR SYSTEM_TIME BETWEEN NULL AND 4")
	k.fails(sqlstate.FeatureNotSupported, "SELECT * FROM v FOR SYSTEM_TIME ALL")
	k.fails(sqlstate.FeatureNotSupported, "WITH w AS (TABLE t) SELECT * FROM w FOR SYSTEM_TIME ALL")
	k.fails(sqlstate.FeatureNotSupported, "SELECT graven_prove('SELECT * FROM t FOR SYSTEM_TIME ALL')")
	k.restricted("v=select").denied(t, "SELECT * FROM t FOR SYSTEM_TIME ALL")
	k.wants("10\n20", "SET graven.as_of = '"+a+"'; SELECT n FROM t FOR SYSTEM_TIME ALL")
	k.fails(sqlstate.InvalidParameter, "SELECT * FROM t FOR SYSTEM_TIME AS OF (SELECT "+c+")")
}

func TestAsOfOuterRow(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	early := k.recordOf("CREATE TABLE d (id int PRIMARY KEY, rule int, at timestamptz DEFAULT now(), cap int)")
	k.must(`CREATE TABLE rules (id int PRIMARY KEY, cap int); INSERT INTO rules SELECT i, 10 FROM generate_series(1, 100) i;
		INSERT INTO d VALUES (1, 7); UPDATE rules SET cap = 20; INSERT INTO d VALUES (2, 7); DELETE FROM rules WHERE id = 7; INSERT INTO d VALUES (3, 7), (4, 8)`)
	const want, past = "1|10\n2|20\n3|\\N\n4|20", "rules FOR SYSTEM_TIME AS OF d.at r"
	for _, query := range []string{
		"SELECT d.id, r.cap FROM d LEFT JOIN " + past + " ON r.id = d.rule",
		"SELECT d.id, r.cap FROM d FOR SYSTEM_TIME ALL LEFT JOIN rules FOR SYSTEM_TIME AS OF d.graven_seq r ON r.id = d.rule",
		"SELECT id, (SELECT cap FROM " + past + " WHERE id = rule) FROM d",
		"SELECT d.id, l.cap FROM d LEFT JOIN LATERAL (SELECT * FROM " + past + " WHERE id = rule) l ON true",
		"SELECT d.id, sum(r.graven_version) * 10 FROM d LEFT JOIN " + past + " ON r.id = d.rule GROUP BY 1",
	} {
		if k.wants(want, query+" ORDER BY 1"); k.rows > 50 {
			t.Errorf("%s read %d rows, so it did not use the primary key", query, k.rows)
		}
		k.wants(want, "CREATE VIEW v AS "+query+"; TABLE v ORDER BY 1")
		k.must("DROP VIEW v")
	}
	k.wants("6", "SELECT count(*) FROM d, "+past+" WHERE r.id = 7 OR r.id = d.id")
	k.wants(want, "UPDATE d SET cap = (SELECT cap FROM "+past+" WHERE id = rule); SELECT id, cap FROM d")
	k.wants(`\N`, "SELECT r FROM (SELECT NULL::bigint AS at) d LEFT JOIN "+past+" ON true")
	k.fails(sqlstate.UndefinedTable, "SELECT * FROM (SELECT "+early+" AS at) d, "+past)
	for _, never := range []string{"infinity", "-infinity"} {
		k.fails(sqlstate.InvalidParameter, "SELECT * FROM (SELECT $1::timestamptz AS at) d, "+past, never)
	}
	k.fails(sqlstate.BadColumnReference, "SELECT * FROM d RIGHT JOIN "+past+" ON true")
	k.fails(sqlstate.FeatureNotSupported, "DROP TABLE rules; CREATE TABLE rules (id int); SELECT * FROM d, "+past)
}

// TestRandomSystemTime compares a position from a row with a constant AS OF.
func TestRandomSystemTime(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	for seed, without := range []migrations.Kind{0, migrations.ChangeKey, migrations.ChangeKey} {
		k := newKit(t)
		steps := migrations.Generate(uint64(seed), 30, migrations.All&^without)
		var records []string
		for _, step := range steps {
			records = append(records, k.recordOf(step.SQL()))
		}
		now := steps[len(steps)-1].Tables[0]
		for i, step := range steps {
			columns, then := "graven_seq, graven_version", step.Tables[0]
			for _, c := range then.Columns {
				if slices.ContainsFunc(now.Columns, func(o migrations.Column) bool { return o.Name == c.Name }) {
					columns += ", concat(" + c.Name + ")"
				}
			}
			query := "SELECT " + columns + " FROM %s FOR SYSTEM_TIME "
			want := strings.Join(k.must(fmt.Sprintf(query+"AS OF %s ORDER BY id", then.Name, records[i])), "\n")
			k.wants(want, fmt.Sprintf(query+"AS OF (SELECT %s) ORDER BY id", now.Name, records[i]))
		}
	}
}

func TestSourcePosition(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	at := func(day int) string {
		return fmt.Sprintf("SELECT * FROM t AS OF SYSTEM TIME graven_source_position('2020-01-%02d')", day)
	}
	k.fails(sqlstate.UndefinedObject, at(1))
	k.must(`CREATE TABLE t (n int); INSERT INTO t VALUES (0);
		CREATE TABLE graven_ingest (publication text PRIMARY KEY, consistent bool); INSERT INTO graven_ingest VALUES ('p', true)`)
	k.fails(sqlstate.InvalidParameter, at(1))
	k.must(`ALTER TABLE graven_ingest ADD source_time timestamptz, ADD complete_time timestamptz;
		CREATE TABLE graven_ingest_gaps (publication text, opened_step int, cause text, from_time timestamptz, to_time timestamptz, PRIMARY KEY (publication, opened_step));
		INSERT INTO graven_ingest_gaps VALUES ('p', 1, 'restore', '2020-01-08', '2020-01-10'), ('q', 1, 'restore', NULL, NULL)`)
	for day := 2; day <= 10; day += 2 {
		k.must(fmt.Sprintf(`BEGIN; UPDATE t SET n = %d; UPDATE graven_ingest SET consistent = %[1]d <> 6,
			source_time = '2020-01-%02[1]d', complete_time = '2020-01-%02d'; COMMIT`, day, day+1))
	}
	k.must("ALTER TABLE t ADD later int")
	for i, want := range strings.Fields("- 2 2 4 4 - - 8 - 10 10 -") {
		if want == "-" {
			k.fails(sqlstate.InvalidParameter, at(i+1))
		} else {
			k.wants(want, at(i+1))
		}
	}
	k.restricted("t=select").denied(t, at(2))
	k.fails(sqlstate.InvalidParameter, "INSERT INTO graven_ingest VALUES ('q'); "+at(2))
	k.wants("4", "SELECT n FROM t AS OF SYSTEM TIME graven_source_position($1, 'p')", "2020-01-05")
	k.wants("2\n8", "SELECT n FROM (VALUES (date '2020-01-03'), ('2020-01-08')) d(day), t AS OF SYSTEM TIME graven_source_position(day, 'p')")
	k.fails(sqlstate.UndefinedObject, "SELECT graven_source_position(now(), 'other')")
}
