// Package bind checks expressions and queries against a catalogue, and translates them for package engine.
//
// A [Binder] looks names up in a [Scope], gives each expression a type as PostgreSQL does, and makes a [Node] of it.
// [Binder.Emit] writes a node as text for the engine. What the engine would compute differently from PostgreSQL becomes
// the call of a Go function, which the binder registers with its [engine.Conn].
//
// The package reads no rows and knows no transactions, rights or locks. It reaches the session only through [Host], and
// stored relations only through [Resolver]. A binder is for one statement and one goroutine.
//
//	b := bind.New(host, conn, resolver, catalog, statementText)
//	text, columns, err := b.Query(query, nil)
//	// Run text in the engine, and then let the engine forget b.Numbers.
package bind
