package disposal

// The values of a block are in the records that filled it, and in later ones that repeat its bytes. The term index
// proposes the former, and the value index the latter.

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"graven/internal/format/record"
	"graven/internal/format/retain"
	"graven/internal/format/seqset"
	"graven/internal/storage/valueindex"
)

// maxRepeatable bounds the values of which the repeats are looked up at once.
const maxRepeatable = 1 << 18

// readBlocks adds their values to the blocks that the finder wants and does not remember. hides is as in [finder].
func (s *survey) readBlocks(ctx context.Context, hides bool) error {
	if hides {
		if err := s.addObjects(ctx); err != nil {
			return err
		}
	}
	var unread []*surveyed
	for _, b := range s.blocks {
		if b.outlook.known && !b.outlook.stale {
			continue
		}
		b.forget()
		if b.Record == 0 {
			if err := s.addSeal(b); err != nil {
				return err
			}
		}
		unread = append(unread, b)
	}
	return s.eachMention(ctx, unread, s.addValue)
}

// mentions is one call of [survey.eachMention].
type mentions struct {
	*survey
	ctx   context.Context
	visit func(b *surveyed, offset int64, u retain.Use) error

	visited    map[*surveyed]uint64 // the record up to which the mentions of each block have been visited
	classes    map[string]bool      // of those blocks
	repeatable map[record.ID]bool   // values that may have mentions after that
	earliest   uint64               // of those
}

// eachMention visits all mentions of the values of some blocks. Those of one block come in the order of the log.
func (s *survey) eachMention(ctx context.Context, blocks []*surveyed, visit func(b *surveyed, offset int64, u retain.Use) error) error {
	blocks = slices.SortedStableFunc(slices.Values(blocks), func(a, b *surveyed) int { return cmp.Compare(a.met, b.met) })
	for len(blocks) > 0 {
		m := &mentions{survey: s, ctx: ctx, visit: visit, visited: map[*surveyed]uint64{}, classes: map[string]bool{}, repeatable: map[record.ID]bool{}, earliest: never}
		batch := m.nextBatch(blocks)
		blocks = blocks[len(batch):]
		if err := m.visitFillers(batch); err != nil {
			return err
		}
		if err := m.visitRepeats(); err != nil {
			return err
		}
	}
	return nil
}

// nextBatch returns the first blocks, with a bounded number of values. A wide transaction is read once for all of them.
func (m *mentions) nextBatch(blocks []*surveyed) []*surveyed {
	values := uint64(0)
	for i, b := range blocks {
		if values += b.Block.Count; values > maxRepeatable && i > 0 {
			return blocks[:i]
		}
	}
	return blocks
}

// visitFillers visits the records that have filled the numbered blocks, up to their seals.
func (m *mentions) visitFillers(blocks []*surveyed) error {
	var records seqset.Set
	for _, b := range blocks {
		m.classes[b.report.Class] = true
		if b.report.Number == nil {
			m.visited[b] = 0
			m.mayRepeat(b, b.value)
			continue
		}
		m.visited[b] = cmp.Or(b.Record, m.view.Seq())
		first, err := m.startOf(b)
		if err == nil {
			err = m.search.Index.Records([]valueindex.Term{valueindex.InClass(b.report.Class)}, first, m.visited[b], records.Add)
		}
		if err != nil {
			return err
		}
	}
	return m.each(&records, func(b *surveyed, offset int64, u retain.Use) error {
		if u.Seq > m.visited[b] {
			return nil
		}
		m.mayRepeat(b, u.Op.Value)
		return m.visit(b, offset, u)
	})
}

func (m *mentions) mayRepeat(b *surveyed, value record.ID) {
	if m.visited[b] < m.view.Seq() {
		m.repeatable[value] = true
		m.earliest = min(m.earliest, m.visited[b]+1)
	}
}

func (m *mentions) visitRepeats() error {
	var records seqset.Set
	if err := m.search.Index.Writers(slices.Collect(maps.Keys(m.repeatable)), m.earliest, m.view.Seq(), records.Add); err != nil {
		return err
	}
	return m.each(&records, func(b *surveyed, offset int64, u retain.Use) error {
		if u.Seq <= m.visited[b] {
			return nil
		}
		return m.visit(b, offset, u)
	})
}

// each visits the values that some records have in the blocks of the batch.
func (m *mentions) each(records *seqset.Set, visit func(b *surveyed, offset int64, u retain.Use) error) error {
	for u, err := range retain.ValuesOf(m.search, m.search.DefaultClass(), m.classes, records) {
		if err = cmp.Or(err, m.ctx.Err()); err != nil {
			return err
		}
		b, offset, err := m.knownBlockOf(u)
		if _, inBatch := m.visited[b]; err == nil && inBatch {
			err = visit(b, offset, u)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// knownBlockOf is [survey.blockOf] for the blocks that the survey has met. It looks up no others.
func (s *survey) knownBlockOf(u retain.Use) (b *surveyed, offset int64, err error) {
	if u.Op.Chunks != nil {
		return s.byPlace[place{class: u.Class, list: *u.Op.Chunks}], 0, nil
	}
	if b := s.byPlace[place{class: u.Class, value: u.Op.Value}]; b != nil {
		return b, 0, nil
	}
	l := s.view.Ledger()
	number, offset, err := l.Blocks.BlockOf(u.Class, u.Op.Value)
	return s.byPlace[place{class: u.Class, number: number}], offset, l.Damaged(err)
}

// startOf returns the record from which a numbered block must be read. Blocks are filled in the order of the log, but
// sealed some time later. So it goes back from the seal of the previous block, until a value enters an earlier one.
func (m *mentions) startOf(b *surveyed) (uint64, error) {
	class, number := b.report.Class, *b.report.Number
	switch {
	case b.From != 0:
		return b.From, nil
	case number == 0:
		return 1, nil
	}
	if end, inBatch := m.visited[m.byPlace[place{class: class, number: number - 1}]]; inBatch {
		return end, nil // the records before that are visited for the previous block
	}
	seal, err := m.search.Blocks.Numbered(class, number-1)
	if err != nil {
		return 0, err
	}
	const firstWindow = 64
	last := min(b.met, cmp.Or(seal.Seq, b.met))
	for size := uint64(firstWindow); last > 0; size *= 4 {
		first := last - min(size, last) + 1
		var window seqset.Set
		if err := m.search.Index.Records([]valueindex.Term{valueindex.InClass(class)}, first, last, window.Add); err != nil {
			return 0, err
		}
		for _, seq := range slices.Backward(slices.Collect(window.All())) {
			if earlier, err := m.fillsEarlier(b, seq); err != nil || earlier {
				return seq, err
			}
		}
		last = first - 1
	}
	return 1, nil
}

// fillsEarlier reports whether a record is the first to mention a value in a block before a numbered one.
func (m *mentions) fillsEarlier(b *surveyed, seq uint64) (bool, error) {
	l := m.view.Ledger()
	for u, err := range retain.Values(m.search, l.Genesis.Class, map[string]bool{b.report.Class: true}, seq, seq) {
		if err = cmp.Or(err, m.ctx.Err()); err != nil {
			return false, err
		}
		if u.Op.Chunks != nil || u.Op.Size == 0 { // nearly every vault has had an empty value before
			continue
		}
		number, _, err := l.Blocks.BlockOf(u.Class, u.Op.Value)
		if err != nil {
			return false, l.Damaged(err)
		}
		if number >= *b.report.Number {
			continue
		}
		repeats := false
		if err := m.search.Index.Writers([]record.ID{u.Op.Value}, 1, seq-1, func(uint64) { repeats = true }); err != nil || !repeats {
			return err == nil, err
		}
	}
	return false, nil
}
