package export

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"fmt"
	"io"
	"os"
)

// spoolMemory is how many bytes of a spool stay in memory, so that a small package needs no temporary file.
const spoolMemory = 4 << 20

// A spool holds a file of unknown size until it is closed, and then writes it to the tar stream. What goes to disk is
// encrypted with a key that only this process has, because it may hold values that can be shredded.
type spool struct {
	tar   *Tar
	name  string
	size  int64
	tail  []byte // what is not in file yet
	file  *os.File
	block cipher.Block
	seal  cipher.Stream
}

func (s *spool) stream() cipher.Stream { return cipher.NewCTR(s.block, make([]byte, aes.BlockSize)) }

func (s *spool) Write(p []byte) (int, error) {
	s.tail, s.size = append(s.tail, p...), s.size+int64(len(p))
	if len(s.tail) < spoolMemory {
		return len(p), nil
	}
	if err := s.spill(); err != nil {
		return 0, fmt.Errorf("the temporary file for %s: %w", s.name, err)
	}
	return len(p), nil
}

func (s *spool) spill() (err error) {
	if s.file == nil {
		key := make([]byte, 32)
		rand.Read(key)
		if s.block, err = aes.NewCipher(key); err != nil {
			return err
		}
		if s.file, err = os.CreateTemp(s.tar.tempDir, "graven-package-*"); err != nil {
			return err
		}
		if err := os.Remove(s.file.Name()); err != nil {
			return err
		}
		s.seal = s.stream()
	}
	s.seal.XORKeyStream(s.tail, s.tail)
	_, err = s.file.Write(s.tail)
	s.tail = s.tail[:0]
	return err
}

func (s *spool) Close() error {
	defer s.release()
	var content io.Reader = bytes.NewReader(s.tail)
	if s.file != nil {
		spilled := io.NewSectionReader(s.file, 0, s.size-int64(len(s.tail)))
		content = io.MultiReader(cipher.StreamReader{S: s.stream(), R: spilled}, content)
	}
	f, err := s.tar.Create(s.name, s.size)
	if err != nil {
		return err
	}
	if _, err := io.Copy(f, content); err != nil {
		return err
	}
	return f.Close()
}

func (s *spool) release() {
	if s.file != nil {
		_ = s.file.Close() // it has no name, and nobody reads it any more
	}
	delete(s.tar.spools, s)
}
