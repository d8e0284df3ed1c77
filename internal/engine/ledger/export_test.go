package ledger

import (
	"graven/internal/storage/index"
)

func (l *Ledger) LineAt(seq uint64, op int) []byte {
	places, inline := l.locateOps(seq)
	return l.lineAt(places, inline, op)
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
