package graven

import (
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
)

// Locate says where a version is now, whatever the position of the view. It neither hashes the value nor opens the
// keyring's master key, so a read may still find damage. For a delete the error is [ErrNotFound].
func (w *View) Locate(e Entry) (retention.Whereabouts, error) {
	return w.engine().LocateEntry(e.engine())
}

// LocateOp is [View.Locate] for a put or an append of record seq.
func (w *View) LocateOp(seq uint64, op *record.Op) (retention.Whereabouts, error) {
	return w.engine().Locate(retain.Use{Seq: seq, Op: op})
}

// ValueAt is [View.Value] for a put or an append of record seq.
func (w *View) ValueAt(seq uint64, op *record.Op) (*Value, error) {
	v, err := w.engine().ValueAt(seq, op)
	return (*Value)(v), err
}

// StoredValueAt is [View.StoredValue] for a put or an append of record seq.
func (w *View) StoredValueAt(seq uint64, op *record.Op) (*Value, error) {
	v, err := w.engine().StoredValueAt(seq, op)
	return (*Value)(v), err
}
