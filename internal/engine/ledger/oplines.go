package ledger

import (
	"bytes"
	"fmt"

	"graven/internal/cache"
	"graven/internal/engine/base"
	"graven/merkle"
	"graven/record"
)

// opPlaces says where the op lines of a wide transaction begin in their artifact. So the
// proof of one key reads one line, and not those of all the keys that were written with it.
// It never changes.
type opPlaces struct {
	lines  record.ID // the artifact
	starts []uint32  // of each line, and the artifact's end
}

func newOpPlaces(artifact record.ID, lines [][]byte) *opPlaces {
	p := &opPlaces{lines: artifact, starts: make([]uint32, len(lines)+1)}
	for i, line := range lines {
		p.starts[i+1] = p.starts[i] + uint32(len(line)) + 1
	}
	return p
}

// cost is about what it takes in memory, in bytes.
func (p *opPlaces) cost() int64 { return int64(4*len(p.starts)) + 200 }

// OpLine reads the op line that wrote a version of a key, and checks it
// against the digest that the state holds.
func (w *View) OpLine(stored []byte, seq uint64, digest merkle.Hash) ([]byte, error) {
	line, _, err := w.numberedOpLine(stored, seq, digest)
	return line, err
}

// numberedOpLine is [View.OpLine], and also returns the op's number in its record.
func (w *View) numberedOpLine(stored []byte, seq uint64, digest merkle.Hash) ([]byte, int, error) {
	places, inline := w.ledger.locateOps(seq)
	if len(inline) == 1 && record.OpDigest(inline[0]) == digest {
		return inline[0], 0, nil // the index is only needed to choose among several ops
	}
	ver, ok, err := w.NewestVersion(stored, seq)
	if err != nil {
		return nil, 0, w.ledger.Damaged(err)
	}
	if !ok || ver.Seq != seq {
		return nil, 0, fmt.Errorf("%w: the state refers to record %d for a key, but the index has no version of that key there", base.ErrDamaged, seq)
	}
	if line := w.ledger.lineAt(places, inline, int(ver.Op)); line != nil && record.OpDigest(line) == digest {
		return line, int(ver.Op), nil
	}
	lines, err := w.OpLines(seq)
	if err != nil {
		return nil, 0, err
	}
	if int(ver.Op) >= len(lines) {
		return nil, 0, fmt.Errorf("%w: record %d has %d ops, the index names op %d", base.ErrDamaged, seq, len(lines), ver.Op)
	}
	line := lines[ver.Op]
	if got := record.OpDigest(line); got != digest {
		return nil, 0, fmt.Errorf("%w: op %d of record %d has digest %v, the state says %v", base.ErrDamaged, ver.Op, seq, got, digest)
	}
	return line, int(ver.Op), nil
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
	line, op, err := r.view.numberedOpLine(stored, seq, digest)
	adjacent := err == nil && seq == r.seq && op == r.op+1
	r.seq, r.op, r.ahead = seq, op, nil
	if adjacent {
		r.readAhead()
	}
	return line, err
}

// readAhead leaves every problem to the read of the single line.
func (r *OpLineReader) readAhead() {
	l := r.view.ledger
	known, _ := l.read.Get(cache.Page{File: l.opPlaces, Off: r.seq})
	p, wide := known.(*opPlaces)
	if !wide || r.op+2 >= len(p.starts) {
		return
	}
	start, end := p.starts[r.op+1], p.starts[len(p.starts)-1]
	if ref, found, err := l.Blocks.LookupAny(p.lines); found && err == nil {
		r.ahead, _ = l.Blocks.ReadPart(ref, int64(start), int(min(end-start, opLinesAhead)))
	}
}

// locateOps returns the cached places of a wide transaction's op lines, or the unverified op lines of
// an inline one. It returns neither if the places are not cached or the record cannot be read.
func (l *Ledger) locateOps(seq uint64) (places *opPlaces, inline [][]byte) {
	if known, ok := l.read.Get(cache.Page{File: l.opPlaces, Off: seq}); ok {
		return known.(*opPlaces), nil
	}
	if line, err := l.Journal.Line(seq); err == nil {
		inline, _ = record.InlineOps(line) // an error means that it is wide, or damaged
	}
	return nil, inline
}

// lineAt reads an op line without holding anything against the tree: who has its digest needs
// no more. Nil: it is not to be had so quickly, or something is wrong, which opLines names.
func (l *Ledger) lineAt(p *opPlaces, inline [][]byte, op int) []byte {
	if op < len(inline) {
		return inline[op]
	}
	if p == nil || op+1 >= len(p.starts) {
		return nil
	}
	ref, ok, err := l.Blocks.LookupAny(p.lines)
	if !ok || err != nil {
		return nil
	}
	line, err := l.Blocks.ReadPart(ref, int64(p.starts[op]), int(p.starts[op+1]-p.starts[op])-1)
	if err != nil {
		return nil
	}
	return line
}

// OpLines reads the op lines of a transaction.
func (w *View) OpLines(seq uint64) ([][]byte, error) {
	line, tx, err := w.Transaction(seq)
	if err != nil {
		return nil, err
	}
	if tx.Wide == nil {
		return record.InlineOps(line)
	}
	// The digest in the state decides about the line that is wanted: there is no
	// need to parse the others.
	b, err := w.ledger.Artifact(tx.Wide.Lines)
	if err != nil {
		return nil, err
	}
	lines, err := record.WideOps(b)
	if err == nil {
		p := newOpPlaces(tx.Wide.Lines, lines)
		w.ledger.read.Put(cache.Page{File: w.ledger.opPlaces, Off: seq}, p, p.cost())
	}
	return lines, err
}
