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
		if !s.HasStub(rec.ID) && !s.IsEvicted(rec.ID) { // else it went just now; see also CheckEvicted
			report(d)
		}
	})
	if !ok {
		return
	}
	defer f.Close()
	Verify(s.files.path(name), through(f), size, s.headerOf(rec), rec, report)
}
