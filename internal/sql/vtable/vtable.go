// Package vtable has the rules for tables of the engine that take arguments, such as a function in FROM.
//
// Such a table also has the method ScanWhole() bool. If that returns true, the table is not scanned once for each
// alternative of an OR. For such scans SQLite computes the arguments again, compares them with =, and leaves out those
// that have a subquery.
package vtable

import (
	"math"

	"graven/internal/sql/engine"
)

// MaxExact is the number of limits of a plan that SQLite can do without testing.
const MaxExact = 16

// Whole is a table that may have to be scanned once for a whole OR.
type Whole interface{ ScanWhole() bool }

// Impossible is the choice of a table whose arguments are not known yet. The driver cannot tell SQLite so. Its rows make
// such a join order lose, because the table with the arguments must follow. A higher cost would not: in a join around
// this table, SQLite raises the cost of scanning the others to it.
func Impossible(plan string) engine.Choice {
	return engine.Choice{Plan: plan, Rows: math.MaxInt64, Cost: 1 << 40}
}

// Possible reports whether a choice is not [Impossible].
func Possible(c engine.Choice) bool { return c.Rows != math.MaxInt64 }
