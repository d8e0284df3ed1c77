// Package builtin has the functions, operators, casts and aggregates of SQL, with PostgreSQL 15's meaning.
//
// A [Registry] maps a name to its overloads. Package sql chooses an overload by the argument types, and
// calls its [Function] with values as package types defines them. A function sees its session only
// through the [Host] of its [Env], so nothing here reads a table.
//
//	m := builtin.Scalars()
//	m.Add("twice", "bigint", "bigint", func(_ *builtin.Env, a []any) (any, error) { return 2 * a[0].(int64), nil })
package builtin
