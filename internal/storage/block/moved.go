package block

// A disposal may move the survivors of a numbered block into small copies (docs/format.md §52.4). This file has what
// that needs besides the copies themselves: two kinds of readers meet the block's stub before they know the copy.

import (
	"errors"
	"io"
	"sync"

	"graven/internal/format/record"
)

// CopiedArtifact returns the value in a block for which [IsSmallCopy] is true. The block may still wait for its admission.
func (s *Store) CopiedArtifact(rec record.Block) (record.ID, error) {
	name := upName(rec.ID)
	f, err := s.files.openFile(name)
	if errors.Is(err, ErrMissing) {
		name = sealedName(rec.ID)
		f, err = s.files.openFile(name)
	}
	if err != nil {
		return record.ID{}, err
	}
	defer f.Close()
	entries, _, err := s.readTOC(name, f, rec)
	if err != nil {
		return record.ID{}, err
	}
	return entries[0].ID, nil
}

// OpenFile returns the name of a numbered block in a vault's folder, before it is sealed.
func OpenFile(class string, number uint64) string { return "blocks/" + openName(class, number) }

// readArriving returns a survivor whose copy a follower has not received yet, or nil. Such a follower has sealed the
// block with its source's stub, but keeps the open file until the disposal's record is published.
func (s *removal) readArriving(gone error, ref Ref) []byte {
	d, _ := errors.AsType[*Disposed](gone)
	if d.Seq == 0 || !s.Unconfirmed() {
		return nil
	}
	rec, err := s.describe(d.Block)
	if err != nil || rec.Number == nil {
		return nil
	}
	f, err := s.dir.Open(openName(rec.Class, *rec.Number))
	if err != nil {
		return nil
	}
	defer f.Close()
	return ReadEntry(f, Entry{d.Artifact, ref.off, ref.Size()})
}

// lateCopies are the small copies that another process has admitted since this store was loaded.
type lateCopies struct {
	mu     sync.Mutex
	upTo   uint64 // the newest disposal whose copies were searched
	seen   map[record.ID]bool
	places map[record.ID]Ref
}

// ReadLate reads an artifact from the copy into which another process has moved it. Without one, the error is gone.
func (s *Store) ReadLate(gone *Disposed) ([]byte, error) {
	ref, found := s.lateCopy(gone)
	if !found {
		return nil, gone
	}
	return s.ReadOwn(ref, gone.Artifact)
}

func (s *Store) lateCopy(gone *Disposed) (Ref, bool) {
	late := &s.late
	late.mu.Lock()
	defer late.mu.Unlock()
	if late.seen == nil {
		late.seen, late.places = map[record.ID]bool{}, map[record.ID]Ref{}
	}
	if gone.Seq > late.upTo { // a copy has its name before the stub is written
		late.upTo = gone.Seq
		s.eachUnnamed(s.noteLate)
	}
	ref, found := late.places[gone.Artifact]
	return ref, found
}

// noteLate adds a block to the late copies, if it is one. Callers hold their lock.
func (s *Store) noteLate(id record.ID) {
	if s.late.seen[id] {
		return
	}
	rec, err := s.describe(id)
	s.late.seen[id] = err == nil
	if err != nil || !IsSmallCopy(rec) {
		return
	}
	st, err := s.StubOf(rec)
	if err != nil {
		return
	}
	e, source := st.Entries[0], uint32(noSource)
	if _, known := s.late.places[e.ID]; !known || st.Seq == 0 { // another class's copy may be disposed of
		s.late.places[e.ID] = Ref{file: s.sourceOf(&source, id, 0), size: uint32(e.Size), off: e.Offset}
	}
}

// Present returns the place of an artifact's small copy if its numbered block has a stub, and otherwise ref.
func (s *Store) Present(ref Ref, id record.ID) Ref {
	home, sealed := sealedID(s.files.nameOf(s.source(ref.file)))
	if !sealed || !s.files.stubs.has(home) {
		return ref
	}
	class, _, _ := s.sealedFrom(ref.file)
	last, _ := s.LastSmallCopy(class, id) // a read of ref reports these errors
	refs, _ := s.copiesOf(id)
	for _, other := range refs {
		if b := s.chunkBlockAt(other); b != nil && b.id == last {
			return other
		}
	}
	return ref
}

func isStub(f io.ReaderAt) bool {
	start := make([]byte, len(magicStub))
	_, _ = f.ReadAt(start, 0) // the caller's next read reports that error
	return string(start) == magicStub
}
