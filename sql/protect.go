package sql

import "graven/sql/internal/tables"

// protect is called when a table becomes append-only, before its definition is saved.
func (d *definer) protect(t *tables.Table) error {
	t.AppendOnly = true
	return nil
}
