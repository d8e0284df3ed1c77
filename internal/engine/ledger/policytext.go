package ledger

import (
	"fmt"

	"graven/internal/engine/base"
)

// PolicyText returns the document that a genesis or policy record puts into force.
func (w *View) PolicyText(seq uint64) ([]byte, error) {
	rec, _, err := w.Parsed(seq)
	if err != nil {
		return nil, err
	}
	id, ok := rec.PolicyID()
	if !ok {
		return nil, fmt.Errorf("the policy of record %d: %w: the record is of kind %s, expected genesis or policy", seq, base.ErrNotFound, rec.Kind)
	}
	return w.ledger.Artifact(id)
}
