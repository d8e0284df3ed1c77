package scrub

import (
	"context"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/storage/valueindex"
)

// indexes reads the index segments and then the value index, whose names sort after theirs. They are one station,
// because a saved position must name a station that earlier releases know.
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
	names, err := l.Values.Names()
	if err != nil {
		s.find(base.Findingf(valueindex.Folder, -1, "%v", err))
	}
	return s.each(ctx, names, after, func(name string) []base.Finding {
		fault, found := l.Values.CheckFile(name, func(f valueindex.File) valueindex.File {
			return throttledFile{throttledReader{f, s, ctx}, f}
		})
		if !found || ctx.Err() != nil {
			return nil
		}
		return []base.Finding{l.RepairValueIndex(fault)}
	})
}
