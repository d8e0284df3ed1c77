package immudbingest

import (
	"fmt"
	"math"
	"strings"
	"testing"
)

func TestTables(t *testing.T) {
	d := newDatabase(t, nil)
	d.exec(
		`CREATE TABLE kinds (id INTEGER AUTO_INCREMENT, b BOOLEAN, s VARCHAR, u UUID, bin BLOB, f FLOAT, at TIMESTAMP, doc JSON, PRIMARY KEY id)`,
		`INSERT INTO kinds (b, s, u, bin, f, at, doc) VALUES (true, 'it''s \ ü $1', '0f8fad5b-d9cb-469f-a165-70867728950e'::UUID, x'00ff', -1.25,
			CAST('1969-12-31 23:59:59.25' AS TIMESTAMP), '{"a": [1, "x"]}'), (NULL, NULL, NULL, NULL, NULL, NULL, NULL), (false, '', NULL, x'', 0.1, NULL, NULL)`,
		`CREATE TABLE pairs (s VARCHAR[10], n INTEGER, f FLOAT, at TIMESTAMP, b BOOLEAN, u UUID, bin BLOB[4], v VARCHAR, PRIMARY KEY (n, s, f, at, b, u, bin))`,
		`CREATE TABLE orders (id INTEGER, name VARCHAR[20] NOT NULL, note VARCHAR DEFAULT 'none', PRIMARY KEY id); CREATE UNIQUE INDEX ON orders (name)`,
	)
	const rest = `-2.5, CAST('2021-03-04 05:06:07' AS TIMESTAMP), true, '0f8fad5b-d9cb-469f-a165-70867728950e'::UUID, x'0001'`
	d.exec(
		`INSERT INTO pairs (s, n, f, at, b, u, bin, v) VALUES ('x', -1, `+rest+`, 'one'), ('y', -1, `+rest+`, 'two')`,
		`UPDATE pairs SET v = 'three' WHERE s = 'y'`,
		`DELETE FROM pairs WHERE s = 'x'`,
	)
	var rows []string
	for i := range 3 * resultLimit {
		rows = append(rows, fmt.Sprintf("(%d, 'order %d')", i, i))
	}
	d.exec(`INSERT INTO orders (id, name) VALUES `+strings.Join(rows, ", "), `UPDATE orders SET note = 'paid' WHERE id = 3`)
	d.set("between", "tables")

	vaults := []*vault{newVault(t), newVault(t).served()}
	for _, v := range vaults {
		r := v.ingest(0, d.url())
		equal(t, "tables", r.Tables, []string{"public.kinds", "public.orders", "public.pairs"})
		equal(t, "findings", r.Findings, []finding{{"not_recreated", "an index of table orders", "", 4}})
		equal(t, "kinds", v.rows("SELECT "+line("id", "b", "s", "u", "bin", "f", "at", "doc::jsonb")+" FROM kinds ORDER BY id"), []string{
			`1|true|it's \ ü $1|0f8fad5b-d9cb-469f-a165-70867728950e|\x00ff|-1.25|1969-12-31 23:59:59.25|{"a": [1, "x"]}`,
			`2|NULL|NULL|NULL|NULL|NULL|NULL|NULL`,
			`3|false||NULL|\x|0.1|NULL|NULL`,
		})
		equal(t, "pairs", v.rows("SELECT "+line("s", "n", "f", "at", "bin", "v")+" FROM pairs"), []string{`y|-1|-2.5|2021-03-04 05:06:07|\x0001|three`})
		equal(t, "the history of a row", v.rows("SELECT "+line("operation", "note")+" FROM orders_history WHERE id = 3 ORDER BY seq"),
			[]string{"insert|none", "update|paid"})
		v.sameRows(d, "orders", "id", "name", "note")
	}

	// The second run continues with the definitions that the first has stored.
	d.exec(
		`ALTER TABLE orders ADD COLUMN total INTEGER`,
		`ALTER TABLE orders RENAME COLUMN note TO remark; UPDATE orders SET total = 9 WHERE id < 2; ALTER TABLE orders RENAME TO sales`,
		`DELETE FROM sales WHERE id > 50; UPDATE sales SET name = 'indexed' WHERE id = 5`,
		`ALTER TABLE kinds DROP COLUMN doc`,
		`ALTER TABLE sales RENAME TO swap; ALTER TABLE kinds RENAME TO sales; ALTER TABLE swap RENAME TO kinds`,
		`DROP TABLE pairs`,
		`CREATE TABLE pairs (k VARCHAR[5], PRIMARY KEY k); INSERT INTO pairs (k) VALUES ('old')`,
		`TRUNCATE TABLE pairs`,
		`INSERT INTO pairs (k) VALUES ('new')`,
	)
	for _, v := range vaults {
		r := v.ingest(0, d.url())
		equal(t, "new transactions", r.Transactions, 9)
		equal(t, "entries of the index", r.Entries["index_entry"], 1)
		v.sameRows(d, "kinds", "id", "name", "remark", "total")
		v.sameRows(d, "sales", "id", "s")
		v.sameRows(d, "pairs", "k")
		state, commits := v.recompute()
		equal(t, "the state from the evidence", state, d.state())
		equal(t, "commits", uint64(commits), d.lastTx())
		equal(t, "transactions of a third run", v.ingest(0, d.url()).Transactions, 0)
	}
}

func TestRowsThatNoTableCanHold(t *testing.T) {
	d := newDatabase(t, nil)
	d.exec(`CREATE TABLE t (id INTEGER, s VARCHAR, f FLOAT, PRIMARY KEY id)`, `INSERT INTO t (id, s) VALUES (1, 'stale')`)
	for i, row := range []map[string]any{{"s": "a\x00b", "f": 1.0}, {"s": "", "f": math.NaN()}, {"s": "fine", "f": math.Inf(1)}} {
		row["id"] = i + 1
		must(d.SQLExec(d.ctx, `UPSERT INTO t (id, s, f) VALUES (@id, @s, @f)`, row))
	}
	v := newVault(t)
	equal(t, "findings", v.ingest(exitOther, d.url()).Findings, []finding{
		{"unsupported", "a row of table t with the key 1", "in column s, a text is not UTF-8, or contains a zero byte", 3},
	})
	equal(t, "rows", v.rows("SELECT "+line("id", "s", "f")+" FROM t"), []string{"2||NaN", "3|fine|Infinity"})
	out, said := v.expect(exitOther, "ingest", d.url())
	contains(t, out+said, "NOT IMPORTED", "lacks 1 of the source's entries")
}
