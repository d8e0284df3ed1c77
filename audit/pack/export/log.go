package export

import (
	"fmt"
	"math/bits"
	"slices"

	"graven"
	"graven/audit/pack/internal/layout"
	"graven/merkle"
	"graven/record"
)

// loaded is a record with all its ops.
type loaded struct {
	*layout.Record
	tree  opTree         // of a wide transaction; made when it is first needed
	byKey map[string]int // the op that writes each stored key; made when it is first needed
}

// logReader reads records. It keeps the wide transactions that were used last, because many entries and parts can
// refer to the same one.
type logReader struct {
	view         *graven.View
	defaultClass string
	wide         []*loaded // the one used last is the last
	wideOps      int
}

// A logReader keeps at most so many wide transactions, with at most so many ops besides those of the one read last.
const (
	keptRecords = 8
	keptOps     = 100_000
)

func newLogReader(view *graven.View) (*logReader, error) {
	l := &logReader{view: view}
	first, err := l.record(0)
	if err != nil {
		return nil, err
	}
	genesis, is := first.Parsed.Body.(*record.Genesis)
	if !is {
		return nil, fmt.Errorf("%w: record 0 is not a genesis", graven.ErrDamaged)
	}
	l.defaultClass = genesis.Class
	return l, nil
}

func (l *logReader) record(seq uint64) (*loaded, error) {
	if i := slices.IndexFunc(l.wide, func(r *loaded) bool { return r.Seq == seq }); i >= 0 {
		r := l.wide[i]
		l.wide = append(slices.Delete(l.wide, i, i+1), r)
		return r, nil
	}
	line, err := l.view.Record(seq)
	if err != nil {
		return nil, err
	}
	parsed, err := layout.ParseRecord(line)
	if err != nil {
		return nil, fmt.Errorf("record %d: %w", seq, err)
	}
	r := &loaded{Record: parsed}
	if r.Wide() == nil {
		return r, nil
	}
	for len(l.wide) > 0 && (l.wideOps > keptOps || len(l.wide) >= keptRecords) {
		l.wideOps -= len(l.wide[0].Ops)
		l.wide = slices.Delete(l.wide, 0, 1)
	}
	ops, err := l.view.Ops(seq)
	if err != nil {
		return nil, err
	}
	r.Ops = make([]layout.Op, len(ops))
	for i := range ops {
		r.Ops[i] = layout.Op{Op: ops[i], Number: uint64(i)}
		if r.Ops[i].Line, err = ops[i].Append(nil); err != nil { // an op has one spelling
			return nil, err
		}
	}
	l.wide, l.wideOps = append(l.wide, r), l.wideOps+len(ops)
	return r, nil
}

// opOf returns the op of a record that writes a key.
func (l *logReader) opOf(seq uint64, space byte, key []byte) (*layout.Op, error) {
	r, err := l.record(seq)
	if err != nil {
		return nil, err
	}
	if r.byKey == nil {
		r.byKey = map[string]int{}
		for i := range r.Ops {
			if r.Ops[i].Kind.WritesKey() {
				r.byKey[string(r.Ops[i].StoredKey())] = i
			}
		}
	}
	i, found := r.byKey[string(append([]byte{space}, key...))]
	if !found {
		return nil, fmt.Errorf("%w: the index says that record %d wrote the key %q, but it did not", graven.ErrDamaged, seq, key)
	}
	return &r.Ops[i], nil
}

// bytes returns the value of a put that is small and not encrypted.
func (l *logReader) bytes(op *record.Op) ([]byte, error) {
	v, err := l.view.StoredValueOf(op)
	if err != nil {
		return nil, err
	}
	return v.Bytes()
}

// disclose returns the record as a proof has it. Of a wide transaction that is the ops with these ascending numbers.
func (r *loaded) disclose(numbers []uint64) (_ *layout.Record, err error) {
	if r.Wide() == nil {
		return r.Record, nil
	}
	if r.tree == nil {
		r.tree = newOpTree(r.Ops)
	}
	shown := &layout.Record{Seq: r.Seq, Line: r.Line, Parsed: r.Parsed}
	for _, n := range numbers {
		shown.Ops = append(shown.Ops, r.Ops[n])
	}
	shown.Siblings, err = merkle.MultiProof(numbers, uint64(len(r.Ops)), r.tree)
	return shown, err
}

// opTree has the complete subtrees over the ops of a wide transaction, level by level.
type opTree [][]merkle.Hash

func newOpTree(ops []layout.Op) opTree {
	levels := make(opTree, bits.Len(uint(len(ops))))
	for i := range ops {
		levels[0] = append(levels[0], record.OpDigest(ops[i].Line))
	}
	for level := 1; level < len(levels); level++ {
		for below := levels[level-1]; len(below) >= 2; below = below[2:] {
			levels[level] = append(levels[level], merkle.NodeHash(below[0], below[1]))
		}
	}
	return levels
}

// ReadHashes implements [merkle.HashReader].
func (t opTree) ReadHashes(ids []merkle.NodeID) ([]merkle.Hash, error) {
	hashes := make([]merkle.Hash, len(ids))
	for i, id := range ids {
		hashes[i] = t[id.Level][id.Index]
	}
	return hashes, nil
}
