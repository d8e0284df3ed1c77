package layout

import (
	"bytes"
	"encoding/json"
	"unicode/utf8"

	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/retain"
)

// Remarks are what the companions of a record say about all its entries.
type Remarks struct {
	Author string // the actor of a merged write in its lane
	Lane   string // the lane's name
	Reason string
	// ClaimedActor is the person for whom the actor says that it acts.
	ClaimedActor string `json:"claimed_actor"`
}

// Explains reports whether the value of a selected op goes to [Plan.Explain], unless it is erased.
func (s *Selected) Explains(op *record.Op) bool {
	return s.Omitted == "" && op.HasValue() &&
		((s.Kind == KindReason || s.Kind == KindClaimedActor) && op.Size <= record.MaxReason+encryption.Overhead || s.Kind == KindLane && op.Size <= proof.MaxFile)
}

// ReceiptOf returns the stored key of the receipt that names the author of a resolved conflict, or nil for any other op.
func (s *Selected) ReceiptOf(op *record.Op) []byte {
	name, resolves := bytes.CutPrefix(op.Key, []byte(retain.LaneResolutions))
	if s.Kind != KindLane || !s.Accompanies || !resolves {
		return nil
	}
	return append([]byte{record.SpaceUser}, retain.LaneReceipts+string(name)...)
}

// Explain adds what a value says to the remarks of its record. Any writer can store a malformed one, which says nothing.
func (p *Plan) Explain(r *Remarks, op *record.Op, s *Selected, value []byte) {
	var by Remarks
	switch receipt := s.ReceiptOf(op); {
	case s.Kind == KindReason:
		r.Reason = withRemark(r.Reason, value)
		return
	case s.Kind == KindClaimedActor:
		r.ClaimedActor = withRemark(r.ClaimedActor, value)
		return
	case receipt != nil:
		var found bool
		by, found = p.authors[DigestOf(receipt)]
		p.unproven = p.unproven || !found
	default:
		by = authorIn(value)
		if key := DigestOf(op.StoredKey()); p.Named[key] {
			p.authors[key] = by
		}
	}
	r.Author, r.Lane = by.Author, by.Lane
}

// withRemark joins the texts of a record. A merge has the device's, and then its own.
func withRemark(text string, value []byte) string {
	switch {
	case !utf8.Valid(value) || len(text) > record.MaxReason:
		return text
	case text == "":
		return string(value)
	}
	return text + "; " + string(value)
}

// authorIn returns the actor of the record that the lane's key has signed in a receipt (docs/format.md §35.2).
func authorIn(receipt []byte) (none Remarks) {
	var members map[string]any // not a struct, whose fields would match regardless of case
	if !utf8.Valid(receipt) || json.Unmarshal(receipt, &members) != nil {
		return none
	}
	name, _ := members["name"].(string)
	key, _ := members["key"].(string)
	file, _ := members["proof"].(string)
	verifier, err := proof.NewVerifier(key)
	if err != nil || len(name) > record.MaxName {
		return none
	}
	result, err := verifier.Verify([]byte(file))
	if err != nil {
		return none
	}
	if proven, is := result.Claim().(proof.RecordProven); is {
		if tx, is := proven.Record.Body.(*record.Tx); is {
			return Remarks{Author: tx.Actor, Lane: name}
		}
	}
	return none
}
