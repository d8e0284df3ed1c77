package postgres

import (
	"slices"
	"strings"

	"graven/internal/service/ingest"
	"graven/sql/types"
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

	Stale  bool `json:"stale,omitempty"`  // rows may differ from the source
	Staged bool `json:"staged,omitempty"` // it is being copied, under a provisional name
	Left   bool `json:"left,omitempty"`   // it is no longer published

	catalog  catalogFacts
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
}

// sqlType is the type that the column has in the ledger.
func (c column) sqlType() types.Type {
	if c.AsText {
		return textType
	}
	return c.Type.sql()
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

// column returns the place of a column, or -1.
func (t *table) column(name string) int {
	return slices.IndexFunc(t.Columns, func(c column) bool { return c.Name == name })
}

func (t *table) columnNames() []string {
	names := make([]string, len(t.Columns))
	for i, c := range t.Columns {
		names[i] = c.Name
	}
	return names
}

func (t *table) columnList() string { return quoteAll(t.columnNames()) }

func quoteAll(names []string) string {
	quoted := make([]string, len(names))
	for i, name := range names {
		quoted[i] = ingest.Quote(name)
	}
	return strings.Join(quoted, ", ")
}

// keyOf returns the values that identify a row. Without a key, these are all of them.
func (t *table) keyOf(row []*string) []*string {
	if len(t.Key) == 0 {
		return row
	}
	key := make([]*string, len(t.Key))
	for i, name := range t.Key {
		key[i] = row[t.column(name)]
	}
	return key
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
	return t.Stale || t.Left || t.Shape != source.Shape || t.File != source.File && (t.Attributes != source.Attributes || source.catalog.Implicit)
}

// needsText reports whether a column is in the key, and has a type that Graven's keys cannot have.
func (t *table) needsText(c column) bool {
	own := c.Type.sql()
	return (own.Array || own.Kind == types.JSON || own.Kind == types.JSONB) && slices.Contains(t.Key, c.Name)
}

// current reports whether the table needs no work to be like the source's.
func (t *table) current(source *table) bool {
	return t != nil && !t.mayDiffer(source) && t.sameName(source) && t.sameColumns(source) && slices.Equal(t.Key, source.Key) &&
		slices.EqualFunc(t.Columns, source.Columns, func(a, b column) bool { return a.Number == b.Number })
}

// adopt makes the table follow the one with its name in another database, and reports whether there is one.
func (t *table) adopt(published []*table) bool {
	i := slices.IndexFunc(published, t.sameName)
	if i < 0 {
		return false
	}
	t.OID = published[i].OID
	for i := range t.Columns {
		t.Columns[i].Number = 0
	}
	return true
}
