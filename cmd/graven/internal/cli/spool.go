package cli

import (
	"crypto/cipher"
	"crypto/rand"
	"io"
	"os"

	"graven/record/encryption"
)

// Spool is a temporary file that is encrypted under a key in memory, because what it holds may belong to an encrypted
// class. Write all of it, and then read it.
type Spool struct {
	file *os.File
	key  encryption.ValueKey
	to   io.Writer
	size int64
}

// NewSpool returns a spool over an empty file, which stays the caller's to close.
func NewSpool(file *os.File) *Spool {
	s := &Spool{file: file}
	_, _ = rand.Read(s.key.Secret[:]) // it never fails
	s.to = cipher.StreamWriter{S: s.key.Stream(0), W: file}
	return s
}

// Write appends to the spool.
func (s *Spool) Write(p []byte) (int, error) {
	n, err := s.to.Write(p)
	s.size += int64(n)
	return n, err
}

// ReadAt implements [io.ReaderAt].
func (s *Spool) ReadAt(p []byte, at int64) (int, error) {
	n, err := s.file.ReadAt(p, at)
	s.key.Stream(uint64(at)).XORKeyStream(p[:n], p[:n])
	return n, err
}

// Reader returns all that was written.
func (s *Spool) Reader() *io.SectionReader { return io.NewSectionReader(s, 0, s.size) }
