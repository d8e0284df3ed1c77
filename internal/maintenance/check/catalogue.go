package check

import (
	"errors"
	"iter"
	"slices"

	"graven/internal/engine/ledger"
	"graven/internal/storage/catalogue"
)

// checkCatalogue compares the catalogue of blocks with the first size records. A vault that this process can write gets a
// faulty one replaced.
func (c *checker) checkCatalogue(size uint64) {
	err := catalogue.Check(c.ctx, catalogue.Source{Dir: c.dir, Vault: c.genesis.Vault, Log: checkedBlocks{c, size}})
	fault, isFault := errors.AsType[*catalogue.Fault](err)
	switch {
	case !isFault: // the first pass reports what is wrong with the log
	case c.live != nil:
		c.add(c.live.Ledger().RepairCatalogue(fault))
	default:
		c.add(ledger.CatalogueFinding(fault))
	}
}

// checkedBlocks is the block records that the first pass has verified.
type checkedBlocks struct {
	checker *checker
	size    uint64
}

func (l checkedBlocks) Size() uint64 { return l.size }

func (l checkedBlocks) Line(seq uint64) ([]byte, error) {
	return checkedLog{checker: l.checker, size: l.size}.Record(seq)
}

func (l checkedBlocks) Blocks(from, to uint64) iter.Seq2[catalogue.Entry, error] {
	return func(yield func(catalogue.Entry, error) bool) {
		seqs := l.checker.blockSeqs
		first, _ := slices.BinarySearch(seqs, from)
		for i := first; i < len(seqs) && seqs[i] < to; i++ {
			if !yield(catalogue.Entry{Seq: seqs[i], Block: l.checker.blocks[i]}, nil) {
				return
			}
		}
	}
}
