package graven

import (
	"graven/internal/engine/ledger"
	"graven/internal/engine/prove"
	"graven/internal/format/proof"
)

// Size returns the number of records under the view's checkpoint. An earlier view from [View.At] keeps the checkpoint
// of the view that it came from.
func (w *View) Size() uint64 { return w.engine().Size() }

// Head returns the view's checkpoint.
func (w *View) Head() proof.Checkpoint { return w.engine().Head() }

// Checkpoint returns [View.Head] as a note that the log's key has signed.
func (w *View) Checkpoint() []byte { return w.engine().Checkpoint() }

// ProveKey returns a proof of a key's version in this view, or that the key is absent. [proof.Verifier] checks it
// without the vault, as it does all proofs. From an earlier view, the proof is about that position or time.
// Its subject is the key, or "b64:" and its base64 if it is not plain text; see [proof.Result.Subject].
func (w *View) ProveKey(key []byte) ([]byte, error) {
	return prove.Key(w.engine(), key)
}

// ProveHistory returns a proof of all versions of a key up to this view, deletes included.
func (w *View) ProveHistory(key []byte) ([]byte, error) {
	return prove.History(w.engine(), key)
}

// ProveList returns a proof that a query has exactly these live keys and versions, up to its limit. From an earlier
// view it proves the state after the last commit at or before that position or time, which it must first rebuild.
func (w *View) ProveList(q Query) ([]byte, error) {
	return prove.List(w.engine(), ledger.Query(q))
}

// ProveCount returns a proof of how many keys of a query are live. The query must not set Limit, Reverse or Compact.
func (w *View) ProveCount(q Query) ([]byte, error) {
	return prove.Count(w.engine(), ledger.Query(q))
}

// ProveRecord returns the C2SP tlog-proof that a record is in the log. Its extra line holds the record.
func (w *View) ProveRecord(seq uint64) ([]byte, error) {
	return prove.Record(w.engine(), seq)
}

// ProveConsistency returns a proof that the first oldSize records are unchanged. With an older checkpoint, it shows
// that the log has only grown.
func (w *View) ProveConsistency(oldSize uint64) ([]byte, error) {
	return prove.Consistency(w.engine(), oldSize)
}

// ProveHandover returns a proof of the log's present key, for those who know an older one; see [proof.Verifier.Follow].
func (w *View) ProveHandover() ([]byte, error) {
	return prove.Handover(w.engine())
}

// Prove returns the proof of any kind whose [proof.Result.Subject] is subject.
func (w *View) Prove(subject string) ([]byte, error) {
	return prove.Subject(w.engine(), subject)
}
