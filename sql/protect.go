package sql

import (
	"graven/record"
	"graven/sql/internal/tables"
	"graven/sql/sqlstate"
)

// protect is called when a table becomes append-only, before its definition is saved. The vault sees the mark when
// the transaction commits, and enforces it from then on.
func (d *definer) protect(t *tables.Table) error {
	t.AppendOnly = true
	return nil
}

// protectable refuses the definition of an append-only table if the vault would store it in chunks. The vault
// does not look for the mark in such a value, so it would not protect the table.
func protectable(doc any, text []byte) error {
	t, is := doc.(*tables.Table)
	if limit := record.DefaultGenesis().ValueLimit; is && t.AppendOnly && uint64(len(text)) > limit {
		return sqlstate.New(sqlstate.LimitExceeded, "the definition of append-only table %q has %d bytes, but the limit is %d; use fewer columns, or shorter comments and expressions", t.Name, len(text), limit)
	}
	return nil
}
