package syntax

import "graven/internal/sql/types"

// Statements about tables.
type (
	// CreateTable is CREATE TABLE.
	CreateTable struct {
		Name        Name
		IfNotExists bool
		Columns     []ColumnDef
		Constraints []Constraint
		Options     []Option
		Temporary   bool
		OnCommit    string // of a temporary table: drop, delete rows, or empty to keep them
	}
	// Like stands for the columns of another table.
	Like struct {
		Table Name
		// Including is what comes with them: constraints, defaults, generated, identity, indexes.
		Including map[string]bool
	}
	// CreateTableAs is CREATE TABLE AS, and SELECT INTO.
	CreateTableAs struct {
		Name        Name
		IfNotExists bool
		Columns     []string
		Query       *Query
		Empty       bool // WITH NO DATA
		Options     []Option
		Temporary   bool
		OnCommit    string // as in CreateTable
	}
	// ColumnDef is a column of a new table.
	ColumnDef struct {
		Name     string
		Type     types.Type
		NotNull  bool
		Default  string // the expression as it was written; empty: none
		Identity string // always, by default, or empty
		Serial   bool   // its default is a sequence of its own
		Sequence Sequenced
		Computed string // the expression whose value it always has; empty: none
		Like     *Like  // in place of all else; nil: it is one column
		Domain   string // set by whoever resolves Type, if it named a domain
		At       int
	}
	// Constraint is a rule for rows.
	Constraint struct {
		Name     string // empty: it gets one
		Kind     string // primary, unique, check, foreign
		Columns  []string
		Check    string // the expression as it was written
		Foreign  Name
		Refs     []string
		OnDelete string // cascade, set null, set default, restrict, or empty
		OnUpdate string
		Match    string // full, or empty
		// Deferrable: a foreign key can be looked at when the transaction ends; deferred: it is, immediate: it is not yet.
		Deferrable string
		NotValid   bool     // rows that are there may break it
		Include    []string // of a primary key or a unique constraint
		Options    []Option // likewise
		At         int
	}
	// CreateIndex is CREATE INDEX.
	CreateIndex struct {
		Name        string
		Table       Name
		Columns     []string // nil if a key is an expression
		Keys        []IndexKey
		Method      string // empty: btree
		Include     []string
		Options     []Option
		Where       string // as it was written; empty: all rows
		Unique      bool
		IfNotExists bool
		// Concurrently: it cannot stand in a transaction. Large tables get their indexes while others write, anyway.
		Concurrently bool
		At           int
	}
	// CreateView is CREATE VIEW.
	CreateView struct {
		Name      Name
		Columns   []string
		Text      string // of the query
		Query     *Query
		OrReplace bool
		Temporary bool
	}
	// Drop is DROP of a table, index, view, sequence, schema, type, domain or extension.
	Drop struct {
		Kind         string
		Names        []Name
		IfExists     bool
		Cascade      bool
		Concurrently bool // see CreateIndex
	}
	// Alter is one change of a table.
	Alter struct {
		Table    Name
		IfExists bool
		Changes  []Change
	}
	// Rename is ALTER INDEX or VIEW … RENAME TO.
	Rename struct {
		Kind     string
		Name     Name
		To       string
		IfExists bool
	}
	// Change is what ALTER TABLE does: add column, drop column, rename column, rename, set default,
	// drop default, set not null, drop not null, add constraint, drop constraint, validate.
	Change struct {
		What       string
		Column     string
		To         string
		Def        ColumnDef
		Constraint *Constraint
		Rules      []Constraint // of a new column
		Options    []Option     // of set options and reset options
		Optional   bool         // IF EXISTS, IF NOT EXISTS
		Cascade    bool
		At         int
	}
)
