package ledger

import (
	"strings"

	"graven/internal/engine/rules"
)

// OriginUnder returns the origin of the checkpoints that an authority signs.
func (l *Ledger) OriginUnder(a *rules.Authority) string {
	if a.Number == 0 {
		return l.Genesis.Origin
	}
	name, _, _ := strings.Cut(a.Vkeys[0], "+")
	return name
}

// OriginAt returns the origin that the log had at a size. a is an authority from that size or later.
func (l *Ledger) OriginAt(a *rules.Authority, size uint64) string {
	for a.Before != nil && a.Seq >= size {
		a = a.Before
	}
	return l.OriginUnder(a)
}
