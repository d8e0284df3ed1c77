package trust

import (
	"bytes"

	"graven/internal/format/record"
)

// Document implements [reads.Log]. A server is asked for a value by the number of its op.
func (w readView) Document(seq uint64, number int, op *record.Op) ([]byte, error) {
	v, err := w.ValueOf(seq, number, op)
	if err != nil {
		return nil, err
	}
	var b bytes.Buffer
	_, err = v.WriteTo(&b)
	return b.Bytes(), err
}
