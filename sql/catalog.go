package sql

import (
	"strconv"
	"strings"

	"graven/sql/internal/tables"
	"graven/sql/types"
)

// declaration names the columns of a table for the engine.
func declaration(t *tables.Table) string {
	var columns []string
	for i, c := range t.Columns {
		one := "c" + strconv.Itoa(i+1)
		if c.Typ.Kind == types.Numeric && !c.Typ.Array {
			one += " COLLATE numeric"
		}
		columns = append(columns, one)
	}
	return strings.Join(append(columns, "k"), ",")
}
