package lineage

// Releases 0.1.0 and 0.2.0 counted no version for the default of a new column, and programs have the version numbers
// of those histories. So a default that such a release added begins a version with the number of its predecessor.

import (
	"slices"

	"graven/internal/sql/tables"
)

// findUnnumbered marks the eras in which such a release only added defaults.
func (l *Lineage) findUnnumbered() error {
	for i := 1; i < len(l.eras); i++ {
		was, e := l.eras[i-1].table, &l.eras[i]
		if !e.rereads || e.reassigns || e.table.Replaces(was) {
			continue
		}
		older := slices.DeleteFunc(slices.Clone(e.table.Columns), func(c tables.Column) bool { return c.Number > was.Last })
		if !SameReading(was, &tables.Table{Columns: older}) {
			continue
		}
		w, err := e.end.At(e.since)
		if err != nil {
			return tables.LedgerError(err)
		}
		var then tables.Counters
		if err := readDocument(w, []byte(tables.CatalogKey), &then); err != nil {
			return err
		}
		e.unnumbered = !then.NumberedDefaults
	}
	return nil
}
