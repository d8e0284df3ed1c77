package sqlview

import (
	"io"

	"graven/internal/format/record"
)

// Ops implements [sql.View].
func (w view) Ops(seq uint64) ([]record.Op, error) { return w.opsOf(seq) }

// OpBytes implements [sql.View].
func (w view) OpBytes(seq uint64, i int, op *record.Op) ([]byte, error) {
	from := w.Client.ValueOf(w.Context, seq, i, op)
	defer from.Close()
	b, err := io.ReadAll(from)
	w.space = record.SpaceSQL // an erasure must be proven, as that of a row
	return b, w.unlessUnproven(err, op.Enc)
}
