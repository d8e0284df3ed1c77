//go:build testbudget

package base

import (
	"os"
	"strconv"

	"graven/internal/engine/budget"
)

// memoryInUse gives every store the budget in GRAVEN_TEST_MEMORY, so that the fault tests can run with any. A process
// that does not inherit the variable gets the least.
func memoryInUse(int64) int64 {
	bytes, _ := strconv.ParseInt(os.Getenv("GRAVEN_TEST_MEMORY"), 10, 64)
	return max(bytes, budget.Least)
}
