package block

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"slices"
	"strings"

	"graven/internal/format/record"
	"graven/internal/storage/fsx"
)

// A salvage marks what it could not save (docs/format.md, "Lost values"). A sealed block gets the stub of an eviction
// with the location "lost", which keeps all its intact artifacts. An open block must still grow, so it has holes
// instead: frames with zeros in place of their artifacts. It is sealed with them. One file lists the holes:
//
//	graven-holes 1\n
//	<class> <number> <offset> <length> sha256:<artifact>\n

const (
	// Lost is the field Got of every [*Damage] that a salvage has marked.
	Lost = "nothing, because the backup that was salvaged had lost it"
	// HolesFile lists the holes, and MarkFile exists while any block is evicted or lost. Both are relative to the
	// vault's folder.
	HolesFile = "blocks/" + holesName
	MarkFile  = "blocks/" + evictionMark

	lostLocation = "lost"
	holesName    = "evicted/holes"
	magicHoles   = "graven-holes"
)

func lostArtifact(file string, e Entry) *Damage {
	return &Damage{File: file, Offset: e.Offset, What: "artifact", ID: e.ID, Wanted: fmt.Sprint(e.Size, " bytes"), Got: Lost}
}

// AppendHoles adds the lost artifacts of an open block to the text of [HolesFile], which may be empty.
func AppendHoles(dst []byte, h Header, lost []Entry) []byte {
	for _, e := range lost {
		if len(dst) == 0 {
			dst = append(dst, magicHoles+" 1\n"...)
		}
		dst = fmt.Appendf(dst, "%s %d %d %d %v\n", h.Class, h.Number, e.Offset, e.Size, e.ID)
	}
	return dst
}

// holes is the content of [HolesFile]. A repair may have filled them since.
type holes struct {
	in  map[OpenBlock][]Entry // Count is 0
	ids map[record.ID]bool
}

// readHoles returns what can be read of the list. A hole that it lacks counts as ordinary damage.
func readHoles(dir fsx.Dir) holes {
	h := holes{map[OpenBlock][]Entry{}, map[record.ID]bool{}}
	text, _ := dir.ReadFile(holesName, MaxStub)
	c := cursor{what: "holes", b: text}
	for c.text(magicHoles + " 1\n"); c.err == nil && c.at < len(text); {
		number := func() uint64 { c.text(" "); return c.number() }
		b := OpenBlock{Class: c.class(), Number: number()}
		e := Entry{Offset: int64(number()), Size: int64(number())}
		c.text(" ")
		e.ID = c.id()
		if c.text("\n"); c.err == nil && e.Size <= maxArtifact {
			h.in[b], h.ids[e.ID] = append(h.in[b], e), true
		}
	}
	return h
}

// IsHole reports whether a salvage has put zeros in place of an artifact.
func (s *blockDir) IsHole(artifact record.ID) bool { return s.holes.ids[artifact] }

// HasHoles reports whether a block that was salvaged with holes is still open. Its bytes change if a value returns.
func (s *Store) HasHoles() bool {
	for b := range s.holes.in {
		if _, _, sealed := s.SealedOf(b.Class, b.Number); !sealed {
			return true
		}
	}
	return false
}

// isEmptyHole reports whether an artifact has a hole and no second copy.
func (s *blockDir) isEmptyHole(id record.ID) bool {
	if !s.IsHole(id) {
		return false
	}
	_, err := s.ReadHealed(id)
	return err != nil
}

// namingHoles lets a check report a hole as lost, and only while its artifact has no second copy.
func (s *blockDir) namingHoles(report func(*Damage)) func(*Damage) {
	return func(d *Damage) {
		if d.What == "artifact" && s.IsHole(d.ID) {
			if d.Got = Lost; !s.isEmptyHole(d.ID) {
				return
			}
		}
		report(d)
	}
}

// unfilled returns the present file of a block with holes, and the holes that it still has.
func (s *removal) unfilled(b OpenBlock) (name string, list []Entry) {
	name = openName(b.Class, b.Number)
	if id, _, sealed := s.store.SealedOf(b.Class, b.Number); sealed {
		name = sealedName(id)
	}
	f, err := s.dir.Open(name)
	if err != nil {
		return name, nil // it was disposed of, or a check reports it
	}
	defer f.Close()
	return name, slices.DeleteFunc(slices.Clone(s.holes.in[b]), func(e Entry) bool { return ReadEntry(f, e) != nil })
}

// remnantOf returns the lines of an evicted block's stub, or nil. Its bytes cannot be read.
func (s *blockDir) remnantOf(id record.ID) *remnant {
	f, err := s.files.openFile(sealedName(id))
	if err != nil {
		return nil
	}
	defer f.Close()
	r, _ := f.(*remnant)
	return r
}

// IsLost reports whether a salvage has left a sealed block incomplete.
func (s *removal) IsLost(id record.ID) bool {
	if !s.marked {
		return false
	}
	for b := range s.holes.in {
		if sealed, _, _ := s.store.SealedOf(b.Class, b.Number); sealed == id {
			_, list := s.unfilled(b)
			return len(list) > 0
		}
	}
	r := s.remnantOf(id)
	return r != nil && r.location == lostLocation
}

// LostTable returns a [*Damage] for a lost chunk block of which not even the ids of the chunks are known.
func (s *removal) LostTable(rec record.Block) error {
	if rec.Number == nil && s.IsLost(rec.ID) {
		if st, err := s.StubFromBlock(rec); err == nil && slices.ContainsFunc(st.Entries[:min(2, len(st.Entries))], func(e Entry) bool { return e.ID == unknownChunk(rec.ID, 0) }) {
			return &Damage{File: EvictedFile(rec.ID), What: "toc", Wanted: "the ids of the chunks", Got: Lost}
		}
	}
	return nil
}

// LostArtifacts returns the artifacts that a salvage could not save, and that have no second copy.
func (s *removal) LostArtifacts() (lost []*Damage, err error) {
	for _, b := range slices.SortedFunc(maps.Keys(s.holes.in), func(a, b OpenBlock) int {
		return cmp.Or(cmp.Compare(a.Class, b.Class), cmp.Compare(a.Number, b.Number))
	}) {
		name, list := s.unfilled(b)
		for _, e := range list {
			if s.isEmptyHole(e.ID) {
				lost = append(lost, lostArtifact(s.files.path(name), e))
			}
		}
	}
	ids, err := s.evictedStubs()
	for _, id := range ids {
		if s.IsLost(id) {
			err = errors.Join(err, s.withRemnant(id, func(r *remnant) error {
				more, err := s.lostIn(r)
				lost = append(lost, more...)
				return err
			}))
		}
	}
	return lost, err
}

// lostIn is [Store.LostArtifacts] for one stub.
func (s *removal) lostIn(r *remnant) (lost []*Damage, err error) {
	rec, err := s.describe(r.id)
	if err != nil {
		return nil, err
	}
	entries, _, err := s.readTOC(evictedName(r.id), r, rec)
	for _, e := range entries {
		if s.ownOrHealed(r, e) == nil {
			lost = append(lost, lostArtifact(EvictedFile(r.id), e))
		}
	}
	return lost, err
}

// checkLost returns a [*Damage] while the stub of a lost block lacks an artifact.
func (s *removal) checkLost(r *remnant) error {
	lost, err := s.lostIn(r)
	if err != nil || len(lost) == 0 {
		return err
	}
	return &Damage{File: EvictedFile(r.id), What: "block", Wanted: fmt.Sprint(len(lost), " more of its artifacts"), Got: Lost}
}

func (s *blockDir) ownOrHealed(f io.ReaderAt, e Entry) []byte {
	b := ReadEntry(f, e)
	if b == nil {
		b, _ = s.readHealed(e.ID, e.Size)
	}
	return b
}

// WriteLost writes the stub of a lost block, with all its artifacts that this disk has intact. It returns how many
// others there are. The block may be lost, evicted or damaged.
func (s *removal) WriteLost(rec record.Block, to io.Writer) (lost int, err error) {
	f, err := s.files.openSealed(rec.ID)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	l := Layout{Header: s.headerOf(rec)}
	if l.Entries, _, err = s.readTOC(sealedName(rec.ID), f, rec); l.Entries == nil {
		return 0, err
	}
	return l.WriteLost(to, rec, func(e Entry) []byte { return s.ownOrHealed(f, e) })
}

// WriteLost writes the stub of a lost block. read returns a verified artifact, or nil for those that lost counts.
func (l *Layout) WriteLost(to io.Writer, rec record.Block, read func(Entry) []byte) (lost int, err error) {
	kept := slices.DeleteFunc(slices.Clone(l.Entries), func(e Entry) bool { return read(e) == nil })
	return len(l.Entries) - len(kept), l.writeRemnant(to, rec, lostLocation, kept, func(e Entry) ([]byte, error) {
		if b := read(e); b != nil {
			return b, nil
		}
		return nil, &Damage{File: SealedFile(rec.ID), Offset: e.Offset, What: "artifact", ID: e.ID, Wanted: "the bytes that were just read", Got: "others"}
	})
}

// OpenEvicted lets the stub of a block be read like the block, with zeros in place of what it does not keep.
func OpenEvicted(f fsx.File, id record.ID) (io.ReaderAt, error) { return parseRemnant(f, id) }

// ParseEvictedFile reads what [EvictedFile] returns.
func ParseEvictedFile(name string) (id record.ID, ok bool) {
	id, err := record.ParseID("sha256:" + strings.TrimSuffix(strings.TrimPrefix(name, EvictedFolder+"/"), ".stub"))
	return id, err == nil && EvictedFile(id) == name
}

// replaceLost makes an upload the file of its lost chunk block.
func (s *removal) replaceLost(upload string, id record.ID) error {
	s.removing.Lock()
	defer s.removing.Unlock()
	if s.hasStub(id) {
		return nil
	}
	defer s.files.forget(sealedName(id))
	if err := s.dir.PublishLink(upload, sealedName(id)); !errors.Is(err, fs.ErrExist) {
		return err
	}
	return s.dir.Sync(sealedName(id))
}
