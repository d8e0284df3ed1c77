package sql

import (
	"fmt"
	"strings"
	"testing"

	"graven/internal/sql/types"
)

// BenchmarkSQL runs what applications do most, on a table of 100,000 rows, without the protocol and on a disk in memory.
func BenchmarkSQL(b *testing.B) {
	k := newKit(b)
	k.must(`CREATE TABLE a (id int PRIMARY KEY, n int, name text); CREATE INDEX ON a (n)`)
	const rows = 100_000
	for i := 0; i < rows; i += 5000 {
		k.must(fmt.Sprintf("INSERT INTO a SELECT i, i %% 1000, 'name ' || i FROM generate_series(%d, %d) AS g(i)", i, i+4999))
	}
	for _, x := range []struct{ name, text string }{
		{"get", "SELECT name FROM a WHERE id = $1"},
		{"range", "SELECT id, name FROM a WHERE id BETWEEN $1 AND $1 + 99"},
		{"index", "SELECT id, name FROM a WHERE n = $1 % 1000"},
		{"count", "SELECT count(*) FROM a"},
		{"sum", "SELECT sum(n), avg(n) FROM a"},
		{"like", "SELECT count(*) FROM a WHERE name LIKE '%me 77%'"},
		{"ilike", "SELECT count(*) FROM a WHERE name ILIKE '%ME 77%'"},
		{"lower", "SELECT count(*) FROM a WHERE lower(name) = 'name 77'"},
		{"regexp", "SELECT count(*) FROM a WHERE id < 10000 AND name ~* 'ME\\s77'"},
		{"update", "UPDATE a SET n = n + 1 WHERE id = $1"},
		{"update many", "UPDATE a SET n = n + 1 WHERE id BETWEEN $1 AND $1 + 999"},
		{"insert many", "INSERT INTO a SELECT i, 1, 'new' FROM generate_series($1::int * -1000, $1::int * -1000 + 999) AS g(i)"},
		{"insert", "INSERT INTO a VALUES ($1 + 1000000, 1, 'new')"},
	} {
		b.Run(x.name, func(b *testing.B) {
			list, err := Parse(x.text)
			if err != nil {
				b.Fatal(err)
			}
			p, err := k.Prepare(list[0], nil)
			if err != nil {
				b.Fatal(err)
			}
			defer p.Close()
			var args []any
			if len(p.Params()) > 0 {
				args = []any{int64(0)}
			}
			n := int64(0)
			for b.Loop() {
				if n++; len(args) > 0 {
					args[0] = n * 7919 % rows
					if strings.HasPrefix(x.name, "insert") {
						args[0] = n
					}
				}
				if _, err := p.Run(b.Context(), args, func([]any) error { return nil }); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
	b.Run("transaction", func(b *testing.B) {
		var list []*Prepared
		for text := range strings.SplitSeq("BEGIN; UPDATE a SET n = n - 1 WHERE id = $1; UPDATE a SET n = n + 1 WHERE id = $1 + 1; INSERT INTO a VALUES ($1 + 9000000, 1, 'new'); COMMIT", ";") {
			list = append(list, k.prepared(text))
		}
		for n := int64(0); b.Loop(); n++ {
			for _, p := range list {
				if _, err := p.Run(b.Context(), []any{n}[:len(p.Params())], func([]any) error { return nil }); err != nil {
					b.Fatal(err)
				}
			}
		}
	})
	_ = types.Of
}
