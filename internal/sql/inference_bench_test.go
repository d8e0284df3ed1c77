package sql

import "testing"

// BenchmarkInference parses and prepares statements with and without the pass that finds the types of parameters.
// The first two do not need the pass, so "as-is" leaves it out for them.
func BenchmarkInference(b *testing.B) {
	k := newKit(b)
	k.must(`CREATE TABLE bills (id int PRIMARY KEY, customer int, amount numeric(10,2), due date, note text);
		CREATE TABLE customers (id int PRIMARY KEY, name text)`)
	for _, statement := range []struct{ name, text string }{
		{"lookup", "SELECT * FROM bills WHERE id = $1"},
		{"insert", "INSERT INTO bills VALUES ($1, $2, $3, $4, $5) RETURNING id"},
		{"update", "UPDATE bills SET amount = $1, note = $2 WHERE id = $3 AND amount <> $1"},
		{"insert-select", "INSERT INTO bills (id, note) SELECT id + 1, $1 FROM bills WHERE customer = $2"},
		{"join", "SELECT c.name, sum(b.amount) FROM bills b JOIN customers c ON c.id = b.customer WHERE b.due > $1 AND (c.name = $2 OR b.note = $2) GROUP BY 1 ORDER BY 2 LIMIT $3"},
	} {
		for _, pass := range []string{"as-is", "without"} {
			b.Run(statement.name+"/"+pass, func(b *testing.B) {
				b.ReportAllocs()
				for b.Loop() {
					list, err := Parse(statement.text)
					if err != nil {
						b.Fatal(err)
					}
					list[0].NeedsInference = list[0].NeedsInference && pass == "as-is"
					p, err := k.Prepare(list[0], nil)
					if err != nil {
						b.Fatal(err)
					}
					if err := p.Close(); err != nil {
						b.Fatal(err)
					}
				}
			})
		}
	}
}
