// Package pgcatalog presents Graven's catalogue as PostgreSQL's pg_catalog and information_schema.
//
// Nothing is stored. A [Table] computes its rows from a [Catalog], which is the catalogue at one position of the log
// as one session sees it. The methods of Catalog are what functions such as pg_get_indexdef and format_type return.
// The rows of most tables can also be computed for one definition at a time; see [Part].
//
// Object identifiers follow from the number of a definition, so they are the same on every replica and survive a
// rename or a TRUNCATE. A definition owns 4,096 identifiers, from [tables.OID] of its number:
//
//	+0            the table, view, sequence, type, schema or extension
//	+1            the array of a type, or the rule of a view
//	+2 and up     constraints, or the labels of an enum, by position
//	+1023         the history of a table
//	+1024 and up  column defaults, by position
//	+2048 and up  indexes, by number
package pgcatalog

import (
	"maps"
	"slices"
	"strings"

	"graven/internal/sql/builtin"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
	"graven/internal/util/slicex"
)

// Catalog is a catalogue as one session sees it.
type Catalog struct {
	*tables.Catalog
	Session

	part Part // the one whose rows are being computed; the zero value stands for all
}

// Session supplies what depends on the session, or on binding an expression. Names are catalogue names.
type Session interface {
	// Owner returns the name of the role [UserOID], ACL an object's access list, and RowCount a table's number of rows.
	Owner() Lazy
	ACL(o Object) Lazy
	RowCount(t *tables.Table) Lazy
	// ListsHistories reports whether the catalogues may show any history.
	ListsHistories() bool
	// ListsHistory reports whether the catalogues show a table's history, and HistoryColumns returns its columns.
	ListsHistory(t *tables.Table) bool
	HistoryColumns(t *tables.Table) []tables.Column
	Database() string
	// Dumping reports whether the client is pg_dump, see [Catalog.RuleDef].
	Dumping() bool
	// DumpComment returns the comment that a table has in a dump.
	DumpComment(t *tables.Table) string
	// RelationVisible and TypeVisible report whether the search path finds an object without its schema.
	RelationVisible(name string) bool
	TypeVisible(name string) bool
	// SchemaVisible reports whether a schema is in the search path.
	SchemaVisible(name string) bool
	// ViewColumns returns the columns of a view, or nil if its query is no longer valid.
	ViewColumns(v *tables.ViewDef) []tables.Column
	// ViewQuery returns a query that gives the session the same result as a view.
	ViewQuery(v *tables.ViewDef) string
	// Uses returns the relations and the types that a stored expression or query names.
	Uses(text string, isQuery bool) (relations, types []string)
	// Spell returns PostgreSQL's spelling of a list of stored expressions over the columns of a table, which may be
	// nil. A table without a name holds the VALUE of a domain.
	Spell(list string, over *tables.Table, pretty bool) string
	// TypeOf returns the type of a stored expression over the columns of a table.
	TypeOf(text string, over *tables.Table) types.Type
	// Rows returns the rows of a table that is Live.
	Rows(table string) ([][]any, error)
}

// Lazy is a value in a row that is computed whenever a statement reads it. It can change while the catalogue does not.
type Lazy func() (any, error)

// The identifiers that PostgreSQL gives these objects. Clients have some of them built in.
const (
	catalogOID = int64(11)
	publicOID  = int64(2200)
	schemaOID  = int64(13000) // information_schema
	historyOID = int64(13001) // the schema graven, which only Graven has
	tempOID    = int64(16383)

	// DatabaseOID is the database of the session.
	DatabaseOID = int64(5)
	// UserOID is the role that is shown as the owner of all objects.
	UserOID = int64(10)
	// DatabaseOwnerOID is the role pg_database_owner, which owns the schema public.
	DatabaseOwnerOID = int64(6171)
)

// TableOID returns the object identifier of a table.
func TableOID(t *tables.Table) int64 { return tables.OID(t.Identity()) }

func indexOID(t *tables.Table, number int) int64  { return TableOID(t) + 2048 + int64(number) }
func defaultOID(t *tables.Table, place int) int64 { return TableOID(t) + 1024 + int64(place) }
func partOID(owner int64, place int) int64        { return owner + 2 + int64(place) }

// ownerOf returns the identifier of the definition that an identifier belongs to.
func ownerOf(oid int64) int64 { return oid &^ 4095 }

func sorted[V any](m map[string]V) (list []V) {
	for _, name := range slices.Sorted(maps.Keys(m)) {
		list = append(list, m[name])
	}
	return list
}

// array converts numbers to the value of an array.
func array(list []int) []any {
	return slicex.Map(list, func(n int) any { return int64(n) })
}

// textArray converts strings to the value of an array, which is NULL if there are none.
func textArray(list []string) any {
	if len(list) == 0 {
		return nil
	}
	return slicex.Map(list, func(s string) any { return s })
}

// orNull returns NULL for an empty string.
func orNull(s string) any {
	if s == "" {
		return nil
	}
	return s
}

// when returns text if the condition holds, and "" otherwise.
func when(condition bool, text string) string {
	if condition {
		return text
	}
	return ""
}

func quoteAll(names []string) string {
	return strings.Join(slicex.Map(names, builtin.QuoteName), ", ")
}
