package sql

import (
	"slices"

	"graven/internal/sql/engine"
	"graven/internal/sql/tables"
)

// markSparse makes the hidden index of a new foreign key sparse if its column is new and NULL in every row. The index
// is then complete without any entries, so ADD COLUMN … REFERENCES does not depend on the number of rows.
func (d *alteration) markSparse(t *tables.Table) {
	for i, x := range t.Indexes {
		if len(x.Columns) == 1 && t.Hides(x) && d.allNull(t, x.Columns) {
			t.Indexes[i].Sparse = true
		}
	}
}

// missesNulls reports whether a way to read an index could miss rows because the index is sparse. That is so unless
// it compares the column with an operator that is never true for NULL.
func missesNulls(t *tables.Table, index int, c engine.Choice, q engine.Question) bool {
	if !slices.ContainsFunc(t.Indexes, func(x tables.Index) bool { return x.Number == index && x.Sparse }) {
		return false
	}
	return len(c.Uses) == 0 || !slices.Contains([]string{"=", "<", "<=", ">", ">="}, q.Limits[c.Uses[0]].Op)
}
