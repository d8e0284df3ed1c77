package sql

import (
	"cmp"
	"slices"

	"graven/internal/sql/tables"
)

// renumber gives t a new number, under which it has no rows and no index entries yet. t must be a copy that the
// caller saves afterwards. The rows under the old number stay in the ledger, where only the past reads them.
//
// No concurrent write is lost. A writer that commits later has read the definition that this transaction replaces.
// A writer that commits first changes the old rows, on which this transaction now depends.
func (d *definer) renumber(t *tables.Table) error {
	if err := t.Known(); err != nil {
		return err
	}
	if err := cmp.Or(onlyGrows(t, "remove or rewrite the rows of"), d.requireReason(t)); err != nil {
		return err
	}
	rows := t.RowPrefix(0)
	d.reader.Read(rows, tables.After(rows))
	t.Earlier, t.Number = append(slices.Clone(t.Earlier), t.Number), d.number(t.Name)
	return nil
}
