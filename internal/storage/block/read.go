package block

import (
	"errors"
	"fmt"
	"io"
	"io/fs"

	"graven/internal/format/record"
	"graven/internal/storage/flaw"
	"graven/internal/storage/fsx"
)

// Read returns an artifact's bytes, which are the caller's. They have been
// hashed: if the copy that ref names is not what id says, or cannot be read,
// the copy under healed/ is returned if that one is good.
//
// If there is a healer, it is asked then, and what it has becomes that copy.
//
// Otherwise the error is a *Damage with file, offset and both hashes, or what
// the disk said.
func (s *Store) Read(ref Ref, id record.ID) ([]byte, error) {
	b, err := s.ReadOwn(ref, id)
	if err == nil || !errors.Is(err, ErrDamaged) {
		return b, err
	}
	return s.heal(id, err)
}

// heal asks the healer for an artifact whose read has failed with err, and keeps the answer as a second copy.
func (s *Store) heal(id record.ID, err error) ([]byte, error) {
	s.mu.RLock()
	healer := s.healer
	s.mu.RUnlock()
	if healer == nil {
		return nil, err
	}
	healed, healErr := healer(id)
	if healErr == nil {
		healErr = s.WriteHealed(id, healed)
	}
	if healErr != nil {
		return nil, fmt.Errorf("%w; it cannot be repaired: %w", err, healErr)
	}
	return healed, nil
}

// SetHealer lets Read ask f for an artifact of which no copy here is good.
func (s *Store) SetHealer(f func(id record.ID) ([]byte, error)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.healer = f
}

// ReadOwn is Read without a healer.
func (s *Store) ReadOwn(ref Ref, id record.ID) ([]byte, error) {
	for {
		b, err := s.readAt(ref, id)
		if err == nil {
			return b, nil
		}
		if IsDisposed(err) || s.IsHole(id) {
			return s.readElsewhere(id, err)
		}
		// The artifact may have moved to the next block while its own was sealed.
		if now, ok := s.moved(ref, id); ok {
			ref = now
			continue
		}
		if a, is := errors.AsType[away](err); is {
			return s.readAway(a.remnant, ref, id)
		}
		if healed, healedErr := s.readHealed(id, ref.Size()); healedErr == nil {
			return healed, nil
		}
		return nil, err
	}
}

// ReadPlace is Read of the artifact that a Place names.
func (s *Store) ReadPlace(p Place) ([]byte, error) {
	ref, err := s.resolve(p)
	if err != nil {
		return nil, err
	}
	return s.Read(ref, p.ID)
}

// moved returns the present place of an artifact of numbered blocks if it is no
// longer in the file that ref names, though that file stays: it stood behind
// what a seal covers.
func (s *Store) moved(ref Ref, id record.ID) (Ref, bool) {
	class, number, sealed := s.sealedFrom(ref.file)
	if sealed == nil {
		return Ref{}, false
	}
	now, moved, err := s.movedFrom(sealed, Place{Class: class, ID: id, Number: number, Offset: ref.off, Size: ref.size})
	if err != nil || !moved {
		return Ref{}, false
	}
	ref, err = s.resolve(now)
	return ref, err == nil
}

// sealedFrom returns the sealed block that a source is of; nil if it is another's.
func (s *Store) sealedFrom(source uint32) (class string, number uint64, b *sealedBlock) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for _, c := range s.classes {
		for number, b := range c.sealed {
			if b.source == source {
				return c.name, number, b
			}
		}
	}
	return "", 0, nil
}

// readAt reads one copy and verifies it.
func (s *Store) readAt(ref Ref, id record.ID) ([]byte, error) {
	src := s.source(ref.file)
	h, err := s.files.open(src)
	if err != nil {
		return nil, err
	}
	defer s.files.release(h)
	b := make([]byte, ref.size)
	if err := s.readInto(h, src, ref, id, b); err != nil {
		return nil, err
	}
	return b, nil
}

// ReadPart reads n bytes of an artifact, from byte off of it on. Nothing is verified, nor
// looked for elsewhere: it is for who has a hash of just these bytes, and calls [Store.Read]
// if they have another.
func (s *Store) ReadPart(ref Ref, off int64, n int) ([]byte, error) {
	if off < 0 || n < 0 || off+int64(n) > ref.Size() {
		return nil, invalid("read %d bytes at %d of an artifact of %d", n, off, ref.Size())
	}
	h, err := s.files.open(s.source(ref.file))
	if err != nil {
		return nil, err
	}
	defer s.files.release(h)
	b := make([]byte, n)
	if err := fsx.ReadFull(h, b, ref.off+off); err != nil {
		return nil, fmt.Errorf("read part of an artifact: %w", err)
	}
	return b, nil
}

// readInto fills b with an artifact and verifies it.
func (s *Store) readInto(h *handle, src *source, ref Ref, id record.ID, b []byte) error {
	damage := func(got string) error {
		return &Damage{File: s.files.path(s.files.nameOf(src)), Offset: ref.off, What: "artifact", ID: id, Wanted: id.String(), Got: got}
	}
	if st, is := h.File.(*stubFile); is {
		return &Disposed{Block: st.id, Seq: st.seq, Size: ref.Size(), Artifact: id}
	}
	if r, evicted := h.File.(*remnant); evicted {
		return r.readKept(ref, id, b)
	}
	err := fsx.ReadFull(h, b, ref.off)
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return damage("the end of the file")
	}
	if err != nil {
		return flaw.Errorf("read artifact %v: %w", flaw.Value(id), err)
	}
	if got := record.IDOf(b); got != id {
		if s.isPlaceholder(b) {
			return &Disposed{Size: ref.Size()}
		}
		if s.IsHole(id) {
			return damage(Lost)
		}
		return damage(got.String())
	}
	return nil
}

// ReadHealed returns the second copy of an artifact, hashed. ErrNotFound if
// there is none.
func (s *blockDir) ReadHealed(id record.ID) ([]byte, error) { return s.readHealed(id, maxArtifact) }

func (s *blockDir) readHealed(id record.ID, limit int64) ([]byte, error) {
	name := healedName(id)
	b, err := s.dir.ReadFile(name, limit)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, flaw.Errorf("%w: %v under %s", ErrNotFound, id, flaw.File(s.files.path("healed")))
	}
	if err != nil {
		return nil, err
	}
	if got := record.IDOf(b); got != id {
		return nil, &Damage{File: s.files.path(name), What: "artifact", ID: id, Wanted: id.String(), Got: got.String()}
	}
	return b, nil
}

// WriteHealed keeps a second copy of an artifact whose first copy rotted: from
// now on Read falls back to it. It is durable when the call returns. Bytes that
// are not those of the id are ErrInvalid. A good copy that is there already is
// fine; a bad one is a *Damage: it has to be removed by hand.
func (s *Store) WriteHealed(id record.ID, bytes []byte) error {
	if got := record.IDOf(bytes); got != id {
		return invalid("repair artifact %v with bytes that hash to %v", id, got)
	}
	if err := s.usable(); err != nil {
		return err
	}
	name := healedName(id)
	err := s.dir.PublishBytes(name, bytes)
	if errors.Is(err, fs.ErrExist) {
		if _, err := s.ReadHealed(id); err != nil {
			return err
		}
		err = s.dir.Sync(name)
	}
	if err == nil {
		s.heals.Add(1)
	}
	return err
}

// Heals counts second copies that were written since Open: when it has grown, a
// block that could not be sealed may be worth another try.
func (s *Store) Heals() uint64 { return s.heals.Load() }
