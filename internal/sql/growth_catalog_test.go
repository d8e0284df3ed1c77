package sql

import (
	"os"
	"slices"
	"strings"
	"testing"

	"graven/internal/testkit/tally"
)

// describedSchema returns a database with the table orders among others, and the queries by which clients describe it.
func describedSchema(t testing.TB, others int) (k *kit, queries []string) {
	t.Helper()
	k = newKit(t)
	k.must(`CREATE TABLE t0 (id int PRIMARY KEY);
		CREATE TABLE orders (id serial PRIMARY KEY, name text UNIQUE DEFAULT 'x', n int REFERENCES t0 CHECK (n > 0));
		CREATE INDEX ON orders (lower(name)); COMMENT ON COLUMN orders.name IS 'Shown';
		CREATE TABLE lines (id int GENERATED ALWAYS AS IDENTITY, of_order int REFERENCES orders)`)
	const other = `CREATE TABLE orders# (id serial PRIMARY KEY, name text UNIQUE DEFAULT 'x', n int REFERENCES t0 CHECK (n > 0));
		COMMENT ON TABLE orders# IS 'x'; CREATE VIEW v# AS SELECT id FROM orders#`
	k.must("BEGIN;" + strings.Join(numberedStatements(others, other), ";") + "; COMMIT")
	text, err := os.ReadFile("testdata/catalog-one-table.sql")
	if err != nil {
		t.Fatal(err)
	}
	oid := k.must("SELECT 'orders'::regclass::oid")[0]
	queries = strings.Split(strings.ReplaceAll(string(text), "{oid}", oid), "\n")
	return k, slices.DeleteFunc(queries, func(line string) bool { return line == "" || strings.HasPrefix(line, "--") })
}

// TestDescribingOneTable requires the same answers and the same work in a small and in a large schema. In a migration,
// each query follows a change of the catalogue.
func TestDescribingOneTable(t *testing.T) {
	small, queries := describedSchema(t, 20)
	large, _ := describedSchema(t, tally.RareCases(200, 200, 2000, 2000))
	for _, inMigration := range []bool{false, true} {
		for _, query := range queries {
			describe := func(k *kit) ([]string, counted) {
				rows := k.must(query) // The first run also fills caches.
				if inMigration {
					k.must("BEGIN; ALTER TABLE orders ADD extra int DEFAULT 1")
					defer k.must("ROLLBACK")
				}
				return rows, k.count([]string{query})
			}
			want, few := describe(small)
			got, many := describe(large)
			if !slices.Equal(got, want) {
				t.Errorf("%s\ngives %q in the large schema, and %q in the small one", query, got, want)
			}
			if many.steps > few.steps || many.allocations > 1.1*few.allocations+50 {
				t.Errorf("%s\ntakes %.0f steps and %.0f allocations in the large schema, but %.0f and %.0f in the small one (in a migration: %t)",
					query, many.steps, many.allocations, few.steps, few.allocations, inMigration)
			}
		}
	}
}
