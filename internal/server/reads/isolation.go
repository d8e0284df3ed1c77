package reads

import (
	"bytes"
	"encoding/json"

	"graven/internal/format/record"
)

// isIsolationNote reports whether a transaction is exactly the note of a tenant's isolation level (docs/format.md §21),
// which releases up to 0.2.0 also wrote into read ledgers. doc is the value of its first op.
func isIsolationNote(tx *record.Tx, ops []record.Op, doc []byte) bool {
	if op := &ops[0]; len(ops) != 1 || tx.Actor != "" || op.Kind != record.OpPut || op.Space != record.SpaceSystem || string(op.Key) != "apart" {
		return false
	}
	var note struct {
		V     int      `json:"v"`
		Level uint     `json:"level"`
		Lacks []string `json:"lacks,omitempty"`
	}
	if json.Unmarshal(doc, &note) != nil || note.V != 1 || note.Level > 2 {
		return false
	}
	canonical, err := json.Marshal(note)
	return err == nil && bytes.Equal(canonical, doc)
}
