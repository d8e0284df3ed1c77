package export

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"math/bits"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/merkle"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/retain"
	"graven/internal/oversight/pack/batch"
	"graven/internal/oversight/pack/layout"
	"graven/internal/util/slicex"
)

// loaded is a record with all its ops.
type loaded struct {
	*layout.Record
	tree  opTree         // of a wide transaction
	byKey map[string]int // the op that writes each stored key; made when it is first needed
}

// logReader reads records. It keeps the wide transactions that were used last, because many entries and parts can
// refer to the same one.
type logReader struct {
	view         *ledger.View
	defaultClass string
	wide         []*loaded // the one used last is the last
	wideOps      int
	dataKeys     map[encryption.KeyID]retain.DataKey // of the lines of shared batches
}

// A logReader keeps at most so many wide transactions, with at most so many ops besides those of the one read last.
const (
	keptRecords = 8
	keptOps     = 100_000
)

func newLogReader(view *ledger.View) (*logReader, error) {
	l := &logReader{view: view, dataKeys: map[encryption.KeyID]retain.DataKey{}}
	first, err := l.record(0)
	if err != nil {
		return nil, err
	}
	genesis, is := first.Parsed.Body.(*record.Genesis)
	if !is {
		return nil, fmt.Errorf("%w: record 0 is not a genesis", base.ErrDamaged)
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
	r, err := l.open(seq, line)
	if err != nil || r.Wide() == nil {
		return r, err
	}
	for len(l.wide) > 0 && (l.wideOps > keptOps || len(l.wide) >= keptRecords) {
		l.wideOps -= len(l.wide[0].Ops)
		l.wide = slices.Delete(l.wide, 0, 1)
	}
	l.wide, l.wideOps = append(l.wide, r), l.wideOps+len(r.Ops)
	return r, nil
}

// parse reads the ops of a record, without their tree. It is safe for concurrent use.
func (l *logReader) parse(seq uint64, line []byte) (*loaded, error) {
	r, err := layout.ParseRecord(line)
	if err != nil {
		return nil, fmt.Errorf("record %d: %w", seq, err)
	}
	if r.Wide() == nil {
		return &loaded{Record: r}, nil
	}
	ops, lines, err := l.readOpLines(r.Wide())
	if err != nil { // the view words the damage, and is not misled by an erased value with the same bytes
		ops, lines, err = l.spellOps(seq)
	}
	r.Ops = make([]layout.Op, len(ops))
	for i := range ops {
		r.Ops[i] = layout.Op{Op: ops[i], Number: uint64(i), Line: lines[i]}
	}
	return &loaded{Record: r}, err
}

// readOpLines is like [ledger.View.Ops], but hashes the lines only as a whole.
func (l *logReader) readOpLines(wide *record.Wide) (ops []record.Op, lines [][]byte, err error) {
	artifact, err := l.bytes(&record.Op{Kind: record.OpPut, Value: wide.Lines, Size: wide.Size})
	if err == nil {
		lines, err = record.WideOps(artifact)
	}
	ops = make([]record.Op, len(lines))
	for i := 0; err == nil && i < len(lines); i++ {
		ops[i], err = record.ParseOp(lines[i])
	}
	if err != nil {
		return nil, nil, err
	}
	return ops, lines, record.VerifyOps(ops)
}

func (l *logReader) spellOps(seq uint64) (ops []record.Op, lines [][]byte, err error) {
	ops, err = l.view.Ops(seq)
	lines = make([][]byte, len(ops))
	for i := 0; err == nil && i < len(ops); i++ {
		lines[i], err = ops[i].Append(nil) // an op has one spelling
	}
	return ops, lines, err
}

// open is parse with the tree, which it compares with the record.
func (l *logReader) open(seq uint64, line []byte) (*loaded, error) {
	r, err := l.parse(seq, line)
	if err != nil || r.Wide() == nil {
		return r, err
	}
	r.tree = newOpTree(r.Ops)
	if uint64(len(r.Ops)) != r.Wide().Count || r.tree.root() != r.Wide().Root {
		_, err := l.view.Ops(seq) // it names the difference
		return nil, cmp.Or(err, base.ErrDamaged)
	}
	return r, nil
}

// each visits the wanted records up to last in order, also those that visit adds ahead. load runs on any core.
func (l *logReader) each(ctx context.Context, wanted *seqSet, last uint64, load func(uint64, []byte) (*loaded, error), visit func(*loaded) error) error {
	next := uint64(0) // the records before it are visited
	catchUp := func(end uint64) error {
		for seq := range wanted.between(next, end) {
			r, err := l.record(seq)
			if err == nil {
				err = cmp.Or(visit(r), ctx.Err())
			}
			if err != nil {
				return err
			}
		}
		next = end + 1
		return nil
	}
	err := batch.Run(ctx, recordMemory, func(q *queue) error {
		for seq := range wanted.upTo(last) {
			line, unread := l.view.Record(seq)
			err := q.Add(recordBytes(line), func(s *step) error {
				s.Then(func() error { return catchUp(seq) })
				if unread != nil {
					return unread
				}
				r, err := load(seq, line)
				if err == nil {
					s.Then(func() error { return visit(r) })
				}
				return err
			})
			if err != nil || unread != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	return catchUp(last + 1)
}

// recordBytes estimates the memory that a record takes when it is loaded.
func recordBytes(line []byte) int64 {
	size := uint64(len(line))
	if bytes.Contains(line, []byte(`,"wide":{`)) { // a record has one spelling
		if r, err := layout.ParseRecord(line); err == nil && r.Wide() != nil {
			size += r.Wide().Size
		}
	}
	return int64(4 * size)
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
		return nil, fmt.Errorf("%w: the index says that record %d wrote the key %q, but it did not", base.ErrDamaged, seq, key)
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

// disclose returns the record as a proof has it. Of a wide transaction that is the op lines with these ascending numbers.
func (r *loaded) disclose(numbers []uint64) (_ *layout.Record, err error) {
	if r.Wide() == nil {
		return r.Record, nil
	}
	shown := &layout.Record{Seq: r.Seq, Line: r.Line, Parsed: r.Parsed, Ops: make([]layout.Op, len(numbers))}
	for i, n := range numbers {
		shown.Ops[i] = layout.Op{Op: record.Op{Kind: r.Ops[n].Kind, Space: r.Ops[n].Space, Key: bytes.Clone(r.Ops[n].Key)}, Number: n}
		shown.Ops[i].Line = bytes.Clone(r.Ops[n].Line) // a few lines must not keep all in memory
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

// root joins the subtrees that have no sibling, from the smallest to the largest.
func (t opTree) root() (root merkle.Hash) {
	begun := false
	for _, level := range t {
		switch last := level[len(level)-1]; {
		case len(level)%2 == 0:
		case begun:
			root = merkle.NodeHash(last, root)
		default:
			root, begun = last, true
		}
	}
	return root
}

// ReadHashes implements [merkle.HashReader].
func (t opTree) ReadHashes(ids []merkle.NodeID) ([]merkle.Hash, error) {
	hashes := slicex.Map(ids, func(id merkle.NodeID) merkle.Hash { return t[id.Level][id.Index] })
	return hashes, nil
}
