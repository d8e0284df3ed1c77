package ledger

import (
	"bytes"
	"fmt"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/engine/rules"
	"graven/internal/format/merkle"
	"graven/internal/format/record"
	"graven/internal/format/state"
	"graven/internal/storage/index"
)

// A bulk load writes many new keys in ascending order. The code in this file gives such a
// transaction the same links, index and state as the general path in apply.go, without a
// search from the root for each key.

const (
	MinBulk   = 32  // ops below which the general path is as fast
	BulkChunk = 512 // ops that go to the index and the state in one call
)

// gapFinder recognises keys that the state never had. It remembers one gap between two
// neighbouring keys of the state, so the state must not change while it is in use.
type gapFinder struct {
	edit *state.Edit // nil: nothing is recognised

	space    byte
	from, to []byte // the gap; from is nil if there is none, to if it reaches the end of the space
	hits     int    // keys that were found in it
	// Where keys are scattered, gaps are useless. The finder then lets pause keys pass before it
	// looks for another gap, twice as many each time.
	pause, passed int
}

func newGapFinder(edit *state.Edit, ops []record.Op) gapFinder {
	if len(ops) < MinBulk {
		return gapFinder{}
	}
	return gapFinder{edit: edit}
}

// unwritten reports whether the key of an op certainly never had a version. After false the
// caller must look the key up, which also reports a page that cannot be read.
func (g *gapFinder) unwritten(op *record.Op) bool {
	const worthwhile = 4 // hits
	if g.edit == nil {
		return false
	}
	if g.holds(op) {
		g.hits++
		return true
	}
	if g.hits >= worthwhile {
		g.pause = 0
	}
	if g.passed < g.pause {
		g.passed++
		return false
	}
	g.pause, g.passed, g.hits = 2*g.pause+1, 0, 0
	next, err := g.edit.Next(op.StoredKey())
	if err != nil {
		return false
	}
	g.space, g.from, g.to = op.Space, op.Key, nil
	if next != nil && next[0] == op.Space {
		g.to = next[1:]
	}
	return g.holds(op)
}

func (g *gapFinder) holds(op *record.Op) bool {
	return g.from != nil && op.Space == g.space && bytes.Compare(g.from, op.Key) <= 0 && (g.to == nil || bytes.Compare(op.Key, g.to) < 0)
}

// newKeys returns how many ops at the start write the first version of a key, in ascending order
// within one space. It stops counting at bulkChunk.
func newKeys(ops []record.Op, chain []rules.Link) int {
	n := min(len(ops), BulkChunk)
	for i := range n {
		op := &ops[i]
		if !op.Kind.WritesKey() || chain[i].N != 1 || i > 0 && (op.Space != ops[i-1].Space || bytes.Compare(ops[i-1].Key, op.Key) >= 0) {
			return i
		}
	}
	return n
}

// bulkApplier is applyOps for the stretches of a transaction that newKeys finds.
type bulkApplier struct {
	ledger  *Ledger
	edit    *state.Edit
	seq     uint64
	touched *[][]byte

	items []index.Item // reused from one stretch to the next
}

// apply applies ops, of which the first has the number at in its transaction.
func (b *bulkApplier) apply(at int, ops []record.Op, digests []merkle.Hash) error {
	size := 0
	for i := range ops {
		size += 1 + len(ops[i].Key)
	}
	keys := make([]byte, 0, size)
	b.items = slices.Grow(b.items[:0], len(ops))
	for i := range ops {
		op, from := &ops[i], len(keys)
		keys = append(append(keys, op.Space), op.Key...)
		key := keys[from:len(keys):len(keys)]
		b.items = append(b.items, index.Item{Key: key, Version: versionOf(op, at+i, b.seq, rules.Link{N: 1})})
	}
	l := b.ledger
	if b.seq >= l.Startup.indexed {
		added, err := l.Index.AddAll(b.items)
		l.Tip.Versions += uint64(added)
		if b.touched != nil {
			for i := range added {
				*b.touched = append(*b.touched, b.items[i].Key)
			}
		}
		if err != nil {
			return fmt.Errorf("%w: %w", base.ErrDamaged, err)
		}
	}
	for i := 0; i < len(ops) && b.edit != nil; i++ {
		if err := putVersion(b.edit, b.items[i].Key, &ops[i], b.seq, rules.Link{N: 1}, digests[i]); err != nil {
			return l.putFailed(b.seq, at+i, err)
		}
	}
	return nil
}

// versionOf is the version that op number i of record seq makes, as the index holds it.
func versionOf(op *record.Op, i int, seq uint64, l rules.Link) index.Version {
	return index.Version{
		Seq: seq, N: l.N, Prev: l.Prev, Skip: l.Skip, Op: uint32(i), Live: op.Kind == record.OpPut,
		Size: op.Size, Value: op.Value, Chunks: op.Chunks, Type: op.Type,
	}
}

// putFailed condemns the state pages because of an op that could not be put, and returns the error.
func (l *Ledger) putFailed(seq uint64, op int, err error) error {
	l.Condemn(err)
	return l.wayOut(fmt.Errorf("%w: record %d op %d: %w", base.ErrDamaged, seq, op, err))
}
