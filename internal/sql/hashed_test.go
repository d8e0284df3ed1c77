package sql

import (
	"testing"

	"graven/internal/testkit/tally"
)

// TestHashed joins tables without an index, which takes no longer than reading each of them twice, and sees what the
// transaction has changed meanwhile.
func TestHashed(t *testing.T) {
	tally.FromCI(t)
	k := newKit(t)
	k.must(`CREATE TABLE a (id int PRIMARY KEY, x int, p numeric); CREATE TABLE b (id int PRIMARY KEY, y int, q numeric)`)
	k.must(`INSERT INTO a SELECT i, i % 3000, i * 1.0 FROM generate_series(1, 6000) AS g(i); INSERT INTO b SELECT i, i, i FROM generate_series(1, 6000) AS g(i)`)
	k.must(`INSERT INTO a VALUES (0, NULL, NULL); INSERT INTO b VALUES (0, NULL, NULL)`)
	k.db.opts.Rows = 50_000 // of 36,000,000 pairs
	defer func() { k.db.opts.Rows = 0 }()
	k.wants("5998", `SELECT count(*) FROM a JOIN b ON a.x = b.y`)
	k.wants("6000", `SELECT count(*) FROM a JOIN b ON a.p = b.q`)
	k.wants("5999", `SELECT count(*) FROM a JOIN b ON a.x IS NOT DISTINCT FROM b.y`)
	k.wants("3", `SELECT count(*) FROM a WHERE NOT EXISTS (SELECT 1 FROM b WHERE b.y = a.x)`)
	k.must(`BEGIN`)
	k.wants("5998", `SELECT count(*) FROM a JOIN b ON a.x = b.y`)
	k.must(`DELETE FROM b WHERE y = 7; SAVEPOINT s; DELETE FROM b WHERE y = 8`)
	k.wants("5994", `SELECT count(*) FROM a JOIN b ON a.x = b.y`)
	k.must(`ROLLBACK TO s`)
	k.wants("5996", `SELECT count(*) FROM a JOIN b ON a.x = b.y`)
	k.must(`COMMIT`)
	k.wants("all rows of a\nall rows of b, hashed by y", `EXPLAIN SELECT * FROM a JOIN b ON a.x = b.y`)
}

// TestBuild makes indexes of a table that has more rows than a transaction may change, while others write.
func TestBuild(t *testing.T) {
	tally.FromCI(t)
	k := newKit(t)
	k.must(`CREATE TABLE a (id int PRIMARY KEY, n int, u int)`)
	const rows = 110_000
	for i := 0; i < rows; i += 10_000 {
		k.must(`INSERT INTO a SELECT i, i % 1000, i FROM generate_series($1::int, $1 + 9999) AS g(i)`, itoa(i))
	}
	k.fails("54000", `UPDATE a SET n = n + 1`)
	other := k.session("other")
	stop, done := make(chan struct{}), make(chan int)
	go func() {
		n := 0
		for ; n < rows/2-1; n++ {
			select {
			case <-stop:
				done <- n
				return
			default:
			}
			if _, _, err := run(other, `UPDATE a SET n = 5000 WHERE id = $1; DELETE FROM a WHERE id = $1 + 1; INSERT INTO a VALUES (-$1, 5000, -$1)`, itoa(n*2+1)); err != nil {
				t.Error(err)
			}
		}
		done <- n
	}()
	k.must(`CREATE INDEX by_n ON a (n); CREATE UNIQUE INDEX by_u ON a (u)`)
	close(stop)
	n := <-done
	if n == 0 {
		t.Error("nobody wrote meanwhile")
	}
	k.wants(itoa(2*n), `SELECT count(*) FROM a WHERE n = 5000`)
	k.wants("a by index by_n: n =", `EXPLAIN SELECT count(*) FROM a WHERE n = 5000`)
	k.wants(itoa(rows), `SELECT count(*) FROM a`)
	k.wants(itoa(rows), `SELECT count(*) FROM a WHERE u > -1000000`)
	k.must(`INSERT INTO a VALUES (1000000, 7, 7000000), (1000001, 7, 7000001)`)
	k.fails("23505", `INSERT INTO a VALUES (1000002, 7, 7000001)`)
	k.fails("23505", `CREATE UNIQUE INDEX twice ON a (n)`)
	k.wants("0", `SELECT count(*) FROM pg_indexes WHERE indexname = 'twice'`)
}
