package sql

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"graven/internal/sql/fastpath"
	"graven/internal/sql/pgcatalog"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
	"graven/internal/testkit/tally"
)

// awkwardSchema adds to catalog-schema.sql what a search by a name or an identifier could miss.
const awkwardSchema = `CREATE SCHEMA other;
	CREATE TABLE twin (id serial PRIMARY KEY, n int CONSTRAINT same CHECK (n > 0));
	CREATE TABLE other.twin (id serial PRIMARY KEY, n int CONSTRAINT same REFERENCES twin);
	CREATE TABLE "no.schema" (id int PRIMARY KEY); CREATE TABLE other."a.b" (id int UNIQUE);
	CREATE TABLE twin_history (id int); CREATE TABLE columns (id int); CREATE TABLE "größe%" (id int NOT NULL);
	CREATE SEQUENCE other.shared; CREATE DOMAIN numbered AS bigint DEFAULT nextval('other.shared') CONSTRAINT same CHECK (VALUE > 0);
	CREATE TABLE before (id bigint DEFAULT nextval('other.shared') PRIMARY KEY, d numbered);
	ALTER TABLE before RENAME TO after; TRUNCATE after; ALTER TABLE after RENAME CONSTRAINT before_pkey TO after_key;
	CREATE VIEW other.grouped AS SELECT id FROM after GROUP BY id; CREATE VIEW past AS SELECT id FROM after_history;
	CREATE TABLE dropped (id int REFERENCES twin); DROP TABLE dropped;
	CREATE TEMP TABLE twin (id serial PRIMARY KEY); CREATE TEMP VIEW brief AS SELECT id FROM public.twin`

func awkwardCatalog(t *testing.T) *kit {
	t.Helper()
	schema, err := os.ReadFile("testdata/catalog-schema.sql")
	if err != nil {
		t.Fatal(err)
	}
	k := newKit(t)
	k.db.fast = &fastpath.Switches{}
	k.must(string(schema))
	k.must(awkwardSchema)
	return k
}

func dividedTables() []*pgcatalog.Table {
	list := slices.SortedFunc(maps.Values(pgcatalog.Tables()), func(a, b *pgcatalog.Table) int { return strings.Compare(a.Name, b.Name) })
	return slices.DeleteFunc(list, func(t *pgcatalog.Table) bool { return !t.IsDivided() })
}

// TestCatalogPartsHaveAllRows compares each table with the rows of its parts, and looks for every value in every
// column. The parts that a search finds must include those that have the value.
func TestCatalogPartsHaveAllRows(t *testing.T) {
	k := awkwardCatalog(t)
	catalog, err := k.catalogNow()
	if err != nil {
		t.Fatal(err)
	}
	c := k.system(catalog)
	text := func(row []any) string {
		return fmt.Sprint(slices.DeleteFunc(slices.Clone(row), func(v any) bool { _, lazy := v.(pgcatalog.Lazy); return lazy }))
	}
	for _, table := range dividedTables() {
		var fromParts, whole []string
		for _, part := range append(table.DefinitionParts(c), table.HistoryParts(c)...) {
			widened := false // Table.Rows has no such rows.
			rows, err := table.RowsOf(c, part, func(of *tables.Table) (*tables.Table, error) { widened = true; return of, nil })
			if err != nil {
				t.Fatal(err)
			}
			for _, row := range rows {
				if !widened {
					fromParts = append(fromParts, text(row))
				}
				for i, value := range row {
					parts, found := table.PartsWithin(c, []pgcatalog.Limit{{Column: i, Op: "=", Value: value}})
					if found && !slices.Contains(parts, part) {
						t.Errorf("a search of %s for %s = %v misses %s", table.Name, table.Columns[i].Name, value, text(row))
					}
				}
			}
		}
		rows, err := table.Rows(c)
		for _, row := range rows {
			whole = append(whole, text(row))
		}
		slices.Sort(fromParts)
		slices.Sort(whole)
		if err != nil || len(whole) == 0 || !slices.Equal(fromParts, whole) {
			t.Errorf("%s has %d rows, and its parts have %d or other ones; error: %v", table.Name, len(whole), len(fromParts), err)
		}
	}
}

// catalogCondition returns a random condition on a column, with values that the column has or nearly has.
func catalogCondition(r *rand.Rand, column string, isText bool, values []string) string {
	value := func() string { return values[r.IntN(len(values))] }
	quoted := func(text string) string { return "'" + strings.ReplaceAll(text, "'", "''") + "'" }
	one, other := value(), value()
	forms := []string{"@ = " + quoted(one), "@ IN (" + quoted(one) + ", " + quoted(other) + ", '0')", "(@ = " + quoted(one) + " OR @ = " + quoted(other) + ")"}
	if letters := []rune(one); isText {
		prefix := string(letters[:r.IntN(len(letters)+1)])
		forms = append(forms, "@ LIKE "+quoted(one), "@ LIKE "+quoted(prefix+"%"), "@ LIKE "+quoted(strings.ReplaceAll(one, "_", `\_`)),
			"@ ~ "+quoted("^("+one+")$"), "@ ~ "+quoted("^("+one+"|"+other+")$"), "@ !~ "+quoted("^("+one+")$"),
			"@ BETWEEN "+quoted(prefix)+" AND "+quoted(one), "@ > "+quoted(prefix)+" AND @ < "+quoted(other))
	}
	return strings.ReplaceAll(forms[r.IntN(len(forms))], "@", column)
}

// TestCatalogSearchesChangeNoAnswer runs generated searches and joins with and without the optimisations.
func TestCatalogSearchesChangeNoAnswer(t *testing.T) {
	k, r := awkwardCatalog(t), rand.New(rand.NewPCG(uint64(tally.FirstSeed(1)), 0))
	type column struct {
		table, name string
		isText      bool
		values      []string
	}
	var columns []column
	for _, table := range dividedTables() {
		for i, f := range table.Columns {
			_, cost := table.Estimate([]pgcatalog.Limit{{Column: i, Op: "="}})
			if isKey := cost < 10; !isKey && f.Name != "table_schema" {
				continue
			}
			from := table.Schema + "." + table.Name
			columns = append(columns, column{from, f.Name, f.Type.Kind == types.Name, k.must("SELECT DISTINCT " + f.Name + " FROM " + from + " ORDER BY 1")})
		}
	}
	answer := func(query string, plain bool) []string {
		for _, path := range []fastpath.Path{fastpath.CatalogSearch, fastpath.CatalogParts, fastpath.PrefixBounds} {
			k.db.fast.Off[path] = plain
		}
		return slices.Sorted(slices.Values(k.must(query)))
	}
	queries, withRows := tally.RareCases(100, 300, 5000, 20_000), 0
	for range queries {
		a, b := columns[r.IntN(len(columns))], columns[r.IntN(len(columns))]
		from := a.table + " a"
		if a.isText == b.isText && a.name != "table_schema" {
			from += []string{" JOIN ", " LEFT JOIN ", " FULL JOIN "}[r.IntN(3)] + b.table + " b ON a." + a.name + " = b." + b.name
		}
		query := "SELECT * FROM " + from + " WHERE " + catalogCondition(r, "a."+a.name, a.isText, a.values)
		got, want := answer(query, false), answer(query, true)
		if !slices.Equal(got, want) {
			t.Fatalf("%s\ngives %d rows, but %d or other ones without optimisations", query, len(got), len(want))
		}
		withRows += min(len(got), 1)
	}
	if taken := k.db.fast.Taken(fastpath.CatalogParts); withRows < queries/2 || taken < int64(queries/2) {
		t.Errorf("of %d queries, %d have rows, and parts were searched %d times", queries, withRows, taken)
	}
}
