package export

import (
	"bytes"
	"fmt"
	"io"
	"os"

	"graven/internal/util/private"
	encrypted "graven/internal/util/spool"
)

// spoolMemory is how many bytes of a spool stay in memory, so that a small package needs no temporary file.
const spoolMemory = 4 << 20

// A spool holds a file of unknown size until it is closed, and then writes it to the archive. What goes to disk is
// encrypted with a key that only this process has, because it may hold values that can be shredded.
type spool struct {
	archive *Archive
	name    string
	size    int64
	tail    []byte // what is not in file yet
	file    *os.File
	spilled *encrypted.File
}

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
		if s.file, err = private.CreateTemp(s.archive.tempDir, "graven-package-*"); err != nil {
			return err
		}
		if err := os.Remove(s.file.Name()); err != nil {
			return err
		}
		s.spilled = encrypted.New(s.file)
	}
	_, err = s.spilled.Write(s.tail)
	s.tail = s.tail[:0]
	return err
}

func (s *spool) Close() error {
	defer s.release()
	var content io.Reader = bytes.NewReader(s.tail)
	if s.spilled != nil {
		content = io.MultiReader(s.spilled.Reader(), content)
	}
	f, err := s.archive.Create(s.name, s.size)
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
	delete(s.archive.spools, s)
}
