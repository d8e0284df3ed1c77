package ledger

// The state has the digest of each key's op line. So a proof can take that line from bytes that nobody has verified,
// and hash it alone. Nothing in this file reports an error: if the line is not found, the caller verifies the whole
// transaction, which finds other copies and reports damage.

import (
	"bytes"
	"hash/maphash"
	"sync/atomic"

	"graven/internal/format/merkle"
	"graven/internal/format/record"
	"graven/internal/storage/block"
	"graven/internal/util/cache"
)

// opPlaces says where the op lines of a wide transaction are. Only its counter changes.
type opPlaces struct {
	ref   block.Ref // of their artifact
	count int64     // at least 1
	// starts has the offset of each line, and of the artifact's end. It is nil while places are estimated.
	starts []uint32
	// tags has a keyed hash of each line, if the bytes had the artifact's hash. Otherwise it is nil.
	tags []uint64
	seed maphash.Seed
	// estimates counts the lines that were searched by an estimate.
	estimates atomic.Int64
}

// estimateSlack is how many bytes are searched on each side of a line's estimated place.
const estimateSlack = 768

// wantedOp identifies an op line.
type wantedOp struct {
	stored []byte // the key that it writes
	seq    uint64
	number int // in its record
	digest merkle.Hash
}

// foundOp is an op line that has the wanted digest, or the zero value.
type foundOp struct {
	line   []byte
	number int
	places *opPlaces // nil unless it was read alone from a wide transaction
	next   int64     // then the offset of the line after it
}

func (l *Ledger) placesPage(seq uint64) cache.Page { return cache.Page{File: l.opPlaces, Off: seq} }

func (l *Ledger) keepPlaces(seq uint64, p *opPlaces) {
	const overhead = 200
	l.read.Remove(l.placesPage(seq))
	l.read.Put(l.placesPage(seq), p, overhead+int64(4*len(p.starts)+8*len(p.tags)))
}

// locateOps returns the places of a wide transaction's op lines, or the op lines of an inline one. It returns neither
// if the record cannot be read.
func (l *Ledger) locateOps(seq uint64) (places *opPlaces, inline [][]byte) {
	if known, ok := l.read.Get(l.placesPage(seq)); ok {
		return known.(*opPlaces), nil
	}
	line, err := l.Journal.Line(seq)
	if err != nil {
		return nil, nil
	}
	if inline, err = record.InlineOps(line); err == nil {
		return nil, inline
	}
	rec, err := record.Parse(line)
	if err != nil {
		return nil, nil
	}
	tx, isTx := rec.Body.(*record.Tx)
	if !isTx || tx.Wide == nil {
		return nil, nil
	}
	ref, found, err := l.Blocks.LookupAny(tx.Wide.Lines)
	if err != nil || !found {
		return nil, nil
	}
	places = &opPlaces{ref: ref, count: int64(tx.Wide.Count)}
	l.keepPlaces(seq, places)
	return places, nil
}

// findWideOp reads one op line. Lines of one transaction mostly have similar lengths, so it first looks where the line
// would be if they were equal. It reads the artifact to learn where each line starts only if that fails, or if the
// searches have read as many bytes as the artifact has.
func (l *Ledger) findWideOp(p *opPlaces, want wantedOp) foundOp {
	if p.starts == nil && p.estimates.Add(1)*2*estimateSlack < p.ref.Size() {
		if found := l.opNearEstimate(p, want); found.line != nil {
			return found
		}
	}
	if p.starts == nil {
		p = &opPlaces{ref: p.ref, count: p.count, starts: lineStarts(l.readOps(p, 0, p.ref.Size()), p.count)}
		l.keepPlaces(want.seq, p)
	}
	if line := l.lineAt(p, want.number); line != nil && record.OpDigest(line) == want.digest {
		return foundOp{line, want.number, p, int64(p.starts[want.number+1])}
	}
	l.read.Remove(l.placesPage(want.seq)) // the artifact may have moved, or be repaired later
	return foundOp{}
}

func (l *Ledger) opNearEstimate(p *opPlaces, want wantedOp) foundOp {
	estimate := func(number int) int64 { return p.ref.Size() * int64(number) / p.count }
	at, key := max(0, estimate(want.number)-estimateSlack), spellKey(want.stored)
	for line := range bytes.Lines(l.readOps(p, at, estimate(want.number+1)+estimateSlack)) {
		at += int64(len(line))
		line = line[:len(line)-1]
		if bytes.HasPrefix(afterKind(line), key) && record.OpDigest(line) == want.digest {
			return foundOp{bytes.Clone(line), want.number, p, at}
		}
	}
	return foundOp{}
}

// lineAt reads a line whose start is known, and otherwise returns nil.
func (l *Ledger) lineAt(p *opPlaces, number int) []byte {
	if number+1 >= len(p.starts) {
		return nil
	}
	return l.readOps(p, int64(p.starts[number]), int64(p.starts[number+1])-1)
}

// readOps returns the bytes from one offset to another, or to the artifact's end. It returns nil after an error.
func (l *Ledger) readOps(p *opPlaces, from, to int64) []byte {
	b, _ := l.Blocks.ReadPart(p.ref, from, int(min(to, p.ref.Size())-from))
	return b
}

// spellKey returns the space and the key as every op line that writes the key has them, after its kind.
func spellKey(stored []byte) []byte {
	op := record.Op{Kind: record.OpDelete, Space: stored[0], Key: stored[1:]}
	line, _ := op.AppendRequest(make([]byte, 0, 64+2*len(stored))) // if it is empty, the digest alone decides
	return bytes.TrimSuffix(afterKind(line), []byte{'}'})
}

func afterKind(line []byte) []byte { return line[bytes.IndexByte(line, ',')+1:] }

// lineStarts returns the offsets of up to count lines, and of the end of the last.
func lineStarts(text []byte, count int64) []uint32 {
	starts := make([]uint32, 1, count+1)
	for line := range bytes.Lines(text) {
		if len(starts) == cap(starts) {
			break
		}
		starts = append(starts, starts[len(starts)-1]+uint32(len(line)))
	}
	return starts
}
