package scrub

import (
	"cmp"
	"context"
	"path"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/record"
	"graven/internal/storage/valueindex"
)

// indexes reads the index segments and then the term index and the value index, whose names sort after theirs. They are
// one station, because a saved position must name a station that earlier releases know.
func (s *Scrubber) indexes(ctx context.Context, after string) error {
	if err := s.index(ctx, after); err != nil {
		return err
	}
	l := s.v.Ledger()
	for _, f := range l.ScrubCatalogue(ctx) {
		s.find(f)
	}
	job := ledger.ValueStep
	job.Again = true // notices files that have vanished
	l.TendValueIndex(ctx, job)
	names, err := l.Indexes.Names()
	if err != nil {
		s.find(base.Findingf(valueindex.Folder, -1, "%v", err))
	}
	return s.each(ctx, names, after, func(name string) []base.Finding {
		fault, found := l.Indexes.CheckFile(name, func(f valueindex.File) valueindex.File {
			return throttledFile{throttledReader{f, s, ctx}, f}
		})
		if !found && path.Dir(name) == valueindex.TermFolder { // a missing row would leave a due value undestroyed
			fault, found, _ = l.Indexes.CompareFile(ctx, throttledLog{l.View().IndexLog(), s, ctx}, name) // other stations report damage of the log
		}
		if !found || ctx.Err() != nil {
			return nil
		}
		return []base.Finding{l.RepairValueIndex(fault)}
	})
}

// indexBytes is about what [Scrubber.indexes] reads besides the index segments.
func (s *Scrubber) indexBytes() int64 {
	l := s.v.Ledger()
	terms := vaultdir.SizeBelow(l.Dir, valueindex.TermFolder)
	if terms > 0 {
		terms += l.Journal.Bytes()
	}
	return terms + vaultdir.SizeBelow(l.Dir, valueindex.Folder)
}

// throttledLog counts what is read of a log, and waits for it.
type throttledLog struct {
	valueindex.Log
	s   *Scrubber
	ctx context.Context // of one station
}

// Groups implements [valueindex.Log].
func (t throttledLog) Groups(from, to uint64, each func(first uint64, lines [][]byte) error) error {
	return t.Log.Groups(from, to, func(first uint64, lines [][]byte) error {
		size := 0
		for _, line := range lines {
			size += len(line)
		}
		return cmp.Or(t.s.spend(t.ctx, size), each(first, lines))
	})
}

// Artifact implements [valueindex.Log].
func (t throttledLog) Artifact(id record.ID) ([]byte, error) {
	b, err := t.Log.Artifact(id)
	return b, cmp.Or(err, t.s.spend(t.ctx, len(b)))
}
