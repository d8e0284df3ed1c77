package disposal

// Most values that were ever due have been disposed of. This file tells that from the number of a record, so that the
// record need not be read.

import (
	"cmp"
	"math"
	"slices"
	"sort"

	"graven/internal/format/record"
	"graven/internal/format/retain"
	"graven/internal/storage/valueindex"
)

// never stands for the shred of a value that is not shredded.
const never = math.MaxUint64

// span is the records from first to last.
type span struct{ first, last uint64 }

// remains says in which records the artifacts of a class's remaining blocks were first mentioned.
type remains struct {
	*finder
	class string

	gone []goneBlock // the numbered blocks that were disposed of, by their numbers
	// between is where the other numbered blocks come from. They are filled in the order of the log.
	between []span
	singles []sealedBlock // the blocks without a number, by their records
}

// sealedBlock is what the finder keeps of a block's record.
type sealedBlock struct {
	Seq    uint64
	ID     record.ID
	Number uint64 // 0 for a block without one
}

// classBlocks has the blocks of a class in the order of the log.
type classBlocks struct{ numbered, singles []sealedBlock }

// goneBlock is a numbered block that was disposed of.
type goneBlock struct {
	sealedBlock
	earliest uint64           // the first disposal of this block or a later one
	disposal *retain.Disposal // nil until it is needed
}

func (p *finder) remainsOf(class string) (*remains, error) {
	if r := p.remains[class]; r != nil {
		return r, nil
	}
	r := &remains{finder: p, class: class}
	last, err := p.readDisposals()
	if err == nil && last > 0 {
		err = r.readBlocks()
	}
	if err == nil {
		err = r.findBetween()
	}
	p.remains[class] = r
	return r, err
}

// readDisposals lists the blocks that were disposed of, and returns the record of the last disposal.
func (p *finder) readDisposals() (uint64, error) {
	newest, err := p.search.Fact(retain.DisposalKey)
	if err != nil || p.disposed != nil {
		return newest.Seq, err
	}
	p.disposed = map[record.ID]uint64{}
	for f, err := range p.search.Facts(retain.DisposePrefix) {
		if err = cmp.Or(err, p.ctx.Err()); err != nil {
			return 0, err
		}
		id, _ := retain.ParseDisposeKey(f.Key) // the vault has judged it
		p.disposed[id] = f.Seq
	}
	return newest.Seq, nil
}

// listBlocks reads the catalogue once for all classes.
func (p *finder) listBlocks() error {
	if p.sealed != nil {
		return nil
	}
	all := map[string]classBlocks{}
	for e, err := range p.search.Blocks.From(0) {
		if err = cmp.Or(err, p.ctx.Err()); err != nil {
			return err
		}
		c := all[e.Class]
		if e.Number == nil {
			c.singles = append(c.singles, sealedBlock{Seq: e.Seq, ID: e.ID})
		} else {
			c.numbered = append(c.numbered, sealedBlock{e.Seq, e.ID, *e.Number})
		}
		all[e.Class] = c
	}
	p.sealed = all
	return nil
}

func (r *remains) readBlocks() error {
	if err := r.listBlocks(); err != nil {
		return err
	}
	for _, b := range r.sealed[r.class].numbered {
		if seq := r.disposed[b.ID]; seq != 0 {
			r.gone = append(r.gone, goneBlock{sealedBlock: b, earliest: seq})
		}
	}
	slices.SortFunc(r.gone, func(a, b goneBlock) int { return cmp.Compare(a.Number, b.Number) })
	for i := len(r.gone) - 2; i >= 0; i-- {
		r.gone[i].earliest = min(r.gone[i].earliest, r.gone[i+1].earliest)
	}
	r.singles = r.sealed[r.class].singles
	return nil
}

// findBetween reads only the disposals of blocks that have a remaining neighbour.
func (r *remains) findBetween() error {
	next := uint64(0) // the number after the last block that is gone
	for i := 0; i <= len(r.gone); i++ {
		if i < len(r.gone) && r.gone[i].Number == next {
			next++
			continue
		}
		gap := span{1, r.view.Seq()}
		if i > 0 {
			before, err := r.disposalOf(i - 1)
			if err != nil {
				return err
			}
			gap.first = before.To
		}
		if i < len(r.gone) {
			after, err := r.disposalOf(i)
			if err != nil {
				return err
			}
			gap.last = after.From
			next = r.gone[i].Number + 1
		}
		r.between = append(r.between, gap)
	}
	return nil
}

func (r *remains) disposalOf(i int) (*retain.Disposal, error) {
	b := &r.gone[i]
	if b.disposal == nil {
		f, err := r.view.DisposalOf(b.ID)
		if err != nil {
			return nil, err
		}
		t, err := retain.RecordedTarget(r.search, f)
		if err != nil {
			return nil, err
		}
		b.disposal = &t.Disposal
	}
	return b.disposal, nil
}

// count returns about how many records up to last [remains.mayHave] accepts, at most.
func (r *remains) count(last uint64) (records uint64) {
	for _, s := range r.between {
		if s.first <= last {
			records += min(s.last, last) - s.first + 1
		}
	}
	for _, b := range r.singles {
		if b.Seq <= last && r.disposed[b.ID] == 0 {
			records++
		}
	}
	return records
}

// mayHave reports whether a remaining block can hold a value that a record was the first to mention, or has brought back.
// The form of the mention may be unknown. shredded is the record that has destroyed the value's data key, or never.
func (r *remains) mayHave(m valueindex.Mention, shredded uint64) (bool, error) {
	admits, remain := r.admittedFor(m.Seq)
	switch {
	case m.Form == valueindex.Chunked:
		return remain || !admits, nil
	case remain, r.isBetween(m.Seq):
		return true, nil
	case m.Form != valueindex.SmallUsers: // a row is moved while it is current, even if it is shredded
		shredded = never
	}
	return r.mayHaveMoved(m.Seq, shredded)
}

func (r *remains) isBetween(seq uint64) bool {
	i := sort.Search(len(r.between), func(i int) bool { return r.between[i].last >= seq })
	return i < len(r.between) && r.between[i].first <= seq
}

// admittedFor reports whether blocks were admitted for a transaction, and whether one of them remains. Only a record of
// markers can come between those and the transaction.
func (r *remains) admittedFor(seq uint64) (admits, remain bool) {
	if len(r.disposed) == 0 {
		return false, true
	}
	const farthest = 2
	end := sort.Search(len(r.singles), func(i int) bool { return r.singles[i].Seq >= seq })
	for i, reach := end-1, uint64(farthest); i >= 0 && seq-r.singles[i].Seq <= reach; i-- {
		admits = true
		remain = remain || r.disposed[r.singles[i].ID] == 0
		reach = seq - r.singles[i].Seq + 1
	}
	return admits, remain
}

// mayHaveMoved reports whether a disposal before a record has moved values of the block that a transaction has filled.
func (r *remains) mayHaveMoved(seq, before uint64) (bool, error) {
	if !r.view.Policy().Moves() {
		return false, nil
	}
	sealedLater := sort.Search(len(r.gone), func(i int) bool { return r.gone[i].Seq > seq })
	for i := sealedLater; i < len(r.gone) && r.gone[i].earliest < before; i++ {
		d, err := r.disposalOf(i)
		if err != nil || d.From > seq {
			return false, err
		}
		if seq <= d.To && d.Moved != "" && r.disposed[r.gone[i].ID] < before {
			return true, nil
		}
	}
	return false, nil
}
