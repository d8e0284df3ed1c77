package bind

import (
	"graven/internal/sql/builtin"
	"graven/internal/sql/fastpath"
	"graven/internal/sql/hashjoin"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// Host is the session for which a statement is bound. Every [builtin.Env] that evaluates a node has one as its host.
type Host interface {
	builtin.Host
	// Database returns the name that can qualify a schema.
	Database() string
	// DatabaseAlias returns a second name for it, or "".
	DatabaseAlias() string
	// Functions and SetFunctions return the scalar and the set-returning functions.
	Functions() builtin.Registry
	SetFunctions() builtin.Registry
	// UserType resolves a type's name. For a domain it returns the base type and the domain.
	UserType(c *tables.Catalog, t types.Type) (types.Type, *tables.Domain, error)
	// StoredNames resolves names as text in the catalogue means them, until end is called.
	StoredNames() (end func())
	// MayUse refuses the value of a literal that the transaction cannot use yet.
	MayUse(t types.Type, v any) error
	// Made returns the session's account of memory.
	Made() *Made
	// Tick counts a row that is produced. An error ends the statement.
	Tick() error
	// Interrupted counts a step of binding, and returns an error if nobody waits for a long statement.
	Interrupted() error
	// JoinSpace returns where the session keeps hashed rows.
	JoinSpace() *hashjoin.Space
	// Switches returns the controls of the optimisations. It may be nil.
	Switches() *fastpath.Switches
	// Arguments returns the parameters of the running statement, as the engine has them.
	Arguments() []any
}

// Resolver binds what depends on the ledger, the user's rights or locks. It calls back into the binder.
type Resolver interface {
	// StoredRef writes a name in FROM that is no WITH query, and adds its relation to s.
	StoredRef(f *syntax.TableRef, s *Scope) (string, error)
	// ChainedRef finds a query of a WITH that changes rows. It returns nil if none has the name.
	ChainedRef(name syntax.Name) (*Common, error)
	// DiffTable writes the difference of a table. text is empty if f is another function.
	DiffTable(f *syntax.FuncRef) (text string, columns []*Attribute, err error)
	// States replaces the sequences in a FROM by functions.
	States(list []syntax.From, s *Scope) []syntax.From
	// SchemaOf returns the schema of the relation that a name in FROM means.
	SchemaOf(c *tables.Catalog, n syntax.Name) string
	// Locking writes a query that has a locking clause.
	Locking(q *syntax.Query, outer *Scope) (string, []*Attribute, error)
	// CastToUserType casts to an enum or a domain.
	CastToUserType(n *Node, to types.Type, how int) (*Node, error)
	// RegisteredCast converts between names and the reg* types. It returns nil for any other conversion.
	RegisteredCast(n *Node, to types.Type, how int) (*Node, error)
}

// take reports whether an optimisation may be used, and counts the use.
func (b *Binder) take(p fastpath.Path) bool { return b.host.Switches().Take(p) }
