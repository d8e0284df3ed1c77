package check

import (
	"bytes"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/merkle"
	"graven/internal/storage/savedrun"
)

// compareSavedRun compares the saved run with the replay, if it ends with the commit line that was just replayed. A file
// of another history is not damage, because no startup uses it. Its prefixes are verified whenever they are used.
func (s *stateChecker) compareSavedRun(size uint64, commit merkle.Hash) error {
	got := s.saved
	if got == nil || got.To != size || got.Commit != commit || s.ledger.Pages == nil {
		return nil
	}
	if err := s.finishSegment(); err != nil {
		return err
	}
	want, err := s.ledger.RunSoFar(size, s.r.Order.Mark())
	if err != nil && s.ledger.Tip.Run.Records > 0 {
		return nil // the blocks are damaged, which is reported
	}
	differs := func(p savedrun.Part) bool { return !bytes.Equal(got.Part(p.Name), p.Data) }
	if err != nil || got.Ops != want.Ops || got.Bytes != want.Bytes || slices.ContainsFunc(want.Parts, differs) {
		s.suspects = append(s.suspects, base.Finding{File: ledger.SavedRunFile, Offset: -1, What: "the file does not match the log and blocks"})
	}
	return nil
}
