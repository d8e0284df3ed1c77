//go:build !testbudget

package base

// memoryInUse returns the budget that a store gets for [Options.Memory]. Only make test-budgets replaces it.
func memoryInUse(given int64) int64 { return given }
