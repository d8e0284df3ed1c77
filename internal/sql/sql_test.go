package sql

import (
	"testing"

	"graven/internal/sql/sqlstate"
	"graven/internal/testkit/tally"
)

// TestFirst is what somebody tries first.
func TestFirst(t *testing.T) {
	k := newKit(t)
	k.must(`CREATE TABLE orders (id bigint PRIMARY KEY, name text NOT NULL, price numeric(10,2) DEFAULT 1.5, paid boolean)`)
	k.wants("1|pears|1.50|\\N", `INSERT INTO orders (id, name) VALUES (1, 'pears') RETURNING *`)
	k.must(`INSERT INTO orders VALUES (2, 'apples', 12.345, true), (3, 'plums', NULL, false)`)
	k.wants("2|apples|12.35|t", `SELECT * FROM orders WHERE id = 2`)
	k.wants("3\n2\n1", `SELECT id FROM orders ORDER BY id DESC`)
	k.wants("3|13.85|6.9250000000000000", `SELECT count(*), sum(price), avg(price) FROM orders`)
	k.must(`UPDATE orders SET price = price * 2, paid = true WHERE name LIKE 'p%'`)
	k.wants("pears|3.00\nplums|\\N", `SELECT name, price FROM orders WHERE name <> 'apples' ORDER BY 1`)
	k.must(`DELETE FROM orders WHERE id = $1`, "3")
	k.wants("2", `SELECT count(*) FROM orders`)
	k.fails(sqlstate.UniqueViolation, `INSERT INTO orders VALUES (1, 'again')`)
	k.fails(sqlstate.NotNullViolation, `INSERT INTO orders (id) VALUES (9)`)
	k.fails(sqlstate.UndefinedTable, `SELECT * FROM nothing`)
}

// TestOrderOfInsertion: rows without a primary key stand in the order in which they were inserted.
func TestOrderOfInsertion(t *testing.T) {
	tally.FromCI(t)
	k := newKit(t)
	k.must("CREATE TABLE a (n int)")
	for i := range 5 {
		k.must("INSERT INTO a SELECT i FROM generate_series($1::int, $1 + 4999) AS g(i)", itoa(i*5000))
	}
	for i, row := range k.must("SELECT n FROM a") {
		if row != itoa(i) {
			t.Fatalf("row %d has %s", i, row)
		}
	}
}
