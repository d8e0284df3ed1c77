package ledger

import (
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
	places, inline := w.ledger.locateOps(seq)
	if len(inline) == 1 && record.OpDigest(inline[0]) == digest {
		return inline[0], nil // the index is only needed to choose among several ops
	}
	ver, ok, err := w.NewestVersion(stored, seq)
	if err != nil {
		return nil, w.ledger.Damaged(err)
	}
	if !ok || ver.Seq != seq {
		return nil, fmt.Errorf("%w: the state refers to record %d for a key, but the index has no version of that key there", base.ErrDamaged, seq)
	}
	if line := w.ledger.lineAt(places, inline, int(ver.Op)); line != nil && record.OpDigest(line) == digest {
		return line, nil
	}
	lines, err := w.OpLines(seq)
	if err != nil {
		return nil, err
	}
	if int(ver.Op) >= len(lines) {
		return nil, fmt.Errorf("%w: record %d has %d ops, the index names op %d", base.ErrDamaged, seq, len(lines), ver.Op)
	}
	line := lines[ver.Op]
	if got := record.OpDigest(line); got != digest {
		return nil, fmt.Errorf("%w: op %d of record %d has digest %v, the state says %v", base.ErrDamaged, ver.Op, seq, got, digest)
	}
	return line, nil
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
