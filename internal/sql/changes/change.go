package changes

import (
	"cmp"
	"strings"

	"graven/internal/engine/ledger"
	"graven/internal/sql/proven"
	"graven/internal/util/slicex"
)

// Object is the kind of thing that changed.
type Object string

// The kinds of things that can change.
const (
	Row      Object = "row"
	Table    Object = "table"
	View     Object = "view"
	Sequence Object = "sequence"

	Schema    Object = "schema"
	Enum      Object = "enum"
	Domain    Object = "domain"
	Extension Object = "extension"

	// Unknown is a key in the space of SQL that could not be decoded.
	Unknown Object = "unknown"
)

// Action is what happened to a row or a definition.
type Action string

// The actions on rows, and those on definitions.
const (
	Insert Action = "insert"
	Update Action = "update"
	Delete Action = "delete"
	// Write is an insert or an update. [Decoder.Resolve] finds out which.
	Write Action = "write"

	Create Action = "create"
	Alter  Action = "alter"
	Rename Action = "rename" // the definition may have changed in other ways too
	Drop   Action = "drop"

	// These three replace all rows of a table whose definition stays the same. [Decoder.Rows] lists the rows.
	Truncate Action = "truncate" // it has no rows afterwards
	Load     Action = "load"     // it had no rows before
	Rewrite  Action = "rewrite"  // it has rows before and after
)

// A Field is the value of one column.
type Field struct {
	Column string
	Value  *string // as PostgreSQL prints it; nil is NULL
	number bool    // the column has a numeric type
}

// Literal returns the value as SQL writes it.
func (f Field) Literal() string {
	switch {
	case f.Value == nil:
		return "NULL"
	case f.number:
		return *f.Value
	}
	return "'" + strings.ReplaceAll(*f.Value, "'", "''") + "'"
}

// A Change is one changed row or definition. Its text comes from the ledger and may contain control
// characters.
type Change struct {
	Object Object
	Action Action
	// Name is the name of the definition, or of the row's table. OldName is set for [Rename].
	Name, OldName string
	// PrimaryKey identifies a row. In a table without a primary key, RowID does.
	PrimaryKey []Field
	RowID      string
	// Key is the stored key, without the space byte.
	Key []byte
	// Op is the number of the op in its transaction. It is 0 in a diff.
	Op int
	// Before and After are the stored versions; nil if there is none. For a row in a transaction,
	// Before is set by [Decoder.Resolve].
	Before, After *ledger.Entry

	prev     uint64      // the record that wrote the row's previous version, until that is looked up
	bulk     uint64      // the record of a change whose rows only [Decoder.Rows] finds; else 0
	reread   uint64      // the record of a definition that may give other values to rows that it does not write; else 0
	was, now *definition // of the changed object, or of the row's table
}

// Subject names what changed: orders (id=7), or TABLE orders. It is empty for [Unknown].
func (c *Change) Subject() string {
	switch c.Object {
	case Unknown:
		return ""
	case Row:
		return c.now.quoted(c.Name) + " (" + c.RowKey() + ")"
	}
	kind := strings.ToUpper(string(c.Object)) + " "
	if c.Action == Rename {
		return kind + c.was.quoted(c.OldName) + " TO " + c.now.quoted(c.Name)
	}
	return kind + cmp.Or(c.now, c.was).quoted(c.Name)
}

// RowKey returns a row's primary key as text, such as id=7, item='pears'. It is empty for other changes.
func (c *Change) RowKey() string {
	if c.RowID != "" {
		return "row " + c.RowID
	}
	parts := slicex.Map(c.PrimaryKey, func(f Field) string { return proven.Quote(f.Column) + "=" + f.Literal() })
	return strings.Join(parts, ", ")
}

// String describes the change in one phrase: UPDATE orders (id=7), or DROP TABLE orders.
func (c *Change) String() string { return strings.ToUpper(string(c.Action)) + " " + c.Subject() }

// Concerns reports whether the change is to the table with this name, or to one of its rows.
func (c *Change) Concerns(table string) bool {
	return (c.Object == Row || c.Object == Table) && (c.Name == table || c.OldName == table || c.was != nil && c.was.Name == table)
}
