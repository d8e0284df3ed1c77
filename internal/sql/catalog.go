package sql

import (
	"strconv"
	"strings"

	"graven/internal/sql/pgfmt"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// declaration names the columns of a table for the engine.
func declaration(t *tables.Table) string {
	var columns []string
	for i, c := range t.Columns {
		one := "c" + strconv.Itoa(i+1)
		if k := c.Typ.Kind; !c.Typ.Array && (k == types.Numeric || k == types.IntervalKind || k == types.Inet || k == types.CIDR) {
			one += pgfmt.Collate(c.Typ)
		}
		columns = append(columns, one)
	}
	return strings.Join(append(columns, "k"), ",")
}
