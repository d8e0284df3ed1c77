package block

import (
	"errors"
	"fmt"
	"io/fs"

	"graven/internal/format/record"
	"graven/internal/storage/fsx"
)

// OpenFile opens the file of a sealed block, or of a chunk block that waits for its
// transaction, for somebody who copies it whole. What is in it is not looked at. ErrMissing
// says that it is not there. Of a disposed block it opens the stub, and an evicted one is read from
// the archive. Close it after use.
func (s *removal) OpenFile(rec record.Block) (fsx.File, error) {
	if s.hasStub(rec.ID) {
		return s.files.openPlain(stubName(rec.ID))
	}
	f, err := s.files.openPlain(sealedName(rec.ID))
	if !errors.Is(err, ErrMissing) {
		return f, err
	}
	if up, waits := s.files.openFile(upName(rec.ID)); waits == nil {
		return up, nil
	}
	return s.openArchived(rec.ID) // or it was admitted between the two
}

// Waits reports whether a chunk block waits here already, whole. Then it counts on that as
// Receive does. One that is damaged is removed.
func (s *uploads) Waits(rec record.Block) (bool, error) {
	s.claim(rec.ID)
	err := s.confirmUp(upName(rec.ID), rec)
	if err == nil {
		return true, nil
	}
	s.dropClaim(rec.ID)
	if errors.Is(err, ErrDamaged) || errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	return false, err
}

// Receive copies a chunk block that another store of the same vault has admitted. It
// holds the copy against the record, every byte of it, and lets it wait for Admit like
// an upload. DropUpload gives it back.
//
// A *Damage says what of the file is not as the record says; then nothing waits.
func (s *uploads) Receive(rec record.Block, from fsx.File) (up Uploaded, err error) {
	if err := s.store.usable(); err != nil {
		return Uploaded{}, err
	}
	if rec.Number != nil || !validClass(rec.Class) {
		return Uploaded{}, invalid("Receive is for chunk blocks of a class")
	}
	u := &Upload{s: s, name: s.name(), class: rec.Class}
	f, err := s.dir.Append(u.name, true)
	if err != nil {
		return Uploaded{}, errors.Join(err, s.dir.Discard(u.name))
	}
	u.f = f
	defer func() { err = errors.Join(err, u.Abort()) }() // removes the name that it was written under
	size, err := from.Size()
	if err != nil {
		return Uploaded{}, err
	}
	name := s.files.path(sealedName(rec.ID))
	if uint64(size) != rec.Size {
		return s.receiveStub(rec, from, size)
	}
	if err := copyRange(f, from, size); err != nil {
		return Uploaded{}, err
	}
	if isStub(f) { // the block of a tiny value can be as long as its stub; from may be a stream, which is read only once
		return s.receiveStub(rec, f, size)
	}
	if err := f.Sync(); err != nil {
		return Uploaded{}, fmt.Errorf("sync %s: %w", s.files.path(u.name), err) // only this copy is lost
	}
	var first error
	Verify(name, f, size, s.headerOf(rec), rec, func(d *Damage) {
		if first == nil {
			first = d
		}
	})
	if first != nil {
		return Uploaded{}, first
	}
	up = Uploaded{Class: rec.Class, Block: rec}
	up.Known, err = s.wait(u, rec)
	return up, err
}
