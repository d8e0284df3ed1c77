package disposal

// A survey reaches a block from one of its values.

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/retain"
	"graven/internal/storage/block"
	"graven/internal/storage/valueindex"
	"graven/record"
	"graven/record/retention"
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
	row, err := s.admissionOf(p.class, id)
	if err != nil || row.Seq == 0 {
		return nil, err
	}
	b := &surveyed{report: retention.BlockReport{Class: p.class}}
	b.List, b.Value = p.list, p.value
	if err := s.addRecord(b, row); err != nil {
		return nil, err
	}
	if block.IsSmallCopy(b.Block) && !s.view.Policy().Moves() {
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

// addRecord gives a block the record that an index has proposed.
func (s *survey) addRecord(b *surveyed, row valueindex.Block) error {
	rec, _, err := s.view.Ledger().RecordAt(row.Seq)
	if err != nil {
		return err
	}
	sealed, is := rec.Body.(*record.Block)
	if !is || sealed.ID != row.ID || sealed.Class != b.report.Class {
		return fmt.Errorf(`%w: the term index names record %d for block %v, but that is another; run "graven check"`, base.ErrDamaged, row.Seq, row.ID)
	}
	b.Record, b.Block, b.report.Block = row.Seq, *sealed, sealed.ID.String()
	return nil
}

// fewLookups is the number of blocks after which one listing of their class costs less than a lookup for each. Without the
// term index, each lookup may scan the log.
const fewLookups = 32

// classBlocks is what a survey knows of the records of a class's blocks.
type classBlocks struct {
	lookups  int
	numbered map[uint64]valueindex.Block // nil before they are listed
	singles  map[record.ID]valueindex.Block
}

// listedBlocks returns those of a class, or nil while it has had few lookups.
func (s *survey) listedBlocks(class string) (*classBlocks, error) {
	if s.listed[class] == nil {
		s.listed[class] = &classBlocks{}
	}
	c := s.listed[class]
	if c.lookups++; c.lookups <= fewLookups {
		return nil, nil
	}
	if c.numbered != nil {
		return c, nil
	}
	numbered, err := s.search.Index.Numbered(class, 1, s.view.Seq())
	if err != nil {
		return nil, err
	}
	singles, err := s.search.Index.Singles(class, 1, s.view.Seq())
	if err != nil {
		return nil, err
	}
	c.numbered, c.singles = map[uint64]valueindex.Block{}, map[record.ID]valueindex.Block{}
	for _, b := range numbered {
		c.numbered[b.Number] = b
	}
	for _, b := range singles {
		c.singles[b.ID] = b
	}
	return c, nil
}

// sealOf returns the record that seals a numbered block. Its Seq is 0 if the block is open.
func (s *survey) sealOf(class string, number uint64) (valueindex.Block, error) {
	switch listed, err := s.listedBlocks(class); {
	case err != nil:
		return valueindex.Block{}, err
	case listed != nil:
		return listed.numbered[number], nil
	}
	return firstOf(s.search.Index.NumberedAs(class, number, 1, s.view.Seq()))
}

// admissionOf returns the record of a block without a number. Its Seq is 0 if that is later than the view.
func (s *survey) admissionOf(class string, id record.ID) (valueindex.Block, error) {
	switch listed, err := s.listedBlocks(class); {
	case err != nil:
		return valueindex.Block{}, err
	case listed != nil:
		return listed.singles[id], nil
	}
	return firstOf(s.search.Index.SinglesWith(class, id, 1, s.view.Seq()))
}

func firstOf(blocks []valueindex.Block, err error) (valueindex.Block, error) {
	if err != nil || len(blocks) == 0 {
		return valueindex.Block{}, err
	}
	return blocks[0], nil
}

// addSeal gives a numbered block its record, unless it is open.
func (s *survey) addSeal(b *surveyed) error {
	seal, err := s.sealOf(b.report.Class, *b.report.Number)
	if err != nil || seal.Seq == 0 {
		return err
	}
	disposal, err := s.view.DisposalOf(seal.ID) // a replica may not have sealed the file yet
	b.gone = disposal.Seq != 0
	return cmp.Or(err, s.addRecord(b, seal))
}

// addSeals gives the open ones of some blocks the records that a later view has for them.
func (s *survey) addSeals(w *ledger.View, blocks []*surveyed) error {
	for seq := s.view.Seq() + 1; seq <= w.Seq(); seq++ {
		line, err := w.Record(seq)
		if err != nil {
			return err
		}
		if frame, err := record.ParseFrame(line); err != nil || frame.Kind != record.KindBlock {
			continue
		}
		rec, _, err := w.Ledger().RecordAt(seq)
		if err != nil {
			return err
		}
		sealed, is := rec.Body.(*record.Block)
		if !is || sealed.Number == nil {
			continue
		}
		if b := s.byPlace[place{class: sealed.Class, number: *sealed.Number}]; slices.Contains(blocks, b) {
			b.Record, b.Block, b.report.Block = seq, *sealed, sealed.ID.String()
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
