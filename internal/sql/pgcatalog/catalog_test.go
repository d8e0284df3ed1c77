package pgcatalog

import (
	"slices"
	"strings"
	"testing"

	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// inPublic is a session whose search path is public, and which shows expressions as they are stored.
type inPublic struct{}

func (inPublic) Owner() Lazy                 { return func() (any, error) { return "ada", nil } }
func (inPublic) ACL(Object) Lazy             { return func() (any, error) { return []any{"ada=r/ada"}, nil } }
func (inPublic) RowCount(*tables.Table) Lazy { return func() (any, error) { return int64(1), nil } }

func (inPublic) DumpComment(t *tables.Table) string             { return t.Comment }
func (inPublic) ListsHistories() bool                           { return true }
func (inPublic) ListsHistory(*tables.Table) bool                { return true }
func (inPublic) HistoryColumns(t *tables.Table) []tables.Column { return t.Columns }

func (inPublic) Dumping() bool                    { return false }
func (inPublic) Database() string                 { return "main" }
func (inPublic) RelationVisible(name string) bool { return !strings.Contains(name, ".") }

func (inPublic) TypeVisible(name string) bool                      { return !strings.Contains(name, ".") }
func (inPublic) SchemaVisible(name string) bool                    { return name == tables.Public }
func (inPublic) ViewColumns(*tables.ViewDef) []tables.Column       { return nil }
func (inPublic) ViewQuery(v *tables.ViewDef) string                { return v.Query }
func (inPublic) Uses(string, bool) (relations, types []string)     { return nil, nil }
func (inPublic) Spell(list string, _ *tables.Table, _ bool) string { return list }
func (inPublic) TypeOf(string, *tables.Table) types.Type           { return types.Of(types.Text) }
func (inPublic) Rows(string) ([][]any, error)                      { return nil, nil }

// books has a table that was created with the number 2, and got the number 3 from a TRUNCATE.
func books() *Catalog {
	c := tables.NewCatalog()
	c.Add(&tables.Schema{Number: 1, Name: "books"})
	c.Add(&tables.Table{
		Number: 3, Earlier: []int64{2}, Name: "books.entries", Primary: []int{1}, PrimaryName: "entries_pkey", AppendOnly: true,
		Columns: []tables.Column{{Number: 1, Name: "id", Typ: types.Of(types.Int4)}, {Number: 2, Name: "Memo", Typ: types.Of(types.Text), Default: "'none'", Comment: "Free text"}},
		Indexes: []tables.Index{{Number: 3, Name: "by_memo", Keys: []tables.Key{{Expr: `lower("Memo")`, Class: "text_pattern_ops", Order: "desc"}}, Include: []int{1}, Where: "id > 0"}},
		Checks:  []tables.Check{{Name: "positive", Expr: "id > 0", NotValid: true}},
	})
	return &Catalog{Session: inPublic{}, Catalog: c}
}

func TestDefinitions(t *testing.T) {
	c, table := books(), tables.OID(2)
	index, _ := RelationOID(c.Catalog, "books.by_memo")
	name, _, _ := c.RelationName(table)
	indexDef, _ := c.IndexDef(index, 0, false)
	for got, want := range map[string]string{
		name:                            "books.entries",
		indexDef:                        `CREATE INDEX by_memo ON books.entries USING btree (lower("Memo") text_pattern_ops DESC) INCLUDE (id) WHERE id > 0`,
		c.ConstraintDef(table+2, false): "PRIMARY KEY (id)",
		c.ConstraintDef(table+3, false): "CHECK (id > 0) NOT VALID",
		c.ColumnComment(table, 2):       "Free text",
	} {
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// A dump that lost the option would restore a table that can be changed.
func TestAppendOnlyIsAnOption(t *testing.T) {
	class := Tables()["pg_class"]
	rows, _ := class.Rows(books())
	for i, f := range class.Columns {
		if options, _ := rows[0][i].([]any); f.Name == "reloptions" && !slices.Equal(options, []any{"append_only=on"}) {
			t.Errorf("reloptions is %v", options)
		}
	}
}

// TestRowsFitColumns finds a value that is in the wrong place of its row.
func TestRowsFitColumns(t *testing.T) {
	for name, table := range Tables() {
		rows, _ := table.Rows(books())
		for _, row := range rows {
			for i, f := range table.Columns {
				if compute, lazy := row[i].(Lazy); lazy {
					row[i], _ = compute()
				}
				fits := row[i] == nil
				switch row[i].(type) {
				case bool:
					fits = f.Type == types.Of(types.Bool)
				case int64:
					fits = f.Type.IsInteger()
				case float64:
					fits = f.Type == types.Of(types.Float4)
				case string:
					fits = f.Type.IsText()
				case []any:
					fits = f.Type.Array
				}
				if !fits {
					t.Fatalf("%s.%s has type %s and the value %#v", name, f.Name, f.Type, row[i])
				}
			}
		}
	}
}
