package hashjoin

import "graven/internal/sql/engine"

// Estimates is what a query suggests about the rows of a table. It only affects the choice among plans.
type Estimates struct {
	Values   map[int]int64 // how many different values some columns have
	Filtered bool          // the query has a condition on this table alone
}

// passing is the share of rows that is taken to meet a condition on one table, as its reciprocal.
const passing = 16

// mostValues returns the highest estimate for the columns that some limits compare for equality, or 1.
func (e Estimates) mostValues(limits []engine.Limit) int64 {
	most := int64(1)
	for _, l := range limits {
		if l.Op == "=" {
			most = max(most, e.Values[l.Column])
		}
	}
	return most
}

// refine lowers the rows and the cost of the source's choice, which uses these limits, to what the estimates suggest.
func (t *Table) refine(c *engine.Choice, limits []engine.Limit) {
	if values := t.Estimates.mostValues(limits); values > 1 && !c.Unique {
		rows := min(max(t.Source.Choose(engine.Question{}).Rows/values, 1), c.Rows)
		c.Rows, c.Cost = rows, c.Cost*float64(rows+rangeCost)/float64(c.Rows+rangeCost)
	}
}
