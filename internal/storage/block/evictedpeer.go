package block

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"graven/internal/format/record"
	"graven/internal/storage/fsx"
)

// This file has what the replicas of a vault need of each other's evicted blocks.

// archivedFile reads an evicted block from the archive, in few requests if it is read in order. It hashes nothing, and is
// not safe for concurrent use.
type archivedFile struct {
	*remnant
	from remote
	off  int64
	buf  []byte // the bytes at off
}

// openArchived opens an evicted block, unless the archive is unavailable.
func (s *removal) openArchived(id record.ID) (fsx.File, error) {
	f, err := s.files.openSealed(id)
	r, evicted := f.(*remnant)
	if !evicted {
		return f, err
	}
	if err := r.probe(s.archive); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return &archivedFile{remnant: r, from: remote{s.archive, r}}, nil
}

// ReadAt implements [io.ReaderAt] for ranges inside the block. It may be called again after an error.
func (f *archivedFile) ReadAt(p []byte, off int64) (int, error) {
	end := off + int64(len(p))
	if off < 0 || end > f.size {
		return 0, invalid("read bytes %d to %d of a block of %d", off, end, f.size)
	}
	if off < f.off || end > f.off+int64(len(f.buf)) {
		buf := make([]byte, max(end, min(f.size, off+streamPiece))-off)
		if _, err := f.from.ReadAt(buf, off); err != nil {
			return 0, err
		}
		f.off, f.buf = off, buf
	}
	return copy(p, f.buf[off-f.off:]), nil
}

// probe reads the trailer of the archive's copy. That shows that the object can be read, and ends where the block does.
func (r *remnant) probe(archive Archive) error {
	var want, got [TrailerSize]byte
	at := max(0, r.size-TrailerSize)
	if err := fsx.ReadFull(r, want[:], at); err != nil {
		return err
	}
	if _, err := (remote{archive, r}).ReadAt(got[:], at); err != nil {
		return err
	}
	if got != want {
		return &Damage{File: r.location, Offset: at, What: "trailer", Wanted: quoteLine(want[:]), Got: quoteLine(got[:]), InArchive: true}
	}
	return nil
}

// ProbeArchive returns [ErrUnavailable] if blocks are evicted, and the archive answers for none of a few of them.
func (s *removal) ProbeArchive() (outage error) {
	sizes, _ := s.EvictedStubSizes() // an unreadable folder is no outage
	tries := 3
	for id := range sizes {
		outage = s.withRemnant(id, func(r *remnant) error { return r.probe(s.archive) })
		if !errors.Is(outage, ErrUnavailable) {
			return nil
		}
		if tries--; tries == 0 {
			break
		}
	}
	return outage
}

// VerifyPeerStub verifies the stub that another replica has for an evicted block: its checksums, its header and table of
// contents against the record, and every artifact that it keeps. It then reads the block's trailer from the archive. The
// error is [ErrUnavailable] if the archive does not answer. Only the log can confirm the table.
func VerifyPeerStub(f fsx.File, vault record.VaultID, rec record.Block, archive Archive) error {
	name := EvictedFile(rec.ID)
	r, err := parseRemnant(f, rec.ID)
	if err == nil {
		err = r.verify()
	}
	if err != nil {
		return err
	}
	if rec.Class == record.ClassLog || r.location == lostLocation {
		return &Damage{File: name, What: "stub", Wanted: "a block of values that an archive has", Got: "one of class " + rec.Class + " at " + r.location}
	}
	entries, _, err := (&blockDir{vault: vault, files: &files{}}).readTOC(name, r, rec)
	if err != nil {
		return err
	}
	for i, e := range entries {
		list := endsWithList(rec) && i == len(entries)-1
		if (list || r.keeps(e.Offset, int(e.Size))) && ReadEntry(r, e) == nil {
			return &Damage{File: name, Offset: e.Offset, What: "artifact", ID: e.ID, Wanted: "its bytes", Got: "others"}
		}
	}
	if rec.Number == nil && len(entries) > 0 {
		listed := Layout{Entries: slices.Clone(entries)}
		fits := listed.NameChunks(ReadEntry(r, entries[len(entries)-1]))
		if !fits || !slices.Equal(listed.Entries, entries) {
			return &Damage{File: name, What: "toc", Wanted: "the chunks of the list", Got: "others"}
		}
	}
	return r.probe(archive)
}

// KeepLocal gives an artifact of a class a second copy, if only the archive has it. Other replicas are asked first,
// because the one that wrote the artifact again has kept it.
func (s *Store) KeepLocal(class string, id record.ID) error {
	ref, ok, err := s.Lookup(class, id)
	if err != nil || !ok {
		return err
	}
	if kept, err := s.Kept(class, id); kept || err != nil {
		return err
	}
	if _, err := s.readHealed(id, ref.Size()); err == nil {
		return nil
	}
	if _, err := s.heal(id, ErrUnavailable); err == nil {
		return nil
	}
	b, err := s.ReadOwn(ref, id)
	if err != nil {
		return err
	}
	return s.WriteHealed(id, b)
}

// textFile is a stub in memory.
type textFile struct {
	fsx.File // nil: it is only read
	text     []byte
}

func (f textFile) Size() (int64, error) { return int64(len(f.text)), nil }

func (f textFile) ReadAt(p []byte, off int64) (int, error) {
	return bytes.NewReader(f.text).ReadAt(p, off)
}

// EvictRetired replaces a sealed block by another replica's stub, in the folder of a vault that is not open. Like
// [Store.Evict], it first reads all of the archive's copy, which must have the block's hash and the bytes of the stub.
func EvictRetired(vault fsx.Dir, id record.ID, stub []byte, archive Archive) error {
	r, err := parseRemnant(textFile{text: stub}, id)
	if err != nil {
		return err
	}
	g := &gather{spans: r.spans}
	if err := (&removal{archive: archive}).download(r, g); err != nil {
		return err
	}
	if !bytes.Equal(g.kept, stub[r.start:]) || record.IDOf(g.kept) != r.sum {
		return &Damage{File: EvictedFile(id), Offset: r.start, What: "stub", Wanted: "the bytes of the block", Got: fmt.Sprint(len(g.kept), " others")}
	}
	return replaceByStub(vault.Sub("blocks"), record.Block{ID: id}, stub)
}

// CheckListPlace returns a [*Damage] unless the list that ends a chunk block's table is where the vault's index has it.
func (s *Store) CheckListPlace(rec record.Block) error {
	st, err := s.StubFromBlock(rec)
	if err != nil || len(st.Entries) == 0 {
		return err
	}
	list := st.Entries[len(st.Entries)-1]
	refs, err := s.copiesOf(list.ID)
	if err == nil && !slices.ContainsFunc(refs, func(ref Ref) bool {
		return ref.off == list.Offset && s.files.nameOf(s.source(ref.file)) == sealedName(rec.ID)
	}) {
		return &Damage{File: EvictedFile(rec.ID), Offset: list.Offset, What: "toc", ID: list.ID, Wanted: "the list that the index has there", Got: "another"}
	}
	return err
}
