package block

import (
	"cmp"
	"maps"

	"graven/internal/format/record"
)

// Doomed is a set of blocks that a record has disposed of, but that may not have their stubs yet. It is immutable,
// and nil is the empty set.
type Doomed map[string]doomedBlock // by the name of a file that may hold the block

type doomedBlock struct {
	record.Block
	seq uint64 // of the disposal
}

// With returns the set with more blocks, which the record seq disposes of.
func (c Doomed) With(blocks []record.Block, seq uint64) Doomed {
	more := Doomed{}
	maps.Copy(more, c)
	for _, rec := range blocks {
		more[sealedName(rec.ID)] = doomedBlock{rec, seq}
		if rec.Number != nil { // a replica seals a block some time after its record
			more[openName(rec.Class, *rec.Number)] = doomedBlock{rec, seq}
		}
	}
	return more
}

// CheckDoomed returns the [*Disposed] that reading an artifact will give once the blocks have their stubs, or nil.
// It leaves damage for the read to report.
func (s *Store) CheckDoomed(c Doomed, id record.ID) (gone error) {
	refs, err := s.copiesOf(id)
	if err != nil {
		return nil
	}
	var others []Ref
	for _, ref := range refs {
		if b, is := c[s.files.nameOf(s.source(ref.file))]; is && !s.holdsMore(b.Block) {
			var next error = &Disposed{Block: b.ID, Seq: b.seq, Size: ref.Size(), Artifact: id}
			gone = laterDisposal(cmp.Or(gone, next), next)
		} else {
			others = append(others, ref)
		}
	}
	if gone == nil {
		return nil
	}
	for _, ref := range others {
		_, err := s.readAt(ref, id)
		if !IsDisposed(err) {
			return nil
		}
		gone = laterDisposal(gone, err)
	}
	return gone
}

// holdsMore reports whether a block's open file also has artifacts after those that its seal covers.
func (s *Store) holdsMore(rec record.Block) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	c := s.classes[rec.Class]
	if c == nil || rec.Number == nil {
		return false
	}
	b := c.open[*rec.Number]
	return b != nil && uint64(b.count) > rec.Count
}
