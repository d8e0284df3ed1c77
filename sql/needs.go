package sql

import (
	"graven/sql/engine"
	"graven/sql/internal/builtin"
	"graven/sql/internal/tables"
	"graven/sql/syntax"
	"graven/sql/types"
)

// bindHost is the session for which a statement is bound. Every [builtin.Env] that evaluates a node has one as its host.
type bindHost interface {
	builtin.Host
	// Database returns the name that can qualify a schema.
	Database() string
	// Functions and SetFunctions return the scalar and the set-returning functions.
	Functions() builtin.Registry
	SetFunctions() builtin.Registry
	// UserType resolves a type's name. For a domain it returns the base type and the domain.
	UserType(c *tables.Catalog, t types.Type) (types.Type, *tables.Domain, error)
	// StoredNames resolves names as text in the catalogue means them, until end is called.
	StoredNames() (end func())
	// Made returns the session's account of memory.
	Made() *made
	// Tick counts a row that is produced. An error ends the statement.
	Tick() error
}

// engineConn registers the functions and tables that the text of a query refers to. See [engine.Conn].
type engineConn interface {
	Func(f engine.Func) int64
	Table(columns string, t engine.Table) (name string, number int64, err error)
}

// relationResolver binds what depends on the ledger, the user's rights or locks. It calls back into the binder.
type relationResolver interface {
	// storedRef writes a name in FROM that is no WITH query, and adds its relation to s.
	storedRef(f *syntax.TableRef, s *scope) (string, error)
	// chainedRef finds a query of a WITH that changes rows. It returns nil if none has the name.
	chainedRef(name syntax.Name) (*common, error)
	// diffTable writes the difference of a table. text is empty if f is another function.
	diffTable(f *syntax.FuncRef) (text string, columns []*attribute, err error)
	// states replaces the sequences in a FROM by functions.
	states(list []syntax.From, s *scope) []syntax.From
	// schemaOf returns the schema of the relation that a name in FROM means.
	schemaOf(c *tables.Catalog, n syntax.Name) string
	// locking writes a query that has a locking clause.
	locking(q *syntax.Query, outer *scope) (string, []*attribute, error)
	// castToUserType casts to an enum or a domain.
	castToUserType(n *node, to types.Type, how int) (*node, error)
	// registeredCast converts between names and the reg* types. It returns nil for any other conversion.
	registeredCast(n *node, to types.Type, how int) (*node, error)
}
