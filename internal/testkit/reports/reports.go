// Package reports has a small trading database and queries over it, for the tests and benchmarks of SQL plans. The same
// texts run in Graven and in PostgreSQL. The queries named after TPC-H have the joins of its queries, over simpler tables.
package reports

import (
	_ "embed"
	"fmt"
	"strings"
)

//go:embed reports.sql
var text string

// Report is a query.
type Report struct {
	Name, Text string
	// Lookup is true if an index serves the query, so that its cost does not depend on the size of the tables.
	Lookup bool
}

// Database is the data of one size.
type Database struct {
	// Rows is the size of the largest table, lineitem. Orders and payments have a quarter of it, and the others less.
	Rows int
	// Postgres selects the texts for PostgreSQL, where ordinary tables stand for the history and the past. Where
	// PostgreSQL would take quadratic time, it gets an index or another form of the query.
	Postgres bool

	past, recent string // positions in Graven
}

// Exec runs a statement, and returns the first value of its result.
type Exec func(text string) (string, error)

const schema = `CREATE TABLE region (id int PRIMARY KEY, name text);
CREATE TABLE nation (id int PRIMARY KEY, region_id int, name text);
CREATE TABLE supplier (id int PRIMARY KEY, nation_id int, name text);
CREATE TABLE customer (id int PRIMARY KEY, nation_id int, email text UNIQUE, segment text, balance numeric(12,2));
CREATE TABLE part (id int PRIMARY KEY, name text, brand text, size int);
CREATE TABLE partsupp (part_id int, supplier_id int, cost numeric(12,2), PRIMARY KEY (part_id, supplier_id));
CREATE TABLE orders (id int PRIMARY KEY, customer_id int, ref text, email text, status text, total numeric(12,2), at timestamp, doc jsonb);
CREATE INDEX ON orders (at);
CREATE INDEX ON orders (status, at);
CREATE TABLE payments (id int PRIMARY KEY, order_id int, ref text, code text, note text, amount numeric(12,2), at timestamp, doc jsonb);
CREATE TABLE lineitem (order_id int, line int, part_id int, supplier_id int, quantity int, price numeric(12,2), discount numeric(4,2),
  flag text, shipped date, due date, PRIMARY KEY (order_id, line));
CREATE VIEW paid AS SELECT id, lower(ref) AS key FROM payments WHERE amount > 10`

// Load creates and fills the tables. It then changes every tenth order, and after that three more.
func (d *Database) Load(exec Exec) (err error) {
	do := func(format string, args ...any) (value string) {
		if err == nil {
			value, err = exec(fmt.Sprintf(format, args...))
		}
		return value
	}
	fill := func(table string, rows int, values string, args ...any) {
		const batch = 10_000
		for from := 1; from <= rows; from += batch {
			do("INSERT INTO %s SELECT %s FROM generate_series(%d::bigint, %d) i", table, fmt.Sprintf(values, args...), from, min(from+batch-1, rows))
		}
	}
	// change runs an UPDATE of some orders. In PostgreSQL it also copies them to the history, as version 2 at a position.
	change := func(where string, seq int) {
		do("UPDATE orders SET total = total + 1 WHERE %s", where)
		if d.Postgres {
			do("INSERT INTO orders_history SELECT *, 2, %d, timestamptz '2026-01-01' + interval '%d s' FROM orders WHERE %s", seq, seq, where)
		}
	}
	orders, customers, parts, suppliers := d.Rows/4, d.Rows/20, d.Rows/20, d.Rows/40
	for statement := range strings.SplitSeq(schema, ";\n") {
		do("%s", statement)
	}
	fill("region", 5, "i, 'region ' || i")
	fill("nation", 25, "i, i %% 5 + 1, 'nation ' || i")
	fill("supplier", suppliers, "i, i %% 25 + 1, 'supplier ' || i")
	fill("customer", customers, "i, i * 7 %% 25 + 1, 'User' || i || '@example.org', 'segment ' || i %% 5, i * 37 %% 1000 - 100.25")
	fill("part", parts, "i, 'part ' || i, 'brand ' || i %% 25, i * 13 %% 50")
	fill("partsupp", 4*parts, "(i - 1) / 4 + 1, (i - 1) %% %d + 1, i * 53 %% 1000 / 4.0", suppliers)
	fill("orders", orders, `i, i * 7919 %% %[1]d + 1, 'Ref' || i, 'user' || i * 7919 %% %[1]d + 1 || '@example.org', (ARRAY['open', 'paid', 'sent'])[i::int %% 3 + 1],
		i * 7919 %% 100000 / 100.0, timestamp '2026-01-01' + i * interval '40 s', jsonb_build_object('ref', 'r' || i)`, customers*2/3)
	fill("payments", orders, `i, i + %[1]d, 'REF' || i + %[1]d, CASE WHEN i %% 2 = 0 THEN i::text ELSE 'none' END, CASE WHEN i %% 5 = 0 THEN 'Ref' || i END,
		i * 6007 %% 100000 / 100.0, timestamp '2026-01-01' + i * interval '50 s', jsonb_build_object('ref', 'r' || i + %[1]d)`, orders/4)
	fill("lineitem", 4*orders, `(i - 1) / 4 + 1, (i - 1) %% 4 + 1, i * 31 %% %[1]d / 4 + 1, i * 31 %% %[1]d %% %[2]d + 1, i * 17 %% 50 + 1, i * 4099 %% 100000 / 100.0,
		i %% 11 / 100.0, (ARRAY['A', 'N', 'R'])[i::int %% 3 + 1], date '2026-01-01' + (i * 11 %% 365)::int, date '2026-01-01' + (i * 29 %% 365)::int`, 4*parts, suppliers)
	if d.Postgres {
		do("CREATE TABLE orders_past AS SELECT * FROM orders")
		do("CREATE TABLE orders_history AS SELECT *, 1 AS version, 1 AS seq, timestamptz '2026-01-01' AS time FROM orders")
		do("CREATE INDEX ON orders_history (seq); CREATE INDEX ON orders_history (time); CREATE INDEX ON orders_history (id)")
		do("CREATE INDEX ON lineitem (part_id); SET work_mem = '64MB'") // without them, correlated subqueries and NOT IN are quadratic
	} else {
		d.past = do("SELECT max(seq) FROM graven.log")
	}
	change("id % 10 = 0", 2)
	if d.recent = "2"; !d.Postgres {
		d.recent = do("SELECT max(seq) FROM graven.log")
	}
	change("id IN (1, 2, 3)", 3)
	do("ANALYZE")
	return err
}

// Reports returns the queries for a database that is loaded.
func (d *Database) Reports() (list []Report) {
	past := "orders AS OF SYSTEM TIME " + d.past
	if d.Postgres {
		past = "orders_past"
	}
	names := strings.NewReplacer("{past}", past, "{recent}", d.recent, "{orders}", fmt.Sprint(d.Rows/4))
	for one := range strings.SplitSeq(strings.TrimSuffix(text, ";\n"), ";\n") {
		name, query, _ := strings.Cut(strings.TrimPrefix(one, "-- "), "\n")
		if ours, theirs, has := strings.Cut(query, "\n-- in PostgreSQL\n"); has && d.Postgres {
			query = theirs
		} else {
			query = ours
		}
		list = append(list, Report{name, names.Replace(query), strings.HasPrefix(name, "lookup: ")})
	}
	return list
}
