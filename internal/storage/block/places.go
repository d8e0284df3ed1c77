package block

// A segment of the index keeps only the first chunk block of a class in which an artifact occurs. That is enough until a
// disposal removes that block while a later one has the same bytes. This file finds the later ones:
//
//   - a copy that replaces a chunk block, by its notice
//   - a small value's first copy, by its size
//   - a chunk that several values share, by its position before the list of the value that is read

import (
	"errors"
	"slices"

	"graven/internal/format/record"
)

// copiesOf returns the places of an artifact in all classes and chunk blocks. It may lack some of a chunk that
// different values share.
func (s *Store) copiesOf(id record.ID) ([]Ref, error) {
	refs, err := s.indexedCopies(id)
	numbered := slices.ContainsFunc(refs, func(ref Ref) bool { return s.chunkBlockAt(ref) == nil })
	hasFirstCopy := func(c *class, size uint64) bool {
		return slices.ContainsFunc(refs, func(ref Ref) bool {
			b := s.chunkBlockAt(ref)
			return b != nil && b.class == c && b.size == size
		})
	}
	for i := 0; err == nil && i < len(refs); i++ {
		b := s.chunkBlockAt(refs[i])
		if b == nil {
			continue
		}
		var more []Ref
		more, err = s.inNextCopy(b, refs[i])
		if l := SmallCopyLayout(s.vault, b.class.name, id, refs[i].Size(), record.ID{}); err == nil && numbered && !hasFirstCopy(b.class, l.Size()) {
			small, _ := s.searchTables(id, func(c record.Block) bool { return c.Class == b.class.name && c.Size == l.Size() }) // a damaged block is no copy
			more = append(more, small...)
		}
		for _, ref := range more {
			if !slices.Contains(refs, ref) {
				refs = append(refs, ref)
			}
		}
	}
	return refs, err
}

// indexedCopies returns the places of an artifact that are in memory or in the index.
func (s *Store) indexedCopies(id record.ID) (refs []Ref, err error) {
	s.mu.RLock()
	finder := s.finder
	for _, c := range s.classes {
		if ref, ok := c.artifacts.ref(id); ok {
			refs = append(refs, ref)
		}
		refs = append(refs, c.chunks.refs(id)...)
	}
	s.mu.RUnlock()
	if finder == nil || !finder.May(id) {
		return refs, nil
	}
	for p, err := range finder.Find(id) {
		var ref Ref
		if err == nil {
			ref, err = s.resolve(p)
		}
		if err != nil {
			return nil, err
		}
		refs = append(refs, ref)
	}
	return refs, nil
}

// chunkBlockAt returns the chunk block of a place, or nil for a place in a numbered block.
func (s *Store) chunkBlockAt(ref Ref) *chunkBlock {
	id, sealed := sealedID(s.files.nameOf(s.source(ref.file)))
	s.mu.RLock()
	defer s.mu.RUnlock()
	if !sealed {
		return nil
	}
	return s.chunkAt[id] // it is in memory, since a Ref leads there
}

// inNextCopy returns the place that an artifact of a block has in the copy that replaces the block, if there is one.
func (s *Store) inNextCopy(b *chunkBlock, ref Ref) ([]Ref, error) {
	next, ok, err := s.lookupChunk(record.IDOf(notice(b.id)))
	if err != nil || !ok {
		return nil, err
	}
	switch c := s.chunkBlockAt(next); {
	case c == nil || c.class != b.class || c.size < b.size:
		return nil, nil
	case c.size > b.size: // b has no notice of its own
		ref.off += frameHeaderLen(noticeSize) + noticeSize + 1
	}
	ref.file = next.file
	return []Ref{ref}, nil
}

// searchTables reads the tables of the chosen chunk blocks, and returns the places of an artifact in them.
func (s *Store) searchTables(id record.ID, chosen func(record.Block) bool) (refs []Ref, err error) {
	for known, failed := range s.knownBlocks() {
		if failed == nil && known.Number == nil && chosen(known) {
			refs, failed = s.searchTable(refs, known.ID, id)
		}
		err = errors.Join(err, failed)
	}
	return refs, err
}

// searchTable appends the place of an artifact in an admitted chunk block, if that has it.
func (s *Store) searchTable(refs []Ref, block, id record.ID) ([]Ref, error) {
	rec, err := s.describe(block)
	if err != nil {
		return refs, err
	}
	st, err := s.StubOf(rec)
	if err != nil {
		return refs, err
	}
	i := slices.IndexFunc(st.Entries, func(e Entry) bool { return e.ID == id })
	if i < 0 {
		return refs, nil
	}
	b, err := s.chunkBlockOf(block)
	if b == nil {
		return refs, err
	}
	return append(refs, Ref{file: s.sourceOf(&b.source, b.id, 0), size: uint32(st.Entries[i].Size), off: st.Entries[i].Offset}), nil
}

// sharedChunk reports whether a chunk block that is not disposed of has an artifact whose known places all are.
func (s *Store) sharedChunk(id record.ID, known []Ref) (bool, error) {
	if !slices.ContainsFunc(known, func(ref Ref) bool { return s.chunkBlockAt(ref) != nil }) {
		return false, nil
	}
	refs, err := s.searchTables(id, func(b record.Block) bool { return !s.hasStub(b.ID) })
	return len(refs) > 0, err
}

// ownPlace returns the place of a chunk in the block of the value's list. The index lacks that place if an earlier block
// has the chunk too, or if it was built while the block was lost. Callers hold mu.
func (v *Value) ownPlace(id record.ID) (Ref, bool, error) {
	if v.places == nil {
		lists, err := v.s.copiesOf(record.IDOf(AppendList(nil, v.list)))
		at := slices.IndexFunc(lists, func(ref Ref) bool {
			b := v.s.chunkBlockAt(ref)
			return b != nil && !v.s.hasStub(b.id)
		})
		if err != nil || at < 0 {
			return Ref{}, false, err
		}
		list := lists[at]
		var l Layout
		v.places = map[record.ID]Ref{}
		for i, id := range v.list.Chunks {
			if _, seen := v.places[id]; !seen {
				v.places[id] = Ref{}
				l.Add(id, int64(v.list.length(uint64(i))))
			}
		}
		shift := list.off - frameHeaderLen(list.Size()) - l.End() // the layout has no real header
		for _, e := range l.Entries {
			v.places[e.ID] = Ref{file: list.file, size: uint32(e.Size), off: e.Offset + shift}
		}
	}
	return v.places[id], v.places[id].off > 0, nil
}
