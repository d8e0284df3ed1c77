package block

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	"graven/internal/format/record"
	"graven/internal/storage/fsx"
)

// A mirror or a replica may have to follow records whose values their source has disposed of since. It then appends
// placeholders, which are frames with zeros in place of the artifact, so that offsets and marks stay those of the source.
// A block with placeholders is sealed with the source's stub. The record that allows all this comes later in the log, so
// the follower confirms them before it publishes anything.

// expectingName exists from before the first placeholder or received stub until all of them are confirmed.
const expectingName = "disposed/unconfirmed"

// ErrPlaceholder says that a block cannot be sealed before its stub arrives. Such an error matches [ErrDamaged] too.
var ErrPlaceholder = errors.New("the block holds a placeholder for a disposed artifact")

// Unconfirmed reports whether the store may hold placeholders or stubs whose records have not arrived.
func (s *blockDir) Unconfirmed() bool {
	st := s.files.stubs
	st.mu.Lock()
	defer st.mu.Unlock()
	return st.expecting
}

func (s *blockDir) setUnconfirmed(now bool) (err error) {
	if s.Unconfirmed() == now {
		return nil
	}
	if now {
		err = s.dir.Replace(expectingName, nil)
	} else {
		err = s.dir.Discard(expectingName)
	}
	if st := s.files.stubs; err == nil {
		st.mu.Lock()
		st.expecting = now
		st.mu.Unlock()
	}
	return err
}

// Placeholder returns the bytes to append in place of a disposed artifact.
func (s *blockDir) Placeholder(size int64) ([]byte, error) {
	return make([]byte, size), s.setUnconfirmed(true)
}

func (s *blockDir) isPlaceholder(b []byte) bool {
	return s.Unconfirmed() && len(bytes.Trim(b, "\x00")) == 0
}

// Confirm returns a [*Damage] if a placeholder remains, or the error of recorded for some stub. Otherwise
// [Store.Unconfirmed] is false from then on.
func (s *Store) Confirm(recorded func(block record.ID) error) (err error) {
	if !s.Unconfirmed() {
		return nil
	}
	for _, id := range s.Stubs() {
		if err := recorded(id); err != nil {
			return err
		}
	}
	for _, b := range s.OpenBlocks() {
		open, _, _ := s.openAt(b.Class, b.Number)
		s.mu.RLock()
		stubbed := open == nil || open.stubbed
		s.mu.RUnlock()
		if !stubbed {
			s.CheckOpen(b.Class, b.Number, b.Count, func(d *Damage) { err = d })
		}
		if err != nil {
			return err
		}
	}
	return s.setUnconfirmed(false)
}

// readStubFrom reads the stub that a source has sent in place of a block. It returns nil if the file is no stub.
func (s *blockDir) readStubFrom(rec record.Block, from fsx.File, size int64) (*Stub, error) {
	text := make([]byte, min(size, int64(len(magicStub))))
	if err := fsx.ReadFull(from, text, 0); err != nil {
		return nil, err
	}
	if string(text) != magicStub || size > MaxStub {
		return nil, nil
	}
	rest, err := io.ReadAll(io.NewSectionReader(from, int64(len(text)), size-int64(len(text))))
	if err != nil {
		return nil, err
	}
	st, err := ParseStub(StubFile(rec.ID), append(text, rest...), s.vault)
	if err != nil {
		return nil, err
	}
	return st, st.Fits(rec)
}

// receiveStub is [Store.Receive] for a chunk block of which the source has only the stub.
func (s *uploads) receiveStub(rec record.Block, from fsx.File, size int64) (Uploaded, error) {
	st, err := s.readStubFrom(rec, from, size)
	if st == nil && err == nil {
		return Uploaded{}, lengthDamage(s.files.path(sealedName(rec.ID)), size, rec)
	}
	if err == nil && !s.store.Admitted(rec.ID) {
		if err = s.setUnconfirmed(true); err == nil {
			err = s.files.stubs.write(st)
		}
	}
	return Uploaded{Class: rec.Class, Block: rec, Known: true}, err
}

// OfferStub gives the store the source's stub of a numbered block, before the block's record is applied. [Store.Seal]
// uses it only if the block holds a placeholder. A file that is no stub is ignored.
func (s *Store) OfferStub(rec record.Block, from fsx.File) error {
	size, err := from.Size()
	if _, _, sealed := s.SealedOf(rec.Class, *rec.Number); err != nil || sealed {
		return err
	}
	st, err := s.readStubFrom(rec, from, size)
	if st == nil || err != nil {
		return err
	}
	s.files.stubs.mu.Lock()
	defer s.files.stubs.mu.Unlock()
	s.files.stubs.offered[OpenBlock{rec.Class, *rec.Number, int(rec.Count)}] = st
	s.heals.Add(1) // a block that could not be sealed is worth another try
	return nil
}

// sealAsStub finishes a seal that ended with the given error: a block with placeholders gets the stub that was offered.
func (s *Store) sealAsStub(b *openBlock, count int, plan sealPlan, err error) (sealPlan, error) {
	stubs, key := s.files.stubs, OpenBlock{b.class, b.number, count}
	stubs.mu.Lock()
	st := stubs.offered[key]
	stubs.mu.Unlock()
	if d, is := errors.AsType[*Damage](err); is && d.What == "artifact" && s.Unconfirmed() {
		err = fmt.Errorf("%w: %w", ErrPlaceholder, err)
		if st != nil && b.holdsExactly(s, st.Entries) {
			plan, err = sealPlan{rec: st.Block, healed: true}, stubs.write(st)
			s.mu.Lock()
			b.stubbed = err == nil
			s.mu.Unlock()
		}
	}
	if err == nil {
		stubs.mu.Lock()
		delete(stubs.offered, key)
		stubs.mu.Unlock()
	}
	return plan, err
}
