package sql

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"graven/sql/proven"
	"graven/sql/sqlstate"
	"graven/sql/syntax"
	"graven/sql/types"
)

// The catalogue is in the ledger, beside the rows: a document for each table and view, in the transaction that
// made or changed it. So an older position has the tables of its time. docs/format.md draws the keys.

const (
	catalogKey     = "/catalog" // the document that is written whenever any other of them is
	tablePrefix    = "/table "
	viewPrefix     = "/view "
	sequencePrefix = "/sequence "
	counterPrefix  = "/counter " // of a sequence
)

// table is what the ledger says of a table.
type table struct {
	Number      int64        `json:"table"`
	Name        string       `json:"name"`
	Columns     []column     `json:"columns"`
	Primary     []int        `json:"primary,omitempty"` // numbers of columns; none: rows have ids of their own
	PrimaryName string       `json:"primaryName,omitempty"`
	Indexes     []index      `json:"indexes,omitempty"`
	Checks      []check      `json:"checks,omitempty"`
	Foreign     []foreignKey `json:"foreign,omitempty"`
	Last        int          `json:"last"`    // the greatest number that a column or an index has had
	Members     []string     `json:"members"` // all names that members of rows have had

	newer bool // a later program gave it rules that this one does not know
}

// column is a column of a table.
type column struct {
	Number   int     `json:"column"`
	Name     string  `json:"name"`
	Member   string  `json:"member"` // its name in the documents of rows, for ever
	Type     string  `json:"type"`
	NotNull  bool    `json:"notNull,omitempty"`
	Default  string  `json:"default,omitempty"`  // an expression
	Identity string  `json:"identity,omitempty"` // always, by default
	Computed string  `json:"computed,omitempty"` // an expression of the row's other columns, whose value it has
	Missing  *string `json:"missing,omitempty"`  // its value in rows from before it was there

	typ types.Type // of Type
}

// index finds rows by some columns.
type index struct {
	Number  int    `json:"index"`
	Name    string `json:"name"`
	Columns []int  `json:"columns"`
	Unique  bool   `json:"unique,omitempty"`
	Rule    bool   `json:"rule,omitempty"` // it is there for a UNIQUE
	// Building: it has not all rows yet, and nobody reads it.
	Building bool `json:"building,omitempty"`
	// Shown: it has the name of one that was made for a foreign key, and is somebody's own. See madeFor.
	Shown bool `json:"shown,omitempty"`
}

// check is a condition that all rows fulfil.
type check struct {
	Name     string `json:"name"`
	Expr     string `json:"check"`
	NotValid bool   `json:"notValid,omitempty"` // rows from before it was there may break it
}

// foreignKey says that the values of some columns are those of a row of another table.
type foreignKey struct {
	Name     string `json:"name"`
	Columns  []int  `json:"columns"`
	Table    string `json:"references"`
	Refs     []int  `json:"refs"`
	OnDelete string `json:"onDelete,omitempty"`
	OnUpdate string `json:"onUpdate,omitempty"`
	Match    string `json:"match,omitempty"`    // full: all of the columns are NULL, or none is
	NotValid bool   `json:"notValid,omitempty"` // as that of a check
	// Deferrable: it may be looked at when a transaction ends, and says whether it is (deferred) or not (immediate)
	// unless SET CONSTRAINTS has said another thing.
	Deferrable string `json:"deferrable,omitempty"`
}

// view is a query with a name.
type view struct {
	Name    string   `json:"name"`
	Number  int64    `json:"view"`
	Columns []string `json:"columns,omitempty"`
	Query   string   `json:"query"`
}

// counters is the document at catalogKey.
type counters struct {
	V    int   `json:"v"`    // of this format: see format
	Last int64 `json:"last"` // the greatest number that a table, a view or a sequence has had
}

// format is the version of all that stands in the space of SQL.
const format = 1

// catalog is all that the ledger says of tables at one position. It is never changed.
type catalog struct {
	counters
	tables    map[string]*table
	views     map[string]*view
	sequences map[string]*sequence
}

func (t *table) byNumber(n int) *column {
	for i := range t.Columns {
		if t.Columns[i].Number == n {
			return &t.Columns[i]
		}
	}
	return nil
}

func (t *table) column(name string) *column {
	for i := range t.Columns {
		if t.Columns[i].Name == name {
			return &t.Columns[i]
		}
	}
	return nil
}

// place is where a column stands among those of the table.
func (t *table) place(n int) int {
	return slices.IndexFunc(t.Columns, func(c column) bool { return c.Number == n })
}

// columnNames are the names of columns by their numbers.
func (t *table) columnNames(numbers []int) (names []string) {
	for _, n := range numbers {
		names = append(names, t.byNumber(n).Name)
	}
	return names
}

// numbersOf finds columns by their names.
func (t *table) numbersOf(names []string) (numbers []int, err error) {
	for _, name := range names {
		c := t.column(name)
		if c == nil {
			return nil, sqlstate.New(sqlstate.UndefinedColumn, "column %q of relation %q does not exist", name, t.Name)
		}
		if slices.Contains(numbers, c.Number) {
			return nil, sqlstate.New(sqlstate.DuplicateColumn, "column %q appears twice", name)
		}
		numbers = append(numbers, c.Number)
	}
	return numbers, nil
}

// known refuses to change a table, or its rows, where that might break a rule.
func (t *table) known() error {
	if t.newer {
		return sqlstate.New(sqlstate.FeatureNotSupported, "table %q has rules that this version of graven does not know, so it is read-only", t.Name)
	}
	return nil
}

// readTable reads the document of a table.
func readTable(text []byte) (*table, error) {
	t := &table{}
	strict := json.NewDecoder(bytes.NewReader(text))
	strict.DisallowUnknownFields()
	t.newer = strict.Decode(&table{}) != nil
	if err := json.Unmarshal(text, t); err != nil {
		return nil, sqlstate.New(sqlstate.DataCorrupted, "a table definition cannot be read: %v", err)
	}
	for i := range t.Columns {
		c := &t.Columns[i]
		x, err := syntax.ParseExpr("null::" + c.Type)
		cast, ok := x.(*syntax.Cast)
		if err != nil || !ok {
			return nil, sqlstate.New(sqlstate.DataCorrupted, "column %q of table %q has type %q: %v", c.Name, t.Name, c.Type, err)
		}
		c.typ = cast.Type
	}
	return t, nil
}

// readCatalog reads the catalogue at the position of a reader.
func readCatalog(r *reader) (*catalog, error) {
	c := &catalog{tables: map[string]*table{}, views: map[string]*view{}, sequences: map[string]*sequence{}}
	taken := map[any]bool{} // names and numbers
	// Whoever holds the vault could write definitions of which one reader takes the one, and the next one another.
	alone := func(key, prefix, name string, number int64) error {
		if key != string(docKey(prefix, name)) || taken[name] || taken[number] {
			return sqlstate.New(sqlstate.DataCorrupted, "the name %q does not match the key, or another object has that name or the number %d", name, number)
		}
		taken[name], taken[number] = true, true
		return nil
	}
	for it, err := range r.scan([]byte("/"), []byte("0"), false) {
		if err != nil {
			return nil, err
		}
		text, err := r.text(it)
		if err != nil {
			return nil, err
		}
		key := string(it.key)
		if strings.HasPrefix(key, counterPrefix) {
			continue
		}
		if err := proven.CheckDefinition(text); err != nil {
			return nil, sqlstate.New(sqlstate.DataCorrupted, "the definition at %q: %v", key, err)
		}
		switch {
		case key == catalogKey:
			if err = json.Unmarshal(text, &c.counters); err == nil && c.V != format {
				err = sqlstate.New(sqlstate.FeatureNotSupported, "the tables have format version %d, but this version of graven supports version %d", c.V, format)
			}
		case strings.HasPrefix(key, tablePrefix):
			var t *table
			if t, err = readTable(text); err == nil {
				c.tables[t.Name], err = t, alone(key, tablePrefix, t.Name, t.Number)
			}
		case strings.HasPrefix(key, viewPrefix):
			v := &view{}
			if err = json.Unmarshal(text, v); err == nil {
				c.views[v.Name], err = v, alone(key, viewPrefix, v.Name, v.Number)
			}
		case strings.HasPrefix(key, sequencePrefix):
			q := &sequence{}
			if err = json.Unmarshal(text, q); err == nil {
				c.sequences[q.Name], err = q, alone(key, sequencePrefix, q.Name, q.Number)
			}
		}
		if err != nil {
			return nil, fmt.Errorf("key %q of the catalogue: %w", key, err)
		}
	}
	return c, nil
}

// docKey is the key of a table's or a view's document.
func docKey(prefix, name string) []byte {
	key, _ := types.AppendKey([]byte(prefix), types.Of(types.Text), name)
	return key
}

// rowPrefix begins the keys of a table's rows (index 0), or of the entries of one of its indexes.
func (t *table) rowPrefix(index int) []byte {
	key, _ := types.AppendKey(nil, types.Of(types.Int8), t.Number)
	key, _ = types.AppendKey(key, types.Of(types.Int8), int64(index))
	return key
}

// after is the least key that is behind all which begin with a prefix.
func after(prefix []byte) []byte {
	next := slices.Clone(prefix)
	next[len(next)-1]++ // a key's parts end with a space
	return next
}

// declaration names the columns of a table for the engine.
func (t *table) declaration() string {
	var columns []string
	for i, c := range t.Columns {
		one := "c" + itoa(i+1)
		if c.typ.Kind == types.Numeric && !c.typ.Array {
			one += " COLLATE numeric"
		}
		columns = append(columns, one)
	}
	return strings.Join(append(columns, "k"), ",")
}
