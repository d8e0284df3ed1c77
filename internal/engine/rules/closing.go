package rules

import (
	"graven/internal/format/ending"
	"graven/internal/format/record"
)

// IsClosingMarker reports whether a transaction is the marker that follows this policy if it closes the vault.
func (p *Policy) IsClosingMarker(ops []record.Op) bool {
	if len(ops) != 1 {
		return false
	}
	successor, ok := ending.Closes(&ops[0])
	return ok && p.Closed() && successor == p.Successor
}
