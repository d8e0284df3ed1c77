package wire

import (
	"context"
	"testing"
)

// BenchmarkWire asks for 100 rows, as pgx does, of a vault whose reads nobody records.
func BenchmarkWire(b *testing.B) {
	for name, text := range map[string]string{
		"index": "SELECT id, x, name FROM parts WHERE x >= $1 AND x < $2 ORDER BY x",
		"key":   "SELECT id, x, name FROM parts WHERE id >= $1 AND id < $2 ORDER BY id",
		"none":  "SELECT i, i, 'part number' FROM generate_series($1::int, $2::int - 1) AS g(i)", // the limit: rows from nowhere
	} {
		b.Run(name, func(b *testing.B) { benchmarkWire(b, text) })
	}
}

func benchmarkWire(b *testing.B, text string) {
	const rows = 100_000
	address := listenTelling(b, func(context.Context, func() Shown) error { return nil })
	c := connect(b, address, "admin", secret)
	for _, text := range []string{
		"CREATE TABLE parts (id INTEGER, x INTEGER, name VARCHAR(30), PRIMARY KEY (id))", "CREATE INDEX ON parts (x)",
	} {
		if _, err := c.Exec(b.Context(), text); err != nil {
			b.Fatal(err)
		}
	}
	for from := 0; from < rows; from += 20_000 {
		if _, err := c.Exec(b.Context(), "INSERT INTO parts SELECT i, i * 7919::bigint % 100000, 'part number ' || i FROM generate_series($1::int, $1 + 19999) AS g(i)", from); err != nil {
			b.Fatal(err)
		}
	}
	n := 0
	for b.Loop() {
		n = (n + 7919) % (rows - 100)
		rows, err := c.Query(b.Context(), text, n, n+100)
		if err != nil {
			b.Fatal(err)
		}
		got := 0
		for rows.Next() {
			got++
		}
		if err := rows.Err(); err != nil || got != 100 {
			b.Fatal(got, err)
		}
	}
}
