package disposal

// A survey reaches a block from one of its values.

import (
	"cmp"
	"errors"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/storage/block"
	"graven/internal/storage/catalogue"
)

// blockOf returns the block that holds a value now, or nil, and the value's offset in a numbered block.
func (s *survey) blockOf(u retain.Use) (b *surveyed, offset int64, err error) {
	if u.Op.Chunks != nil {
		b, err = s.single(place{class: u.Class, list: *u.Op.Chunks}, u.Op.Value)
		return b, 0, err
	}
	l := s.view.Ledger()
	number, offset, err := l.Blocks.BlockOf(u.Class, u.Op.Value)
	if err != nil {
		return nil, 0, l.Damaged(err)
	}
	if b, err = s.numbered(u.Class, number); err != nil || !b.gone {
		return b, offset, err
	}
	b, err = s.single(place{class: u.Class, value: u.Op.Value}, u.Op.Value)
	return b, 0, err
}

// numbered returns a block with a number, which may be open or gone.
func (s *survey) numbered(class string, number uint64) (*surveyed, error) {
	p := place{class: class, number: number}
	if b := s.byPlace[p]; b != nil {
		return b, nil
	}
	b := &surveyed{report: retention.BlockReport{Class: class, Number: &number}}
	if id, _, sealed := s.view.Ledger().Blocks.SealedOf(class, number); sealed {
		disposal, err := s.view.DisposalOf(id)
		if err != nil {
			return nil, err
		}
		b.gone = disposal.Seq != 0
	}
	s.byPlace[p] = b
	return b, nil
}

// single returns the remaining block of a chunked value or of a copy, or nil.
func (s *survey) single(p place, value record.ID) (*surveyed, error) {
	if b, known := s.byPlace[p]; known {
		return b, nil
	}
	l := s.view.Ledger()
	ids, err := l.Blocks.ChunkBlocksOf(p.class, cmp.Or(p.list, p.value))
	if err != nil {
		return nil, l.Damaged(err)
	}
	for _, id := range ids {
		b, err := s.singleWith(p, id)
		if err != nil {
			return nil, err
		}
		if b != nil {
			b.value = value
			s.byPlace[p] = b
			return b, nil
		}
	}
	return nil, nil
}

// singleWith returns the block with an id if it remains, and is that of a place.
func (s *survey) singleWith(p place, id record.ID) (*surveyed, error) {
	if disposal, err := s.view.DisposalOf(id); err != nil || disposal.Seq != 0 {
		return nil, err
	}
	row, err := s.search.Blocks.Chunks(id)
	if err != nil || row.Seq == 0 {
		return nil, err
	}
	b := &surveyed{report: retention.BlockReport{Class: p.class}}
	b.List, b.Value = p.list, p.value
	b.addRecord(row)
	if block.IsSmallCopy(b.Block) && !s.mayMove() {
		return nil, nil
	}
	l := s.view.Ledger()
	st, err := l.Blocks.StubOf(b.Block)
	switch err = l.Damaged(err); {
	case errors.Is(err, base.ErrDamaged) && block.IsSmallCopy(b.Block): // the damage is on record
		return nil, nil
	case err != nil:
		return nil, err
	case st.OfSmallCopy() != b.OfCopy(), st.Entries[len(st.Entries)-1].ID != cmp.Or(p.list, p.value): // a chunk has the same bytes
		return nil, nil
	}
	return b, nil
}

func (b *surveyed) addRecord(e catalogue.Entry) {
	b.Record, b.Block, b.report.Block = e.Seq, e.Block, e.ID.String()
}

// addSeal gives a numbered block its record, unless it is open.
func (s *survey) addSeal(b *surveyed) error {
	seal, err := s.search.Blocks.Numbered(b.report.Class, *b.report.Number)
	if err != nil || seal.Seq == 0 {
		return err
	}
	disposal, err := s.view.DisposalOf(seal.ID) // a replica may not have sealed the file yet
	b.gone = disposal.Seq != 0
	b.addRecord(seal)
	return err
}

// addSeals gives the open ones of some blocks the records that a later view has for them.
func (s *survey) addSeals(w *ledger.View, blocks []*surveyed) error {
	list := w.BlockList()
	defer list.Close()
	for e, err := range list.From(s.view.Seq() + 1) {
		if err != nil {
			return err
		}
		if e.Number == nil {
			continue
		}
		if b := s.byPlace[place{class: e.Class, number: *e.Number}]; slices.Contains(blocks, b) {
			b.addRecord(e)
		}
	}
	return nil
}

// want adds a block to the survey. seq is a record with one of its values.
func (s *survey) want(b *surveyed, seq uint64) {
	if !b.wanted {
		b.wanted, b.met = true, seq
		s.blocks = append(s.blocks, b)
	}
}

// inLogOrder sorts blocks by their first records. Of those of one transaction, the numbered ones come first.
func inLogOrder(a, b *surveyed) int {
	number := func(b *surveyed) uint64 { return *cmp.Or(b.report.Number, new(uint64(never))) }
	return cmp.Or(cmp.Compare(a.From, b.From), cmp.Compare(number(a), number(b)), cmp.Compare(a.Record, b.Record))
}
