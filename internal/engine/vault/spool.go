package vault

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"

	"graven/internal/engine/base"
	"graven/internal/storage/fsx"
)

// Spool is a temporary file in a vault's folder, for bytes that may become part of a value. It is not synced, hashed or
// encrypted, and is removed when the vault is next opened for writing. It is safe for concurrent use.
type Spool struct {
	dir  fsx.Dir
	name string
}

// Spool copies r to a temporary file. After an error there is no file. A full disk is [base.ErrFull].
func (v *Vault) Spool(r io.Reader) (*Spool, error) {
	if err := v.Writable(); err != nil {
		return nil, err
	}
	l := v.ledger
	var id [16]byte
	if _, err := io.ReadFull(l.Host.Rand, id[:]); err != nil {
		return nil, err
	}
	s := &Spool{l.Dir, fmt.Sprintf("tmp/spool/%x", id)}
	f, err := s.dir.Append(s.name, true)
	if err == nil {
		_, err = io.CopyBuffer(io.NewOffsetWriter(f, 0), r, make([]byte, 256<<10))
		err = cmp.Or(err, f.Close())
	}
	if err == nil {
		return s, nil
	}
	if s.Discard(); errors.Is(err, fsx.ErrNoSpace) {
		err = fmt.Errorf("vault %q: %w: %w", v.Name(), base.ErrFull, err)
	}
	return nil, err
}

// Open opens the file for reading. If it was removed, the error matches [io/fs.ErrNotExist].
func (s *Spool) Open() (io.ReadCloser, error) {
	f, err := s.dir.Open(s.name)
	if err != nil {
		return nil, err
	}
	return struct {
		io.Reader
		io.Closer
	}{io.NewSectionReader(f, 0, math.MaxInt64), f}, nil
}

// Discard removes the file. A second call does nothing.
func (s *Spool) Discard() { _ = s.dir.Discard(s.name) } // what stays is removed at the next startup
