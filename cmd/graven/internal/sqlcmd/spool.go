package sqlcmd

import (
	"crypto/cipher"
	"crypto/rand"
	"io"
	"os"

	"graven/record/encryption"
)

// spool is a temporary file that is encrypted under a key in memory, since its rows may be for an encrypted table.
type spool struct {
	file *os.File
	key  encryption.ValueKey
}

// fillSpool copies in to an empty file, and returns a reader of the copy.
func fillSpool(file *os.File, in io.Reader) (*io.SectionReader, error) {
	s := &spool{file: file}
	_, _ = rand.Read(s.key.Secret[:]) // it never fails
	size, err := io.Copy(file, cipher.StreamReader{S: s.key.Stream(0), R: in})
	return io.NewSectionReader(s, 0, size), err
}

// ReadAt implements [io.ReaderAt].
func (s *spool) ReadAt(p []byte, at int64) (int, error) {
	n, err := s.file.ReadAt(p, at)
	s.key.Stream(uint64(at)).XORKeyStream(p[:n], p[:n])
	return n, err
}
