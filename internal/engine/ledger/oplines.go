package ledger

import (
	"bytes"
	"fmt"
	"hash/maphash"

	"graven/internal/engine/base"
	"graven/internal/format/merkle"
	"graven/internal/format/record"
)

// OpLine reads the op line that wrote a version of a key, and checks it
// against the digest that the state holds.
func (w *View) OpLine(stored []byte, seq uint64, digest merkle.Hash) ([]byte, error) {
	found, err := w.findOp(stored, seq, digest)
	return found.line, err
}

// findOp is [View.OpLine], and also says where the line is.
func (w *View) findOp(stored []byte, seq uint64, digest merkle.Hash) (foundOp, error) {
	places, inline := w.ledger.locateOps(seq)
	if len(inline) == 1 && record.OpDigest(inline[0]) == digest {
		return foundOp{line: inline[0]}, nil // the index is only needed to choose among several ops
	}
	ver, ok, err := w.NewestVersion(stored, seq)
	if err != nil {
		return foundOp{}, w.ledger.Damaged(err)
	}
	if !ok || ver.Seq != seq {
		return foundOp{}, fmt.Errorf("%w: the state refers to record %d for a key, but the index has no version of that key there", base.ErrDamaged, seq)
	}
	number := int(ver.Op)
	if number < len(inline) && record.OpDigest(inline[number]) == digest {
		return foundOp{line: inline[number], number: number}, nil
	}
	if places != nil {
		if found := w.ledger.findWideOp(places, wantedOp{stored, seq, number, digest}); found.line != nil {
			return found, nil
		}
	}
	lines, err := w.OpLines(seq)
	if err != nil {
		return foundOp{}, err
	}
	if number >= len(lines) {
		return foundOp{}, errNoSuchOp(seq, len(lines), number)
	}
	if got := record.OpDigest(lines[number]); got != digest {
		return foundOp{}, fmt.Errorf("%w: op %d of record %d has digest %v, the state says %v", base.ErrDamaged, number, seq, got, digest)
	}
	return foundOp{line: lines[number], number: number}, nil
}

func errNoSuchOp(seq uint64, count, number int) error {
	return fmt.Errorf("%w: record %d has %d ops, the index names op %d", base.ErrDamaged, seq, count, number)
}

// OpLineReader reads the op lines of many keys. It reads ahead while they follow each other in a wide transaction.
type OpLineReader struct {
	view  *View
	seq   uint64 // the record of the last line
	op    int    // the number of that line
	ahead []byte // the lines after it, unverified
}

// opLinesAhead is how many bytes an [OpLineReader] reads ahead.
const opLinesAhead = 32 << 10

// OpLineReader returns a reader for one goroutine.
func (w *View) OpLineReader() *OpLineReader { return &OpLineReader{view: w} }

// Line returns what [View.OpLine] does.
func (r *OpLineReader) Line(stored []byte, seq uint64, digest merkle.Hash) ([]byte, error) {
	line, rest, complete := bytes.Cut(r.ahead, []byte{'\n'})
	if complete && seq == r.seq && record.OpDigest(line) == digest {
		r.op, r.ahead = r.op+1, rest
		return bytes.Clone(line), nil // so that one line does not keep the buffer
	}
	found, err := r.view.findOp(stored, seq, digest)
	adjacent := found.places != nil && seq == r.seq && found.number == r.op+1
	r.seq, r.op, r.ahead = seq, found.number, nil
	if adjacent {
		r.ahead = r.view.ledger.readOps(found.places, found.next, found.next+opLinesAhead)
	}
	return found.line, err
}

// Op returns one op of a transaction. The error matches [base.ErrNotFound] if it has fewer.
func (w *View) Op(seq, number uint64) (record.Op, error) {
	_, tx, err := w.Transaction(seq)
	if err != nil {
		return record.Op{}, err
	}
	count := uint64(len(tx.Ops))
	if tx.Wide != nil {
		count = tx.Wide.Count
	}
	switch {
	case number >= count:
		return record.Op{}, fmt.Errorf("op %d of record %d: %w: the record has %d ops", number, seq, base.ErrNotFound, count)
	case tx.Wide == nil:
		return tx.Ops[number], nil
	}
	return w.opByNumber(seq, int(number))
}

// opByNumber returns an op of a wide transaction. With no digest at hand, it verifies all the lines once. Later it reads
// one alone, and compares it with its tag.
func (w *View) opByNumber(seq uint64, number int) (record.Op, error) {
	l := w.ledger
	p, _ := l.locateOps(seq)
	if p != nil && number < len(p.tags) {
		if line := l.lineAt(p, number); maphash.Bytes(p.seed, line) == p.tags[number] {
			return record.ParseOp(line)
		}
	}
	lines, err := w.OpLines(seq)
	if err != nil {
		return record.Op{}, err
	}
	if number >= len(lines) {
		return record.Op{}, errNoSuchOp(seq, len(lines), number)
	}
	l.read.Remove(l.placesPage(seq)) // the artifact may have moved
	if p, _ = l.locateOps(seq); p != nil {
		p = &opPlaces{ref: p.ref, count: p.count, starts: make([]uint32, len(lines)+1), tags: make([]uint64, len(lines)), seed: maphash.MakeSeed()}
		for i, line := range lines {
			p.starts[i+1] = p.starts[i] + uint32(len(line)) + 1
			p.tags[i] = maphash.Bytes(p.seed, line)
		}
		l.keepPlaces(seq, p)
	}
	return record.ParseOp(lines[number])
}

// OpLines reads and verifies the op lines of a transaction. It does not parse them.
func (w *View) OpLines(seq uint64) ([][]byte, error) {
	line, tx, err := w.Transaction(seq)
	if err != nil {
		return nil, err
	}
	if tx.Wide == nil {
		return record.InlineOps(line)
	}
	b, err := w.ledger.Artifact(tx.Wide.Lines)
	if err != nil {
		return nil, err
	}
	return record.WideOps(b)
}
