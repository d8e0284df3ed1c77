package postgres

import (
	"cmp"
	"slices"
	"strings"

	"graven/internal/ingest"
	"graven/internal/sql/types"
	"graven/internal/util/slicex"
)

// table is a table of the ledger and the source table that it follows. It is stored as JSON. A table that is part of a
// [state] never changes; plans replace it by a clone.
type table struct {
	OID     uint32   `json:"oid"`
	Schema  string   `json:"schema"`
	Name    string   `json:"name"`
	Columns []column `json:"columns"`
	Key     []string `json:"key,omitempty"`
	KeyName string   `json:"key_name,omitempty"` // of the constraint in the ledger

	// These four describe the source table at the last snapshot. See [publishedTables].
	File       uint32 `json:"file"`
	LastNumber int    `json:"last_number"`
	Attributes string `json:"attributes"`
	Shape      string `json:"shape"`

	Stale      bool `json:"stale,omitempty"`      // rows may differ from the source
	Staged     bool `json:"staged,omitempty"`     // it is being copied, under a provisional name
	Left       bool `json:"left,omitempty"`       // it is no longer published
	Incomplete bool `json:"incomplete,omitempty"` // it has a gap that a repair alone cannot close

	catalog  catalogFacts
	repaired bool      // another repair of an incomplete table would gain nothing now
	emptied  bool      // the stream has truncated it since the last snapshot
	relation *relation // the stream's description that it agrees with; may be nil
}

type column struct {
	Name           string     `json:"name"`
	Number         int        `json:"number"` // attnum; 0: not known
	SourceType     uint32     `json:"source_type"`
	SourceModifier int32      `json:"source_modifier"`
	Type           storedType `json:"type"`
	AsText         bool       `json:"as_text,omitempty"` // the column is text for now, because Type does not hold all its values or cannot be in a key

	Interim storedType `json:"interim,omitzero"`  // until the repair, this type holds the values before and after a change of type
	Enum    string     `json:"enum,omitempty"`    // the ledger's enum, quoted; Type is then text or an array of it
	Money   bool       `json:"money,omitempty"`   // the source's text is converted to a number
	Scale   int        `json:"scale,omitempty"`   // of that number
	Version string     `json:"version,omitempty"` // of its row in pg_attribute, at the last snapshot
	Unsure  bool       `json:"unsure,omitempty"`  // a migration may have given the rows other values
	WasKey  bool       `json:"was_key,omitempty"` // it was in a key that was dropped since the last repair
	Differs string     `json:"differs,omitempty"` // in what it does not compare as in the source; see [column.comment]
}

// provisional reports whether the column has another type than its own.
func (c column) provisional() bool { return c.AsText || c.Interim.OID != 0 }

// declared is the column's type in SQL.
func (c column) declared() string {
	switch {
	case c.Enum == "" || c.AsText:
		return c.sqlType().Declared()
	case c.sqlType().Array:
		return c.Enum + "[]"
	}
	return c.Enum
}

// sqlType is the type that the column has in the ledger, with text in place of an enum.
func (c column) sqlType() types.Type {
	if c.AsText {
		return textType
	}
	return cmp.Or(c.Interim, c.Type).sql()
}

func (t *table) clone() *table {
	c := *t
	c.Columns = slices.Clone(t.Columns)
	return &c
}

func (t *table) sqlName() string { return ingest.Quote(t.Schema) + "." + ingest.Quote(t.Name) }

// String is the name for messages.
func (t *table) String() string { return t.Schema + "." + t.Name }

func (t *table) sameName(other *table) bool { return t.Schema == other.Schema && t.Name == other.Name }

// named reports whether a name on the command line means the table.
func (t *table) named(name string) bool { return t.String() == name || t.String() == "public."+name }

func byOID(list []*table) map[uint32]*table {
	found := make(map[uint32]*table, len(list))
	for _, t := range list {
		found[t.OID] = t
	}
	return found
}

// numbered returns the column with a number in the source, or the zero value. t may be nil.
func (t *table) numbered(n int) column {
	for i := 0; t != nil && n != 0 && i < len(t.Columns); i++ {
		if t.Columns[i].Number == n {
			return t.Columns[i]
		}
	}
	return column{}
}

func (t *table) columnsThat(match func(column) bool) (names []string) {
	for _, c := range t.Columns {
		if match(c) {
			names = append(names, c.Name)
		}
	}
	return names
}

func (t *table) sureColumns() []string {
	return t.columnsThat(func(c column) bool { return !c.Unsure })
}

// column returns the place of a column, or -1.
func (t *table) column(name string) int {
	return slices.IndexFunc(t.Columns, func(c column) bool { return c.Name == name })
}

func (t *table) columnNames() []string {
	return slicex.Map(t.Columns, func(c column) string { return c.Name })
}

func (t *table) columnList() string { return quoteAll(t.columnNames()) }

func quoteAll(names []string) string {
	return strings.Join(slicex.Map(names, ingest.Quote), ", ")
}

// keyOf returns the values that identify a row. Without a key, these are all of them.
func (t *table) keyOf(row []*string) []*string {
	if len(t.Key) == 0 {
		return row
	}
	return t.valuesOf(t.Key, row)
}

func (t *table) valuesOf(columns []string, row []*string) []*string {
	return slicex.Map(columns, func(name string) *string { return row[t.column(name)] })
}

// withKey returns a description by which rows are looked up with other columns.
func (t *table) withKey(key []string) *table {
	other := *t
	other.Key = key
	return &other
}

// lenient reports whether a change may be about a row that the table lacks.
func (t *table) lenient() bool { return t.Stale || t.Incomplete }

// unsure reports whether one of the columns is.
func (t *table) unsure(columns []string) bool {
	return slices.ContainsFunc(columns, func(name string) bool { return t.Columns[t.column(name)].Unsure })
}

// sameColumns compares names and source types.
func (t *table) sameColumns(other *table) bool {
	return slices.EqualFunc(t.Columns, other.Columns, func(a, b column) bool {
		return a.Name == b.Name && a.SourceType == b.SourceType && a.SourceModifier == b.SourceModifier
	})
}

// mayDiffer reports whether rows of the source table can have changed without a word from the stream. A new file alone
// is a TRUNCATE, which the stream reports, or a VACUUM FULL. But it is also all that shows of a time without logging.
func (t *table) mayDiffer(source *table) bool {
	return t.Shape != source.Shape || t.File != source.File && (t.Attributes != source.Attributes || source.catalog.Implicit)
}

// needsText reports whether a column is in the key, and has a type that Graven's keys cannot have.
func (t *table) needsText(c column) bool {
	own := c.Type.sql()
	return (own.Array || own.Kind == types.JSON || own.Kind == types.JSONB) && slices.Contains(t.Key, c.Name)
}

// current reports whether the table needs no work to be like the source's.
func (t *table) current(source *table) bool {
	return t != nil && !t.Stale && !t.Left && !t.mayDiffer(source) && t.sameName(source) && t.sameColumns(source) &&
		(slices.Equal(t.Key, source.Key) || t.Incomplete && len(t.Key) == 0) &&
		slices.EqualFunc(t.Columns, source.Columns, func(a, b column) bool { return a.Number == b.Number })
}

// adopt makes the table follow the one with its name in another database, and reports whether there is one.
func (t *table) adopt(published []*table) bool {
	i := slices.IndexFunc(published, t.sameName)
	if i < 0 {
		return false
	}
	t.OID, t.Attributes = published[i].OID, published[i].Attributes
	for i := range t.Columns {
		t.Columns[i].Number, t.Columns[i].Version = 0, ""
	}
	return true
}
