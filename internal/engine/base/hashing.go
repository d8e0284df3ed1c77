package base

import (
	"crypto/sha256"
	"hash"
	"io"

	"graven/internal/format/record"
)

// Hashing passes bytes on and hashes the first of them.
type Hashing struct {
	W    io.Writer // nil: they are only hashed
	Left int64     // so many more are hashed
	h    hash.Hash
}

func (s *Hashing) Write(p []byte) (int, error) {
	if s.h == nil {
		s.h = sha256.New()
	}
	part := p[:min(int64(len(p)), s.Left)]
	s.h.Write(part)
	s.Left -= int64(len(part))
	if s.W == nil {
		return len(p), nil
	}
	return s.W.Write(p)
}

// Sum is the hash of what came so far.
func (s *Hashing) Sum() record.ID {
	if s.h == nil {
		s.h = sha256.New()
	}
	return record.ID(s.h.Sum(nil))
}
