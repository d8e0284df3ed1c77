package tables

import (
	"bytes"
	"encoding/json"
	"slices"
	"sync/atomic"

	"graven/internal/format/formatgate"
	"graven/internal/format/record"
	"graven/internal/sql/ctype"
	"graven/internal/sql/proven"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/types"
)

// The catalogue is in the ledger, beside the rows: a document for each table and view, in the transaction that
// made or changed it. So an older position has the tables of its time. docs/format.md draws the keys.

const (
	CatalogKey     = "/catalog" // the document that is written whenever any other of them is
	TablePrefix    = "/table "
	ViewPrefix     = "/view "
	SequencePrefix = "/sequence "
	CounterPrefix  = "/counter " // of a sequence
)

// Table is what the ledger says of a table.
type Table struct {
	Number      int64        `json:"table"`
	Name        string       `json:"name"`
	Columns     []Column     `json:"columns"`
	Primary     []int        `json:"primary,omitempty"` // numbers of columns; none: rows have ids of their own
	PrimaryName string       `json:"primaryName,omitempty"`
	Indexes     []Index      `json:"indexes,omitempty"`
	Checks      []Check      `json:"checks,omitempty"`
	Foreign     []ForeignKey `json:"foreign,omitempty"`
	Last        int          `json:"last"`    // the greatest number that a column or an index has had
	Members     []string     `json:"members"` // all names that members of rows have had

	// Earlier are the numbers that the table had before TRUNCATE or a rewrite, the oldest first.
	Earlier             []int64  `json:"earlier,omitempty"`
	OnCommit            string   `json:"onCommit,omitempty"` // of a temporary table, as in syntax.CreateTable
	AppendOnly          bool     `json:"appendOnly,omitempty"`
	RequireReason       bool     `json:"requireReason,omitempty"`
	Options             []string `json:"options,omitempty"` // PostgreSQL's storage parameters, as name=value; they have no effect
	Comment             string   `json:"comment,omitempty"`
	PrimaryComment      string   `json:"primaryComment,omitempty"`
	PrimaryIndexComment string   `json:"primaryIndexComment,omitempty"`
	PrimaryInclude      []int    `json:"primaryInclude,omitempty"` // as Include of an index
	PrimaryOptions      []string `json:"primaryOptions,omitempty"`

	Class   string `json:"class,omitempty"`         // the encrypted retention class of its rows
	Subject int    `json:"dataSubject,omitempty"`   // the number of the column that names each row's data subject
	Public  []int  `json:"publicColumns,omitempty"` // numbers of columns that may be indexed although it has a class

	newer bool // a later program gave it rules that this one does not know
}

// Column is a column of a table.
type Column struct {
	Number   int     `json:"column"`
	Name     string  `json:"name"`
	Member   string  `json:"member"` // its name in the documents of rows, for ever
	Type     string  `json:"type"`
	NotNull  bool    `json:"notNull,omitempty"`
	Default  string  `json:"default,omitempty"`  // an expression
	Identity string  `json:"identity,omitempty"` // always, by default
	Computed string  `json:"computed,omitempty"` // an expression of the row's other columns, whose value it has
	Missing  *string `json:"missing,omitempty"`  // its value in rows from before it was there
	Enum     string  `json:"enum,omitempty"`     // the catalogue name of its enum; Type is text or text[] then
	Domain   string  `json:"domain,omitempty"`   // the catalogue name of its domain; Type is the base type then
	Comment  string  `json:"comment,omitempty"`

	Ctype ctype.Rule `json:"ctype,omitempty"` // of Computed, as that of an index

	Typ types.Type `json:"-"` // of Type
}

// Index finds rows by some columns.
type Index struct {
	Number  int    `json:"index"`
	Name    string `json:"name"`
	Columns []int  `json:"columns,omitempty"`
	Unique  bool   `json:"unique,omitempty"`
	Rule    bool   `json:"rule,omitempty"` // it is there for a UNIQUE
	// Building: it has not all rows yet, and nobody reads it.
	Building bool `json:"building,omitempty"`
	// Shown: it has the name of one that was made for a foreign key, and is somebody's own. See madeFor.
	Shown bool `json:"shown,omitempty"`
	// Sparse: it has one column, and no entry for a row in which that column is NULL.
	Sparse bool `json:"sparse,omitempty"`
	// PostgresRegexps: its regular expressions match as in PostgreSQL. It is set only if that can change an entry.
	PostgresRegexps bool `json:"postgresRegexps,omitempty"`
	// PostgresTypes says that its expressions have PostgreSQL's types and padding. It is set only if that can change an entry.
	PostgresTypes bool `json:"postgresTypes,omitempty"`
	// Ctype is the rule for letter case in its expressions. It is set only if they depend on one.
	Ctype ctype.Rule `json:"ctype,omitempty"`

	// Keys are the keys as the statement gave them, if Columns does not say it all. An index that is partial, is on an
	// expression or is Unbuilt has Keys and no Columns.
	Keys        []Key    `json:"keys,omitempty"`
	Where       string   `json:"where,omitempty"`   // only rows for which this expression is true have an entry
	Include     []int    `json:"include,omitempty"` // numbers of columns; they are not stored in the entries
	Method      string   `json:"method,omitempty"`  // empty for btree
	Unbuilt     bool     `json:"unbuilt,omitempty"` // it is only recorded, and has no entries
	Options     []string `json:"options,omitempty"` // as those of a table
	Comment     string   `json:"comment,omitempty"`
	RuleComment string   `json:"ruleComment,omitempty"` // the comment on its UNIQUE constraint
}

// Key is one key of an index.
type Key struct {
	Expr  string `json:"key"`             // a column's name, or another expression
	Class string `json:"class,omitempty"` // the operator class
	Order string `json:"order,omitempty"` // "desc", "nulls first" or "desc nulls last"; entries are always ascending
}

// Computed reports whether the index's entries follow from expressions, and not just from Columns.
func (x *Index) Computed() bool { return len(x.Columns) == 0 && len(x.Keys) > 0 }

// Check is a condition that all rows fulfil.
type Check struct {
	Name     string `json:"name"`
	Expr     string `json:"check"`
	NotValid bool   `json:"notValid,omitempty"` // rows from before it was there may break it
	Comment  string `json:"comment,omitempty"`
	Domain   string `json:"-"` // the domain that the check comes from, if any

	Ctype ctype.Rule `json:"ctype,omitempty"` // as that of an index
}

// ForeignKey says that the values of some columns are those of a row of another table.
type ForeignKey struct {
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
	Comment    string `json:"comment,omitempty"`
}

// ViewDef is a query with a name.
type ViewDef struct {
	Name    string   `json:"name"`
	Number  int64    `json:"view"`
	Columns []string `json:"columns,omitempty"`
	Query   string   `json:"query"`
	Comment string   `json:"comment,omitempty"`
	// ColumnComments are by the position of the column, and may be fewer than the columns.
	ColumnComments []string `json:"columnComments,omitempty"`
	// Sources are nil if release 0.1.0 or 0.2.0 wrote the document.
	Sources []ViewSource `json:"sources,omitzero"`

	Seq     uint64                        `json:"-"` // the record that wrote the document; 0 if it is not committed
	Derived *atomic.Pointer[[]ViewSource] `json:"-"` // caches what replaces nil Sources; it is set with Seq
}

// Counters is the document at catalogKey.
type Counters struct {
	V             int     `json:"v"`                       // of this format: see format
	Last          int64   `json:"last"`                    // the greatest number that a table, a view or a sequence has had
	NoPublic      bool    `json:"noPublic,omitempty"`      // the schema public was dropped
	PublicComment *string `json:"publicComment,omitempty"` // nil: the standard comment
	// NumberedDefaults: a column that this record adds with a default gives each row a version with a number of its own.
	NumberedDefaults bool `json:"numberedDefaults,omitempty"`
	// Ctype is the vault's rule for letter case.
	Ctype ctype.Rule `json:"ctype,omitempty"`
}

// Format is the newest version of the format of the SQL key space. A vault stays at version 1 until a definition or a value needs more.
const Format = formatgate.SQLVersion

// Catalog is all that the ledger says of tables at one position. It is never changed.
type Catalog struct {
	Counters
	Tables    *Ordered[*Table]
	Views     *Ordered[*ViewDef]
	Sequences *Ordered[*Sequence]

	Schemas    *Ordered[*Schema]
	Enums      *Ordered[*Enum]
	Domains    *Ordered[*Domain]
	Extensions *Ordered[*Extension]

	byKey, index *Ordered[*filed] // see catalogindex.go
}

func (t *Table) ByNumber(n int) *Column {
	for i := range t.Columns {
		if t.Columns[i].Number == n {
			return &t.Columns[i]
		}
	}
	return nil
}

func (t *Table) Column(name string) *Column {
	for i := range t.Columns {
		if t.Columns[i].Name == name {
			return &t.Columns[i]
		}
	}
	return nil
}

// Place is where a column stands among those of the table.
func (t *Table) Place(n int) int {
	return slices.IndexFunc(t.Columns, func(c Column) bool { return c.Number == n })
}

// ColumnNames are the names of columns by their numbers.
func (t *Table) ColumnNames(numbers []int) (names []string) {
	for _, n := range numbers {
		names = append(names, t.ByNumber(n).Name)
	}
	return names
}

// NumbersOf finds columns by their names.
func (t *Table) NumbersOf(names []string) (numbers []int, err error) {
	for _, name := range names {
		c := t.Column(name)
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

// Marks returns the options that the vault enforces on the table, and that are on.
func (t *Table) Marks() (names []string) {
	if t.AppendOnly {
		names = append(names, "append_only")
	}
	if t.RequireReason {
		names = append(names, "require_reason")
	}
	return names
}

// Known refuses to change a table, or its rows, where that might break a rule.
func (t *Table) Known() error {
	if t.newer {
		return sqlstate.New(sqlstate.FeatureNotSupported, "table %q has rules that this version of graven does not know, so it is read-only; a newer release wrote them, so upgrade Graven", t.Name)
	}
	return nil
}

// ReadTable reads the document of a table.
func ReadTable(text []byte) (*Table, error) {
	t := &Table{}
	strict := json.NewDecoder(bytes.NewReader(text))
	strict.DisallowUnknownFields()
	t.newer = strict.Decode(&Table{}) != nil
	if err := json.Unmarshal(text, t); err != nil {
		return nil, sqlstate.New(sqlstate.DataCorrupted, "a table definition cannot be read: %v", err)
	}
	for i := range t.Columns {
		c := &t.Columns[i]
		var err error
		if c.Typ, err = readType(c.Type); err != nil {
			return nil, sqlstate.New(sqlstate.DataCorrupted, "column %q of table %q has type %q: %v", c.Name, t.Name, c.Type, err)
		}
	}
	return t, nil
}

// DocKey is the key of a table's or a view's document.
func DocKey(prefix, name string) []byte {
	key, _ := types.AppendKey([]byte(prefix), types.Of(types.Text), name)
	return key
}

// RowPrefix begins the keys of a table's rows (index 0), or of the entries of one of its indexes.
func (t *Table) RowPrefix(index int) []byte {
	key, _ := types.AppendKey(nil, types.Of(types.Int8), t.Number)
	key, _ = types.AppendKey(key, types.Of(types.Int8), int64(index))
	return key
}

// After is the least key that is behind all which begin with a prefix.
func After(prefix []byte) []byte { return proven.After(prefix) }

// Always says why a column takes no value.
func (c *Column) Always() string {
	if c.Identity != "" {
		return "Column \"" + c.Name + "\" is an identity column defined as GENERATED ALWAYS."
	}
	return "Column \"" + c.Name + "\" is a generated column."
}

// Document returns the stored text of a definition.
func Document(doc any) ([]byte, error) {
	text, err := json.Marshal(doc)
	return canonical(text), err
}

// canonical writes the strings of a document as those of the log are written.
func canonical(text []byte) (out []byte) {
	for i := 0; i < len(text); i++ {
		if text[i] != '"' {
			out = append(out, text[i])
			continue
		}
		end := i + 1
		for ; text[end] != '"'; end++ {
			if text[end] == '\\' {
				end++
			}
		}
		var s string
		_ = json.Unmarshal(text[i:end+1], &s) // it was just made
		out, i = record.AppendString(out, s), end
	}
	return out
}
