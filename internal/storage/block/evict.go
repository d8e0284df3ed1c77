package block

import (
	"errors"
	"io"
	"io/fs"
	"path"
	"slices"

	"graven/internal/format/record"
	"graven/internal/storage/fsx"
)

// ErrStays says that a block is not evicted, because its stub would take more than half of its space.
var ErrStays = errors.New("most of the block must stay on this disk")

func (r *remnant) stays() bool { return 2*(int64(len(r.head()))+r.spans.total()) > r.size }

// Evictable reports whether a sealed block has reached its final name, and has no other one. A file with a second name
// would not free its space, and the vault may still need it to finish a seal.
func (s *removal) Evictable(rec record.Block) bool {
	other, known := upName(rec.ID), s.store.Admitted(rec.ID)
	if rec.Number != nil {
		id, _, _ := s.store.SealedOf(rec.Class, *rec.Number)
		other, known = openName(rec.Class, *rec.Number), id == rec.ID
	}
	there, err := s.dir.Exists(other)
	return known && err == nil && !there && rec.Class != record.ClassLog
}

// Evict replaces a sealed block by a stub. It first reads all of the archive's copy at a location, and compares its
// hash. A published checkpoint must cover the block's record. keep chooses the artifacts that stay in the stub, by the
// offset that [Store.BlockOf] returns. If the disk is full, release is asked for space until it has none. Evict returns
// the number of bytes freed, which is 0 if the block was disposed of.
func (s *removal) Evict(rec record.Block, location string, keep func(offset int64) bool, release func(n int64) bool) (freed int64, err error) {
	if !validLocation(location) || !s.Evictable(rec) {
		return 0, invalid("evict block %v to %q", rec.ID, location)
	}
	r := &remnant{id: rec.ID, size: int64(rec.Size), location: location}
	if r.spans, err = s.spansToKeep(rec, keep); err != nil {
		return 0, err
	}
	if r.stays() {
		return 0, ErrStays
	}
	g := &gather{spans: r.spans} // from the verified copy, because the local one may have rotted
	if err := s.download(r, g); err != nil {
		return 0, err
	}
	r.sum = record.IDOf(g.kept)
	text := append(r.head(), g.kept...)

	s.removing.Lock()
	defer s.removing.Unlock()
	if err := s.store.usable(); err != nil || s.hasStub(rec.ID) {
		return 0, err
	}
	s.evicting.Store(true)
	err = replaceByStub(s.dir, rec, text)
	for errors.Is(err, fsx.ErrNoSpace) && release(int64(len(text))) {
		err = replaceByStub(s.dir, rec, text)
	}
	if err != nil {
		return 0, err
	}
	s.files.forget(sealedName(rec.ID))
	return r.size - int64(len(text)), nil
}

// WhileOpen calls change unless the store is closed, and makes Close wait for it. The folder of a closed replica may have
// been moved away, and must not be made again.
func (s *removal) WhileOpen(change func() error) error {
	s.removing.Lock()
	defer s.removing.Unlock()
	if err := s.store.usable(); err != nil {
		return err
	}
	return change()
}

func replaceByStub(blocks fsx.Dir, rec record.Block, text []byte) error {
	dir := blocks.WithRules(fsx.EvictionRules())
	mark, err := dir.Append(evictionMark, true)
	if err != nil {
		return err
	}
	if err := mark.Close(); err != nil {
		return err
	}
	if err := dir.Replace(evictedName(rec.ID), text); err != nil {
		return err
	}
	// A crash before this line leaves the block, which counts for more than its stub. After it, the stub is durable.
	return dir.Discard(sealedName(rec.ID))
}

// spansToKeep returns the header, the chosen artifacts, the table of contents and the trailer of a block. The list of a
// chunked value always stays, so that opening the value takes no request.
func (s *removal) spansToKeep(rec record.Block, keep func(offset int64) bool) (spans, error) {
	st, err := s.StubFromBlock(rec)
	if err != nil {
		return nil, err
	}
	var kept []Entry
	for i, e := range st.Entries {
		offset := e.start()
		if i == 0 {
			offset = 0
		}
		if keep(offset) || endsWithList(rec) && i == len(st.Entries)-1 {
			kept = append(kept, e)
		}
	}
	return (&Layout{s.headerOf(rec), st.Entries}).remnant(rec, "", kept).spans, nil
}

// endsWithList reports whether a block's last artifact may be the list of a chunked value.
func endsWithList(rec record.Block) bool { return rec.Number == nil && !IsSmallCopy(rec) }

// Kept reports whether an artifact of a class can be read without the archive, and without a second copy.
func (s *Store) Kept(class string, id record.ID) (bool, error) {
	ref, ok, err := s.Lookup(class, id)
	if err != nil || !ok {
		return false, err
	}
	ref = s.Present(ref, id)
	h, err := s.files.open(s.source(ref.file))
	if err != nil {
		return false, err
	}
	defer s.files.release(h)
	r, evicted := h.File.(*remnant)
	return !evicted || r.keeps(ref.off, int(ref.size)), nil
}

// EvictSecondCopies removes the second copies that [Store.Recheck] made, except those to keep. One goes only if every
// block with its artifact is evicted, and the archive returns the artifact intact from each of them.
func (s *removal) EvictSecondCopies(keep func(record.ID) bool) (freed int64, err error) {
	for id := range s.secondCopies() {
		if keep(id) {
			continue
		}
		refs, err := s.store.copiesOf(id)
		if err != nil {
			return freed, err
		}
		for i := range refs {
			refs[i] = s.store.Present(refs[i], id)
		}
		needed := len(refs) == 0 || slices.ContainsFunc(refs, func(ref Ref) bool {
			_, local := s.store.readAt(ref, id)
			a, is := errors.AsType[away](local)
			if is {
				_, err = s.fetch(a.remnant, ref, id)
			}
			return !is || err != nil
		})
		if errors.Is(err, ErrUnavailable) {
			return freed, err
		}
		if needed {
			continue
		}
		if err := s.dir.WithRules(fsx.EvictionRules()).Discard(healedName(id)); err != nil {
			return freed, err
		}
		freed += refs[0].Size()
	}
	return freed, nil
}

// Recall brings all evicted blocks back from the archive, and tells done of each. A block that is damaged there, or
// whose stub is, does not hold up the others. It may be called again, also after a crash.
func (s *removal) Recall(stop func() error, done func(size int64)) error {
	ids, err := s.evictedStubs()
	if err != nil {
		return err
	}
	var damage error
	for _, id := range ids {
		if err := errors.Join(stop(), s.store.usable()); err != nil {
			return err
		}
		switch size, err := s.recall(id); {
		case errors.Is(err, ErrDamaged):
			damage = errors.Join(damage, err)
		case err != nil:
			return errors.Join(damage, err)
		case size > 0:
			done(size)
		}
	}
	s.removing.Lock()
	defer s.removing.Unlock()
	if ids, err := s.evictedStubs(); err != nil || len(ids) > 0 {
		return errors.Join(damage, err)
	}
	for b := range s.holes.in {
		if name, list := s.unfilled(b); len(list) > 0 {
			return lostArtifact(s.files.path(name), list[0])
		}
	}
	dir := s.dir.WithRules(fsx.EvictionRules())
	return errors.Join(dir.Sweep(path.Base(EvictedFolder)), dir.Discard(evictionMark))
}

// recall gives a block its file again, and then removes its stub. It returns 0 if there was nothing to download.
func (s *removal) recall(id record.ID) (size int64, err error) {
	f, err := s.files.openFile(sealedName(id))
	if err != nil {
		return 0, err
	}
	defer f.Close()
	temp := s.tempName()
	r, evicted := f.(*remnant)
	if evicted {
		defer func() { _ = s.dir.Discard(temp) }() // or the next startup does
		if err := s.downloadTo(temp, r); err != nil {
			return 0, err
		}
		size = r.size
	}
	s.removing.Lock()
	defer s.removing.Unlock()
	if s.hasStub(id) { // its disposal removes the rest
		return 0, nil
	}
	if err = fs.ErrExist; evicted {
		err = s.dir.PublishLink(temp, sealedName(id))
	}
	if errors.Is(err, fs.ErrExist) {
		err = s.dir.Sync(sealedName(id)) // a process that was killed may have left it in memory only
	}
	if err != nil {
		return 0, err
	}
	// The block is durable. A crash may leave the stub beside it, where it does not count.
	s.files.forget(sealedName(id))
	return size, s.dir.WithRules(fsx.EvictionRules()).Discard(evictedName(id))
}

func (s *removal) downloadTo(name string, r *remnant) error {
	w, err := s.dir.Append(name, true)
	if err != nil {
		return err
	}
	return errors.Join(s.download(r, io.NewOffsetWriter(w, 0)), w.Close())
}
