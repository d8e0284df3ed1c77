package disposal

import (
	"cmp"
	"iter"
	"slices"
	"sort"

	"graven/internal/format/retain"
	"graven/internal/storage/index"
)

// span is the records from first to last. It is empty if first is greater.
type span struct{ first, last uint64 }

// spans are sorted, and do not overlap.
type spans []span

func merged(all []span) (set spans) {
	slices.SortFunc(all, func(a, b span) int { return cmp.Compare(a.first, b.first) })
	for _, s := range all {
		if n := len(set) - 1; n >= 0 && s.first <= set[n].last {
			set[n].last = max(set[n].last, s.last)
		} else if s.first <= s.last {
			set = append(set, s)
		}
	}
	return set
}

// within yields the records of the set that are in a span.
func (set spans) within(s span) iter.Seq[uint64] {
	return func(yield func(uint64) bool) {
		i := sort.Search(len(set), func(i int) bool { return set[i].last >= s.first })
		for ; i < len(set) && set[i].first <= s.last; i++ {
			for seq := max(s.first, set[i].first); seq <= min(s.last, set[i].last); seq++ {
				if !yield(seq) {
					return
				}
			}
		}
	}
}

// startsAfter reports whether the set has no record up to seq.
func (set spans) startsAfter(seq uint64) bool { return len(set) == 0 || set[0].first > seq }

// liveRecords returns records among which every artifact in the remaining blocks of a class was first mentioned.
func (p *precheck) liveRecords(class string) (spans, error) {
	if set, known := p.live[class]; known {
		return set, nil
	}
	if err := p.addRecords(p.ctx, p.view, 0, map[string]bool{class: true}); err != nil {
		return nil, err
	}
	rewritten, err := p.readDisposals(class)
	if err != nil {
		return nil, err
	}
	numbered, err := p.numberedRecords(class)
	if err != nil {
		return nil, err
	}
	single, err := p.singleRecords(class)
	p.live[class] = merged(slices.Concat(rewritten, numbered, single))
	return p.live[class], err
}

// readDisposals gives the numbered blocks of a class that are gone their records. It returns those of the chunked values
// that were disposed of and written again.
func (p *precheck) readDisposals(class string) (rewritten []span, err error) {
	log := p.view.Facts()
	for f, err := range log.Facts(retain.DisposePrefix) {
		if err = cmp.Or(err, p.ctx.Err()); err != nil {
			return nil, err
		}
		switch t, err := retain.RecordedTarget(log, f); {
		case err != nil:
			return nil, err
		case t.Block.Class != class, t.OfCopy():
		case t.Block.Number != nil:
			p.at(place{class: class, number: *t.Block.Number}).Disposal = t.Disposal
		case p.byPlace[place{class: class, list: t.List}] != nil:
			rewritten = append(rewritten, span{t.From, t.To})
		}
	}
	return rewritten, nil
}

// numberedRecords uses that the numbered blocks of a class are filled in the order of the log. So the blocks that remain
// are between the records of those that are gone, and before their own seals.
func (p *precheck) numberedRecords(class string) (all []span, err error) {
	first, open := uint64(1), false // open: the last of all reaches the block before this one
	for number := range p.blockCounts[class] {
		b := p.at(place{class: class, number: number})
		switch {
		case b.gone && open:
			all[len(all)-1].last = min(all[len(all)-1].last, b.From)
		case !b.gone && !open:
			border, err := p.borderBefore(class, number)
			if err != nil {
				return nil, err
			}
			all = append(all, span{first: max(first, border)})
		}
		first, open = b.To, !b.gone
		if open {
			all[len(all)-1].last = cmp.Or(b.Record, p.view.Seq())
		}
	}
	return all, nil
}

// borderBefore returns the last border between index segments at which a block was still empty, or 0.
func (p *precheck) borderBefore(class string, number uint64) (uint64, error) {
	x := p.view.Ledger().Index
	for _, border := range slices.Backward(x.Borders()) {
		entered, err := x.EnteredAt(border.To) // it is empty if the segment was merged meanwhile
		if err != nil {
			return 0, err
		}
		begun := slices.ContainsFunc(entered, func(e index.Entered) bool { return e.Class == class && e.Number >= number })
		if len(entered) > 0 && !begun {
			return border.To, nil
		}
	}
	return 0, nil
}

// singleRecords covers the blocks that hold one value. A copy was first mentioned with the block that it comes from, and
// a chunked value not before the group that admitted its block.
func (p *precheck) singleRecords(class string) (all []span, err error) {
	oldest := p.view.Size()
	for _, b := range p.blocks {
		switch {
		case b.report.Class != class, b.report.Number != nil:
		case b.OfCopy():
			number, _, err := p.view.Ledger().Blocks.BlockOf(class, b.Value)
			if err != nil {
				return nil, err
			}
			if home := p.at(place{class: class, number: number}); home.gone {
				all = append(all, span{home.From, home.To})
			}
		default:
			oldest = min(oldest, b.Record)
		}
	}
	if oldest == p.view.Size() {
		return all, nil
	}
	then, err := p.view.At(oldest)
	if err != nil {
		return nil, err
	}
	commit, _, err := then.CommitAt()
	return append(all, span{commit, p.view.Seq()}), err
}
