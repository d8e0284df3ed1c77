package target

import (
	"graven/internal/engine/ledger"
	"graven/internal/lanes"
)

// LaneReader is a view as a [lanes.Reader].
type LaneReader struct{ View }

// Record implements [lanes.Reader].
func (r LaneReader) Record(seq uint64) ([]byte, error) { return OneRecord(r.View, seq) }

// Open implements [lanes.Reader].
func (r LaneReader) Open(e ledger.Entry) (lanes.Value, error) { return r.Value(e) }
