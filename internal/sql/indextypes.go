package sql

import (
	"slices"

	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
)

// An index computes its entries in the types of release 0.3.0 unless it has the mark [tables.Index.PostgresTypes].
// Releases without that mark do not write to its table, so a new index gets it only if its entries need it.

// compileNewIndex binds an index that has no entries yet, and marks it if necessary.
func (s *Session) compileNewIndex(c *tables.Catalog, t *tables.Table, x *tables.Index) (*indexProgram, error) {
	editIndex(x, func(text string) string { return s.withExactLiterals(c, t, text) })
	x.PostgresTypes, x.Ctype = false, ctypeOf(c, indexExpressions(*x)...)
	earlier, err := s.compileIndex(c, t, x)
	if err == nil && (x.Unbuilt || !earlier.dependsOnEarlierTypes()) {
		return earlier, nil
	}
	x.PostgresTypes = true
	return s.compileIndex(c, t, x)
}

// recompileIndex binds an index after a change of its table's types. Its mark stays, because its entries may.
func (s *Session) recompileIndex(c *tables.Catalog, t *tables.Table, x *tables.Index) error {
	p, err := s.compileIndex(c, t, x)
	if err == nil && !x.PostgresTypes && !x.Unbuilt && p.dependsOnEarlierTypes() {
		s.tell("WARNING", sqlstate.New(sqlstate.Warning, "index %q computes in the types of release 0.3.0, so its keys may differ from a query's values; drop it and create it again", x.Name))
	}
	return err
}

// dependsOnEarlierTypes reports whether a query may compute other values than the program.
func (p *rowProgram) dependsOnEarlierTypes() bool {
	defer p.binder.session.storedNames()()
	return slices.ContainsFunc(p.exprs, func(x syntax.Expr) bool { return p.binder.DependsOnEarlierTypes(x, p.scope) })
}
