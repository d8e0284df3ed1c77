package prove

import (
	"graven/internal/engine/ledger"
	"graven/internal/format/record/retention"
)

// End says whether the vault of a view is closed or removed, and proves it. The proofs have the cosignatures that the
// view's checkpoint has got so far.
func End(w *ledger.View) (*retention.End, error) {
	markers, err := w.End()
	if err != nil {
		return nil, err
	}
	end := &retention.End{Vault: w.Ledger().Name, ID: w.Ledger().Genesis.Vault.String()}
	if markers.Closed == 0 {
		return end, nil
	}
	if w.Witnesses().Any() {
		if all, err := w.Endorsed(); err == nil { // the log's own signature is enough for a proof
			w = all
		}
	}
	end.Closed, end.Removed, end.Successor, end.Checkpoint = markers.Closed, markers.Removed, w.Policy().Successor, string(w.Note())
	var closing, removal, handover []byte
	closing, err = Op(w, end.Closed, 0)
	if err == nil && end.Removed != 0 {
		removal, err = Op(w, end.Removed, 0)
	}
	if err == nil && w.Authority().Number > 0 {
		handover, err = Handover(w)
	}
	if err != nil {
		return nil, err
	}
	end.ClosingProof, end.RemovalProof, end.HandoverProof = string(closing), string(removal), string(handover)
	return end, nil
}
