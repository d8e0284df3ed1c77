// Package sql queries and changes a vault in PostgreSQL's dialect. Rows are keys of the ledger, a transaction is one of
// its records, and every table can be read as it was at any time.
//
//	db, err := sql.Open(sql.Vault{Vault: vault}, sql.Options{Rand: rand.Reader, Now: time.Now})
//	s, err := db.Session("alice")
//	list, err := sql.Parse("SELECT name, paid FROM orders AS OF SYSTEM TIME $1 WHERE id = $2")
//	p, err := s.Prepare(list[0], nil)
//	tag, err := p.Run(ctx, args, func(row []any) error { … })
//
// Package syntax parses a statement. The planner (planner.go) and package bind check it against the catalogue, which is
// in the ledger too, and write a query for package engine, whose tables read the ledger (scan.go). Changed rows pass
// the table's rules (rules.go) and the writer (writer.go) into the transaction. The definer (define.go) changes the catalogue.
//
// A transaction commits on condition that nothing which it has read has changed, so it is serializable, unless it asks
// for a weaker level (isolation.go). One that outgrows a record writes the rows of new tables early (large.go).
//
// The answer is that of PostgreSQL 15 in the locale C.UTF-8, or an error with its SQLSTATE. See docs/reference/sql-dialect.md.
package sql
