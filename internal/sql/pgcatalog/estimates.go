package pgcatalog

import (
	"slices"
	"strings"

	"graven/internal/sql/types"
)

// Estimate returns about how many rows of a divided table are within limits, and the cost of finding them. It reads
// neither the catalogue nor the limits' values. It assumes a large schema, so that a join goes from key to key if it can.
func (t *Table) Estimate(limits []Limit) (rows int64, cost float64) {
	const (
		allRows     = 100_000
		rowsOfPart  = 4
		rowsOfRange = 8
		rowsOfValue = 16
	)
	rows, cost = allRows, allRows
	if _, _, found := t.rangeIn(limits); found {
		rows, cost = rowsOfRange, rowsOfRange
	}
	filters := 0
	for _, l := range limits {
		switch kind := t.keyAt(l.Column); {
		case l.Op != "=":
		case kind == uniqueOID:
			return 1, 1
		case kind != notAKey:
			rows, cost = min(rows, rowsOfPart), rowsOfPart
		case t.isSelective(l.Column): // The search is fast, but all rows must be computed for it.
			rows, cost = min(rows, rowsOfValue), min(cost, allRows/4)
		default:
			filters++
		}
	}
	rows = max(rows>>filters, 1)
	return rows, max(cost/float64(1+filters), float64(rows))
}

// isSelective reports whether a column names an object of which a large schema has many.
func (t *Table) isSelective(column int) bool {
	f := t.Columns[column]
	isCommon := slices.ContainsFunc([]string{"namespace", "schema", "catalog", "owner", "classid", "classoid", "collation", "typid", "relam", "udt_"},
		func(word string) bool { return strings.Contains(f.Name, word) })
	return !isCommon && (f.Type.Kind == types.OID || f.Type.Kind == types.Name)
}
