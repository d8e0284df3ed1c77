package ledger

import (
	"graven/internal/format/merkle"
	"graven/internal/storage/index"
)

// ColdOpLine is OpLine with an empty cache. It reports whether the line was hashed alone, and found by an estimate.
func (w *View) ColdOpLine(stored []byte, seq uint64, digest merkle.Hash) (line []byte, alone, estimated bool, err error) {
	w.ledger.read.Remove(w.ledger.placesPage(seq))
	found, err := w.findOp(stored, seq, digest)
	alone = found.places != nil
	return found.line, alone, alone && found.places.starts == nil, err
}

func (p *PastStates) Kept() []PastState { return p.kept }

const MaxPast = maxPast

func (p *PastStates) Keep(s PastState, most int64) { p.keep(s, most) }

var NewRecent = newRecent

const ManySegments = manySegments

func (x *EndedRun) Versions() *uint64 { return &x.versions }

func (l *Ledger) RowsOf(r *EndedRun) (index.Run, error) { return l.rowsOf(r) }

func (d *recent) OfKind(kind string) (seqs []uint64) { return d.ofKind(kind) }

func (v *Value) Whole() []byte { return v.whole }
