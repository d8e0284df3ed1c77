package sql

import (
	"fmt"
	"strings"
	"testing"

	"graven/internal/sql/sqlstate"
)

func parameterKit(t *testing.T) *kit {
	k := newKit(t)
	k.must(`CREATE TABLE bills (id int PRIMARY KEY, due date, sent timestamptz, amount numeric(10,2), label text, code varchar(9));
		INSERT INTO bills (id, due) VALUES (8, '2026-02-01')`)
	return k
}

// The expected types are those that PostgreSQL 15 describes.
func TestParameterTypes(t *testing.T) {
	k := parameterKit(t)
	const tz = "timestamp with time zone"
	for text, want := range map[string]string{
		`SELECT $1::timestamptz FROM bills WHERE due < $1`:                                      tz,
		`SELECT $1::timestamptz FROM bills a JOIN bills b ON a.due < $1`:                        "date",
		`SELECT id FROM bills GROUP BY id, due < $1 HAVING sent < $1`:                           tz,
		`SELECT id FROM bills GROUP BY id, due < $1 ORDER BY sent < $1`:                         tz,
		`SELECT id FROM bills WHERE amount < $1 LIMIT $1`:                                       "numeric",
		`SELECT rank() OVER (ORDER BY due < $1) FROM bills WHERE sent < $1`:                     tz,
		`SELECT $1::date IN (SELECT $1::timestamptz)`:                                           tz,
		`UPDATE bills SET due = $1 RETURNING $1::timestamptz`:                                   tz,
		`UPDATE bills SET sent = $1 WHERE due < $1`:                                             "date",
		`INSERT INTO bills (id, due) SELECT $1, $2`:                                             "integer date",
		`INSERT INTO bills (id) SELECT $1 WHERE NOT EXISTS (SELECT FROM bills WHERE id = $1)`:   "integer",
		`SELECT $1, id FROM bills UNION SELECT due, $2 FROM bills`:                              "date integer",
		`SELECT $1 UNION SELECT $2`:                                                             "text text",
		`SELECT abs($1), $2 ^ 2, power($3, 2), mod($4, 3)`:                                      "double precision double precision double precision integer",
		`SELECT pg_relation_size($1), array_cat($2, $3), ARRAY[$4]::date[]`:                     "regclass text[] text[] date",
		`SELECT id FROM bills WHERE due IN ($1, sent) AND code = ANY ($2) AND code IN ($3, $4)`: "date text[] character varying character varying",
	} {
		p := k.prepared(text)
		if p == nil {
			t.Errorf("%s is refused", text)
		} else if got := fmt.Sprint(p.Params()); got != "["+want+"]" {
			t.Errorf("%s\nhas parameters %s, expected [%s]", text, got, want)
		}
	}
}

func TestParametersKeepTheirValues(t *testing.T) {
	k := parameterKit(t)
	k.wants("2026-03-02 14:45:00+00", `INSERT INTO bills (id, sent) SELECT 1, $1::timestamptz FROM bills WHERE due < $1 RETURNING sent`, "2026-03-02 14:45+00")
	k.wants("0008", `INSERT INTO bills (id, label) SELECT 2, $1::text FROM bills WHERE id = $1::int RETURNING label`, "0008")
	k.wants("107.50000", `SELECT 100::numeric(10,2) * $1`, "1.075")
	k.wants("ab ", `SELECT nullif($1::varchar, 'x'::char(4))`, "ab ")
	k.wants("19.99", `INSERT INTO bills (id, amount) VALUES (3, abs($1) / 100) RETURNING amount`, "-1999")
}

// A parameter beside a cidr is an inet, as in PostgreSQL. The column's index must still serve.
func TestParameterBesideCIDR(t *testing.T) {
	k := newKit(t)
	k.must(`CREATE TABLE nets (net cidr PRIMARY KEY); INSERT INTO nets VALUES ('9.0.0.0/8'), ('10.0.0.0/8'), ('10.0.0.0/16'), ('10.0.0.1/32')`)
	for condition, want := range map[string][2]string{
		"= $1": {"1", "0"}, "IN ($1)": {"1", "0"}, "< $1": {"1", "2"}, "<= $1": {"2", "2"}, "> $1": {"2", "2"}, ">= $1": {"3", "2"},
	} {
		query := "SELECT count(*) FROM nets WHERE net " + condition
		k.wants(want[0], query, "10.0.0.0/8")
		k.wants(want[1], query, "10.0.0.1/8")
		if plan := fmt.Sprint(k.must("EXPLAIN "+query, "10.0.0.0/8")); !strings.Contains(plan, "by the primary key") {
			t.Errorf("%s has the plan %s", query, plan)
		}
	}
}

// Pagination by a key compares rows. The index must serve, and give the rows that a table without one gives.
func TestRowsWithCIDR(t *testing.T) {
	k := newKit(t)
	k.must(`CREATE TABLE plain AS SELECT net::cidr, n FROM unnest(ARRAY['9.0.0.0/8', '10.0.0.0/7', '10.0.0.0/8', '10.0.0.0/16', '10.0.0.1/32', '::/0', NULL]) net,
			unnest(ARRAY[1, 2, 3, NULL]) n;
		CREATE TABLE nets AS SELECT * FROM plain; CREATE INDEX by_net ON nets (net, n); CREATE INDEX by_n ON nets (n, net)`)
	k.wants("12", "SELECT count(*) FROM nets WHERE (net, n) < ($1, $2)", "10.0.0.1/8", "1")
	k.wants("8", "SELECT count(*) FROM nets WHERE (net, n) < ($1, $2)", "10.0.0.0/8", "1")
	for form, index := range map[string]string{
		"(net, n) @ ($1, $2)": "by_net", "($1, $2) @ (net, n)": "by_net", "(n, net) @ ($2, $1)": "by_n", "(n, net, n) @ ($2, $1, 9)": "by_n",
	} {
		for _, op := range []string{"<", "<=", ">", ">="} {
			where := " WHERE " + strings.Replace(form, "@", op, 1)
			for _, address := range []string{"10.0.0.0/8", "10.0.0.1/8", "10.0.0.1", "10.0.0.1/7", "0.0.0.1/0", "::1/0"} {
				want := k.must("SELECT * FROM plain"+where+" ORDER BY 1, 2", address, "2")
				k.wants(strings.Join(want, "\n"), "SELECT * FROM nets"+where+" ORDER BY net::inet, n + 0", address, "2")
			}
			if plan := fmt.Sprint(k.must("EXPLAIN SELECT * FROM nets"+where, "10.0.0.0/8", "2")); !strings.Contains(plan, index+":") {
				t.Errorf("%s has the plan %s", where, plan)
			}
		}
	}
}

// PostgreSQL reads windows last, so another use gives the parameter its type, and the frame rounds the value.
func TestParameterAsFrameOffset(t *testing.T) {
	k := newKit(t)
	const query = `SELECT count(*) OVER (ORDER BY i ROWS $1 PRECEDING), i::@ * $1 FROM generate_series(1, 4) i ORDER BY 1 DESC, 2 DESC LIMIT 1`
	float, numeric := strings.Replace(query, "@", "float8", 1), strings.Replace(query, "@", "numeric", 1)
	k.wants("3|6", float, "1.5")
	k.wants("3|10", float, "2.5")
	k.wants("4|10.0", numeric, "2.5")
	k.fails(sqlstate.BadFrame, float, "-1")
	k.fails(sqlstate.OutOfRange, float, "NaN")
	k.wants("3", `SELECT count(*) OVER (ORDER BY i GROUPS $1 + 1 PRECEDING) FROM generate_series(1, 4) i ORDER BY i DESC LIMIT 1`, "1")
}

func TestNegativeIntegerAsIdentifier(t *testing.T) {
	k := newKit(t)
	k.wants("{4294967293}", `SELECT array_replace(ARRAY[11::regnamespace], 11::regnamespace, $1::smallint)`, "-3")
	k.wants("4294967293|{4294967293}|{-3}|-3", `SELECT $1::int::oid, ARRAY[$1]::oid[], ARRAY[$1::oid::int], $1::regclass::int`, "-3")
	k.fails(sqlstate.OutOfRange, `SELECT $1::bigint::oid`, "-3")
}

// Stored definitions have quoted literals, so these must resolve as they did.
func TestLiteralsIgnorePreferredTypes(t *testing.T) {
	parameterKit(t).wants("smallint", `SELECT pg_typeof(abs('-1999'))`)
}

// PostgreSQL 15 refuses the statements with these codes, except that it has 42P08 for 42P18.
func TestInconsistentParameters(t *testing.T) {
	k := parameterKit(t)
	for text, code := range map[string]string{
		`INSERT INTO bills (id, label) VALUES ($1, $1)`:                                              "42P08",
		`INSERT INTO bills (id, due, sent) VALUES (1, $1, $1)`:                                       "42P08",
		`INSERT INTO bills (id, sent) SELECT 1, $1 FROM bills WHERE due < $1`:                        "42P08",
		`INSERT INTO bills (id, sent) SELECT 1, v FROM (SELECT $1 AS v FROM bills WHERE due < $1) x`: "42P08",
		`INSERT INTO bills (id, label) SELECT 1, (SELECT $1) FROM bills WHERE id = $1`:               "42883",
		`SELECT id FROM bills WHERE $1 IS NULL OR due < $1 AND sent < $1`:                            "42P18",
		`UPDATE bills SET due = $1, sent = $1`:                                                       "42P08",
		`SELECT $1::text FROM bills WHERE id = $1`:                                                   "42883",
		`SELECT id FROM bills WHERE (due, sent) = ($1, $1)`:                                          "42P08",
		`SELECT round(abs($1) / 100, 2)`:                                                             "42883",
		`SELECT $2::numeric::int FROM bills WHERE $1 IS NULL OR id = $1`:                             "42P18",
		`INSERT INTO bills (amount, id) VALUES ($1, $1)`:                                             "42P08",
	} {
		k.fails(code, "PREPARE s AS "+text)
	}
}
