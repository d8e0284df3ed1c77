package disposal

import (
	"fmt"
	"slices"

	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/util/slicex"
)

// sort returns the blocks that can be disposed of, open ones included, and notes why others stay.
func (s *survey) sort() ([]*surveyed, error) {
	var free []*surveyed
	for _, b := range s.blocks {
		switch r := &b.report; {
		case b.gone || !b.selected || r.Due == 0:
		case b.held:
			s.keep(b, retention.KeptHeld, retain.Retained("one of its values", r.Rules).Text)
		case b.bound != "":
			s.keep(b, retention.KeptOpen, fmt.Sprintf("its expired values of class %q are not encrypted, and are rows of a table, or are in blocks of class %q although their own class keeps its expired clear text", b.bound, r.Class))
		case b.open:
			s.keep(b, retention.KeptOpen, fmt.Sprintf("its values are not encrypted, and class %q is not closed", r.Class))
		case b.shared && r.Values == 1:
			s.keep(b, retention.KeptShared, "another version with the same bytes or the same data key is still in use or under retention")
		case b.shared:
			s.keep(b, retention.KeptShared, "it also holds values that are still in use or under retention")
		case slices.ContainsFunc(b.pruned, func(id record.ID) bool { return s.couldBeFact(b, id) }):
			s.keep(b, retention.KeptShared, "one of its values has bytes that the vault's own records may need")
		default:
			if err := s.complete(b); err != nil {
				return nil, err
			}
			free = append(free, b)
		}
	}
	return s.allowed(free, s.keep)
}

// complete gives a block what the rule needs besides its values.
func (s *survey) complete(b *surveyed) error {
	if b.Record == 0 {
		b.Block = record.Block{Class: b.report.Class, Number: b.report.Number, Count: b.report.Values}
		if b.foreseen {
			b.Block.Count-- // the log lacks the note
		}
		return nil
	}
	st, err := s.view.Ledger().Blocks.StubOf(b.Block)
	if err != nil {
		return s.view.Ledger().Damaged(err)
	}
	b.Table, b.extent = st.Table, st.Extent()
	return nil
}

// allowed returns the blocks that the rule lets go, and passes the others to keep.
func (s *survey) allowed(blocks []*surveyed, keep func(*surveyed, retention.KeptBecause, string)) (free []*surveyed, err error) {
	targets := slicex.Map(blocks, func(b *surveyed) retain.Target { return b.Target })
	refusals, err := s.appraiser.Refusals(targets, s.view.Ledger().Genesis.Class)
	for i, refusal := range refusals {
		if b := blocks[i]; refusal == nil {
			free = append(free, b)
		} else {
			b.report.Rules = refusal.Rules
			keep(b, retention.KeptShared, refusal.Text)
		}
	}
	return free, err
}

// couldBeFact reports whether a later fact may repeat a value of a block; see [retain.CouldBeFact]. It cannot tell of a
// block that is evicted or damaged, except for the note of this disposal.
func (s *survey) couldBeFact(b *surveyed, id record.ID) bool {
	l := s.view.Ledger()
	if b.List != (record.ID{}) || b.report.Class != l.Genesis.Class {
		return false
	}
	ref, found, _ := l.Blocks.Lookup(b.report.Class, id)
	if id == s.note || !found || ref.Size() == 0 {
		return id == s.note || found
	}
	ref = l.Blocks.Present(ref, id)
	if start, _ := l.Blocks.ReadPart(ref, 0, len(retain.FactStart)); string(start) != retain.FactStart {
		return false
	}
	value, err := l.Blocks.Read(ref, id)
	return err == nil && retain.CouldBeFact(value)
}

func (s *survey) keep(b *surveyed, because retention.KeptBecause, text string) {
	b.report.Because, b.report.Text, b.report.Moved = because, notice.Of(text), 0
	s.kept = append(s.kept, b)
}
