package target

import (
	"slices"

	"graven/internal/server/reads"
)

// WithReadLedger returns a vault, and its read ledger if that is among all.
func WithReadLedger(vault string, all []string) []string {
	if ledger := vault + reads.Suffix; slices.Contains(all, ledger) {
		return []string{vault, ledger}
	}
	return []string{vault}
}
