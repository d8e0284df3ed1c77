package block

import (
	"io"

	"graven/record"
)

// CheckSealedThrough is CheckSealed for a caller that counts or slows down what is read.
func (s *Store) CheckSealedThrough(rec record.Block, through func(io.ReaderAt) io.ReaderAt, report func(*Damage)) {
	name := sealedName(rec.ID)
	f, size, ok := s.openToCheck(name, report)
	if !ok {
		return
	}
	defer f.Close()
	Verify(s.files.path(name), through(f), size, s.headerOf(rec), rec, report)
}
