package ledger

import (
	"fmt"
	"slices"

	"graven/internal/format/record"
	"graven/internal/storage/index"
)

// SealRuns makes the segments of all ended runs within a size, which is synced.
func (l *Ledger) SealRuns(size uint64) error {
	for {
		r := l.nextEnded(size)
		if r == nil {
			return nil
		}
		if err := l.sealRun(r); err != nil {
			return err
		}
	}
}

// nextEnded is the first ended run that lies within a size, nil if there is none.
func (l *Ledger) nextEnded(size uint64) *EndedRun {
	l.runsMu.Lock()
	defer l.runsMu.Unlock()
	if len(l.runsEnded) == 0 || l.runsEnded[0].To > size {
		return nil
	}
	return l.runsEnded[0]
}

// EndedRuns is how many runs wait for their segments.
func (l *Ledger) EndedRuns() int {
	l.runsMu.Lock()
	defer l.runsMu.Unlock()
	return len(l.runsEnded)
}

// sealRun makes the segment of a run, and lets go of what it holds.
func (l *Ledger) sealRun(r *EndedRun) error {
	made, err := l.sealSegment(r)
	if err != nil {
		return l.sealFailed(r, err)
	}
	l.RecordSegments([]index.Made{made})
	l.forgetRun(r)
	return nil
}

func (l *Ledger) sealFailed(r *EndedRun, err error) error {
	return l.Damaged(fmt.Errorf("index segment of run %d: %w", r.number, err))
}

// forgetRun releases what memory holds of the oldest ended run, whose segment is in use.
func (l *Ledger) forgetRun(r *EndedRun) {
	l.Blocks.Forget(r.End)
	l.Journal.Forget(r.To)
	l.Recent.forget(r.To)
	l.runsMu.Lock()
	l.runsEnded = l.runsEnded[1:]
	l.runsMu.Unlock()
}

// Seal makes the segment of one run for a replay from the first record, which may continue meanwhile.
type Seal struct {
	ledger *Ledger
	run    *EndedRun
	rows   index.Run
}

// BeginSeal collects the rows of the run that ends at a size. The seal before it must be finished.
func (l *Ledger) BeginSeal(size uint64) (*Seal, error) {
	r := l.nextEnded(size)
	rows, err := l.rowsOf(r)
	if err != nil {
		return nil, l.sealFailed(r, err)
	}
	return &Seal{l, r, rows}, nil
}

// Write writes the segment. It may run in any goroutine.
func (s *Seal) Write() (index.Made, error) {
	made, err := s.ledger.Index.Seal(s.rows)
	if err != nil {
		return made, s.ledger.sealFailed(s.run, err)
	}
	return made, nil
}

// Finish follows a Write that has succeeded.
func (s *Seal) Finish() { s.ledger.forgetRun(s.run) }

// sealSegment writes the segment of a run and puts it in play.
func (l *Ledger) sealSegment(r *EndedRun) (index.Made, error) {
	if l.partial.get().exists() {
		return l.sealPartial(r)
	}
	rows, err := l.rowsOf(r)
	if err != nil {
		return index.Made{}, err
	}
	return l.Index.Seal(rows)
}

// RecordSegments lets the next group record segments that no record tells of yet.
func (l *Ledger) RecordSegments(made []index.Made) {
	if len(made) > 0 && l.ReadOnly.Text == "" && l.Startup.Entry.Size > 0 {
		l.earlierSegments.Do(l.segmentsBefore) // their records are far apart, and most processes make no segment
	}
	l.segmentsMu.Lock()
	defer l.segmentsMu.Unlock()
	for _, m := range made {
		if m.Number >= l.segmentsTo[m.Level] {
			l.segmentsTo[m.Level] = m.Number + 1
			l.segments = append(l.segments, record.Segment{Level: m.Level, Number: m.Number, Format: l.Index.Version(), Root: m.Root})
		}
	}
}

// segmentRecorded notes that the log tells of a segment: it need not wait for a record of
// this process any more, nor one before it.
func (l *Ledger) segmentRecorded(b *record.Segment) {
	l.segmentsMu.Lock()
	defer l.segmentsMu.Unlock()
	l.segmentsTo[b.Level] = max(l.segmentsTo[b.Level], b.Number+1)
	l.segments = slices.DeleteFunc(l.segments, func(s record.Segment) bool { return s.Level == b.Level && s.Number <= b.Number })
}

// TakeSegments returns the segments that wait for a record, and forgets them.
func (l *Ledger) TakeSegments() []record.Segment {
	l.segmentsMu.Lock()
	defer l.segmentsMu.Unlock()
	segments := l.segments
	l.segments = nil
	return segments
}

// GiveBackSegments undoes takeSegments for a group that was refused.
func (l *Ledger) GiveBackSegments(segments []record.Segment) {
	l.segmentsMu.Lock()
	defer l.segmentsMu.Unlock()
	l.segments = append(slices.Clone(segments), l.segments...)
}

const (
	WALPressure   = 8 // files' worth of groups that may wait to be synced elsewhere
	RunPressure   = 8 // runs that may wait for their segments
	StatePressure = 2 // times what is due to be written that the state may hold
)

// SegmentsWait reports whether index segments wait for their records.
func (l *Ledger) SegmentsWait() bool {
	l.segmentsMu.Lock()
	defer l.segmentsMu.Unlock()
	return len(l.segments) > 0
}
