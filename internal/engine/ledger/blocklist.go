package ledger

import (
	"iter"

	"graven/internal/format/record"
	"graven/internal/storage/catalogue"
)

// BlockList answers from the catalogue which record seals a block, up to a view's position. It reads the records that the
// catalogue does not cover from the log. It is for one goroutine, and must be closed.
type BlockList struct {
	log       blockLog
	end       uint64
	catalogue *catalogue.Catalogue // nil until it is needed

	later    map[blockName]catalogue.Entry // the records after the catalogue; nil until they are read
	laterErr error
}

// blockName names a numbered block by its class and number, and a chunk block by its id.
type blockName struct {
	class  string
	number uint64
	id     record.ID
}

// BlockList returns the list of the view's blocks. It reads nothing yet.
func (w *View) BlockList() *BlockList {
	return &BlockList{log: blockLog{w.ledger, w}, end: w.pos + 1}
}

// Close closes the files of the catalogue.
func (b *BlockList) Close() {
	if b.catalogue != nil {
		b.catalogue.Close()
	}
}

func (b *BlockList) opened() *catalogue.Catalogue {
	if b.catalogue == nil {
		b.catalogue = catalogue.Open(b.log.source(), b.end)
	}
	return b.catalogue
}

// Numbered returns the record of a numbered block. Its Seq is 0 if the block is open.
func (b *BlockList) Numbered(class string, number uint64) (catalogue.Entry, error) {
	if c := b.opened(); number < c.Totals()[class].Numbered {
		e, err := c.Numbered(class, number)
		return e, b.log.ledger.Damaged(err)
	}
	return b.laterBlock(blockName{class: class, number: number})
}

// Chunks returns the record of a chunk block. Its Seq is 0 if there is none.
func (b *BlockList) Chunks(id record.ID) (catalogue.Entry, error) {
	if e, _, found, err := b.opened().Chunks(id); found || err != nil {
		return e, b.log.ledger.Damaged(err)
	}
	return b.laterBlock(blockName{id: id})
}

func (b *BlockList) laterBlock(name blockName) (catalogue.Entry, error) {
	if b.later == nil {
		b.later = map[blockName]catalogue.Entry{}
		for e, err := range b.From(b.opened().End()) {
			key := blockName{id: e.ID}
			if e.Number != nil {
				key = blockName{class: e.Class, number: *e.Number}
			}
			if _, again := b.later[key]; !again && err == nil {
				b.later[key] = e
			}
			b.laterErr = err
		}
	}
	return b.later[name], b.laterErr
}

// From yields the block records from a seq on, in order. Those of the catalogue were verified when it was written. An error
// is the last thing that it yields.
func (b *BlockList) From(seq uint64) iter.Seq2[catalogue.Entry, error] {
	return func(yield func(catalogue.Entry, error) bool) {
		for e, err := range b.log.records(b.opened(), seq, b.end) {
			if !yield(e, b.log.ledger.Damaged(err)) {
				return
			}
		}
	}
}

// Seqs yields the seqs of the block records from first to last, in order, by the index. It reads none of them.
func (b *BlockList) Seqs(first, last uint64) iter.Seq2[uint64, error] {
	return func(yield func(uint64, error) bool) {
		for seq, err := range b.log.ledger.blockSeqs(first, min(last+1, b.end)) {
			if !yield(seq, b.log.ledger.Damaged(err)) {
				return
			}
		}
	}
}

// Confirms reports whether the log has a block record, as verified by the view's tree.
func (b *BlockList) Confirms(e catalogue.Entry) bool {
	logged, err := b.log.blockAt(e.Seq)
	return err == nil && e.Seq < b.end && logged.Equals(e)
}
