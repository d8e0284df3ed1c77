package audit

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"
	"strings"

	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/retain"
)

// lookBackBytes bounds each cache of a [lookBack].
const lookBackBytes = 2 << 20

// lookBack reads earlier parts of the log for the retention rule, which asks for the same ones many times in a shred.
type lookBack struct {
	tree    *tree // the round's own tree must keep the tiles that evidence needs
	bundles recent[uint64, [][]byte]
	ops     recent[uint64, []record.Op]
	values  recent[record.ID, []byte]
	// disposed has the record of the disposal that was found to cover a value.
	disposed recent[classArtifact, uint64]
}

// recent is a cache that starts again when it is full.
type recent[K comparable, V any] struct {
	items map[K]V
	bytes int
}

func (c *recent[K, V]) put(key K, value V, size int) {
	if c.items == nil || c.bytes+size > lookBackBytes {
		c.items, c.bytes = map[K]V{}, 0
	}
	c.items[key], c.bytes = value, c.bytes+size
}

// earlierLine returns a verified record without moving the round's tree.
func (r *round) earlierLine(seq uint64) ([]byte, error) {
	past, index := &r.retention.past, seq/merkle.TileWidth
	if r.tree.bundle != nil && r.tree.index == index {
		return r.tree.entry(seq)
	}
	if bundle, ok := past.bundles.items[index]; ok {
		return bundle[seq%merkle.TileWidth], nil
	}
	if past.tree == nil {
		past.tree = newTree(r.tree.head, r.tree.fetch)
	}
	past.tree.forget(seq)
	line, err := past.tree.entry(seq)
	if err != nil {
		return nil, err
	}
	size := 0
	for _, entry := range past.tree.bundle {
		size += len(entry)
	}
	past.bundles.put(index, past.tree.bundle, size)
	return line, nil
}

// factLog is the audited log up to the position of the retention watch, as [retain.Log]. It lives for one record.
type factLog struct {
	round *round
	ctx   context.Context
}

func (l factLog) Next() uint64 { return l.round.retention.size }

func (l factLog) Fact(key string) (retain.Fact, error) {
	leaf, ok, err := l.round.retention.facts.state.Get(storedFact(key))
	if err != nil || !ok {
		return retain.Fact{Key: key}, err
	}
	return factOf(leaf), nil
}

func (l factLog) Facts(prefix string) iter.Seq2[retain.Fact, error] {
	return func(yield func(retain.Fact, error) bool) {
		from := storedFact(prefix)
		for leaf, err := range l.round.retention.facts.state.Ascend(from) {
			if err != nil {
				yield(retain.Fact{}, err)
				return
			}
			if !bytes.HasPrefix(leaf.Key, from) || !yield(factOf(leaf), nil) {
				return
			}
		}
	}
}

func (l factLog) FirstFact(prefix, from string) (retain.Fact, error) {
	for leaf, err := range l.round.retention.facts.state.Ascend(storedFact(from)) {
		if err != nil || !bytes.HasPrefix(leaf.Key, storedFact(prefix)) {
			return retain.Fact{}, err
		}
		return factOf(leaf), nil
	}
	return retain.Fact{}, nil
}

// History follows the links between versions, which were verified with their groups.
func (l factLog) History(key string) iter.Seq2[retain.Fact, error] {
	return func(yield func(retain.Fact, error) bool) {
		f, err := l.Fact(key)
		for err == nil && f.Seq != 0 {
			if !yield(f, nil) {
				return
			}
			f, err = l.before(f)
		}
		if err != nil {
			yield(retain.Fact{}, err)
		}
	}
}

// before returns the version that precedes another, or the zero value.
func (l factLog) before(f retain.Fact) (retain.Fact, error) {
	_, op, err := l.opFor(f.Key, f.Seq)
	if err != nil || op.Prev == 0 {
		return retain.Fact{}, err
	}
	seq := op.Prev
	if _, op, err = l.opFor(f.Key, seq); err != nil {
		return retain.Fact{}, err
	}
	return retain.Fact{Key: f.Key, Seq: seq, Live: op.Kind == record.OpPut, Value: op.Value}, nil
}

// opFor returns the op with which a record wrote a fact, and its number.
func (l factLog) opFor(key string, seq uint64) (int, *record.Op, error) {
	ops, err := l.Ops(seq)
	if err != nil {
		return 0, nil, err
	}
	i := slices.IndexFunc(ops, func(op record.Op) bool { return retain.IsInput(&op) && string(op.Key) == key })
	if i < 0 {
		return 0, nil, fmt.Errorf("record %d does not write the fact %q; remove %s to rebuild it", seq, key, l.round.path(factsFolder))
	}
	return i, &ops[i], nil
}

func (l factLog) Value(f retain.Fact) ([]byte, error) {
	w := &l.round.retention
	if text, ok := w.Classes[f.Key]; ok && record.IDOf([]byte(text)) == f.Value {
		return []byte(text), nil
	}
	if text, ok := w.past.values.items[f.Value]; ok {
		return text, nil
	}
	i, op, err := l.opFor(f.Key, f.Seq)
	if err != nil {
		return nil, err
	}
	return l.fetch(f.Seq, i, op)
}

// fetch returns the verified value of an op that puts a fact or the definition of a table.
func (l factLog) fetch(seq uint64, i int, op *record.Op) ([]byte, error) {
	w := &l.round.retention
	text, ok := w.past.values.items[op.Value]
	if !ok {
		if op.Size > retain.MaxFact && op.Space == record.SpaceSystem || op.Size > 64<<20 { // no value in one piece is longer
			return nil, &retain.Breach{Text: fmt.Sprintf("the fact %q of record %d is too long", op.Key, seq)}
		}
		value := l.round.client.ValueOf(l.ctx, seq, i, op)
		var err error
		text, err = io.ReadAll(value)
		if err = errors.Join(err, value.Close()); err != nil {
			return nil, fmt.Errorf("the value of op %d of record %d, key %q: %w", i, seq, op.Key, err)
		}
		w.past.values.put(op.Value, text, len(text)+len(op.Value))
	}
	if key := string(op.Key); strings.HasPrefix(key, retain.ClassPrefix) || strings.HasPrefix(key, retain.BindPrefix) {
		if w.Classes == nil {
			w.Classes = map[string]string{}
		}
		w.Classes[key] = string(text)
	}
	return text, nil
}

func (l factLog) Line(seq uint64) ([]byte, error) { return l.round.earlierLine(seq) }

func (l factLog) Ops(seq uint64) ([]record.Op, error) {
	cache := &l.round.retention.past.ops
	if ops, ok := cache.items[seq]; ok {
		return ops, nil
	}
	line, err := l.Line(seq)
	if err != nil {
		return nil, err
	}
	_, ops, err := l.round.opsOf(l.ctx, seq, proof.GroupRecord{Line: line})
	if err != nil {
		return nil, fmt.Errorf("the ops of record %d: %w", seq, err)
	}
	const perOp = 512 // an estimate, with its key
	cache.put(seq, ops, (1+len(ops))*perOp)
	return ops, nil
}
