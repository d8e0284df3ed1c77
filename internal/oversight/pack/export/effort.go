package export

import (
	"graven/internal/format/record"
	"graven/internal/oversight/pack/layout"
)

// The relative costs of a package's phases.
const (
	surveyShare = 0.08

	keyCost      = 1 // in a list or a table
	entryCost    = 4
	bytesPerCost = 2 << 10 // of a value
)

// effort estimates how much of a package is written. The survey counts what the later phases will do.
type effort struct {
	report      func(share float64) // may be nil
	total, done uint64
}

// expect counts the work for an op.
func (e *effort) expect(op *record.Op, s *layout.Selected) {
	if s.Tracked && op.N == 1 {
		e.total += keyCost
	}
	if s.Kind == layout.KindRow && op.N == 1 {
		e.total += keyCost
	}
	if s.Kind != "" {
		e.total += costOf(op, s)
	}
}

func costOf(op *record.Op, s *layout.Selected) uint64 {
	if s.Omitted != "" {
		return keyCost
	}
	return entryCost + op.Size/bytesPerCost
}

// surveyed reports that the survey is at a record.
func (e *effort) surveyed(seq, last uint64) {
	if e.report != nil {
		e.report(surveyShare * float64(seq) / float64(last+1))
	}
}

// spend reports work after the survey.
func (e *effort) spend(cost uint64) {
	e.done += cost
	if e.report != nil {
		share := surveyShare + (1-surveyShare)*float64(e.done)/float64(max(e.total, e.done, 1))
		e.report(min(share, 1)) // rounding can exceed 1
	}
}
