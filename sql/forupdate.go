package sql

import "graven/sql/syntax"

// lockedRows collects what the locking clauses of one statement require.
type lockedRows struct{}

// locking writes a query that has FOR UPDATE or another locking clause.
func (b *binder) locking(q *syntax.Query, outer *scope) (string, []*attribute, error) {
	plain := *q
	plain.Locks = nil
	return b.query(&plain, outer)
}
