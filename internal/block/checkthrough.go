package block

import (
	"io"

	"graven/record"
)

// CheckSealedThrough is CheckSealed for a caller that counts or slows down what is read.
func (s *Store) CheckSealedThrough(rec record.Block, through func(io.ReaderAt) io.ReaderAt, report func(*Damage)) {
	name := sealedName(rec.ID)
	if s.HasStub(rec.ID) {
		return // only the ledger can verify a stub
	}
	f, size, ok := s.openToCheck(name, func(d *Damage) {
		if !s.HasStub(rec.ID) { // else it was disposed of just now
			report(d)
		}
	})
	if !ok {
		return
	}
	defer f.Close()
	Verify(s.files.path(name), through(f), size, s.headerOf(rec), rec, report)
}
