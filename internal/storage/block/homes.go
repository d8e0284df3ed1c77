package block

import (
	"cmp"
	"errors"

	"graven/internal/format/record"
)

// Homes returns the sealed blocks of all classes that have an artifact, or had it until their disposal.
func (s *Store) Homes(id record.ID) (blocks []record.ID, err error) {
	refs, err := s.copiesOf(id)
	for _, ref := range refs {
		if home, sealed := sealedID(s.files.nameOf(s.source(ref.file))); sealed {
			blocks = append(blocks, home)
		}
	}
	return blocks, err
}

// Presence says where a read would get an artifact. A greater value is nearer.
type Presence int

// The places of an artifact.
const (
	Absent Presence = iota
	Archived
	OnDisk
)

// PresenceOf finds the nearest copy of an artifact, without reading it. With chunks, the artifact is the list of a
// chunked value, and the answer is about all of its block.
func (s *Store) PresenceOf(id record.ID, chunks bool) (nearest Presence, err error) {
	refs, err := s.copiesOf(id)
	for _, ref := range refs {
		p, failed := s.presenceAt(ref, id, chunks)
		if p == OnDisk {
			return OnDisk, nil
		}
		nearest, err = max(nearest, p), cmp.Or(err, failed)
	}
	if err != nil || chunks {
		return nearest, err
	}
	healed, err := s.dir.Exists(healedName(id))
	if healed {
		return OnDisk, nil
	}
	return nearest, err
}

func (s *Store) presenceAt(ref Ref, id record.ID, chunks bool) (Presence, error) {
	h, err := s.files.open(s.source(ref.file))
	if errors.Is(err, ErrMissing) || errors.Is(err, ErrDamaged) {
		return Absent, nil
	} else if err != nil {
		return Absent, err
	}
	defer s.files.release(h)
	switch f := h.File.(type) {
	case *stubFile:
		return Absent, nil
	case *remnant:
		if !chunks && f.keeps(ref.off, int(ref.size)) {
			return OnDisk, nil
		}
		if f.location == lostLocation {
			return Absent, nil
		}
		return Archived, nil
	}
	size, err := h.Size()
	unfilled := s.IsHole(id) && ReadEntry(h, Entry{id, ref.off, ref.Size()}) == nil
	if err != nil || unfilled || size < ref.off+ref.Size() {
		return Absent, err
	}
	return OnDisk, nil
}
