package block

import "graven/internal/format/record"

// Residence says which file stands for a sealed block.
type Residence int

// A block has one residence at a time, even if a crash has left the files of two.
const (
	// Resident means that the block's own file counts. A read or a check finds out if it is missing or damaged.
	Resident Residence = iota
	// Evicted means that a stub stands for a block that only an archive has, or that a salvage has lost.
	Evicted
	// Stubbed means that the stub of a disposal stands for the block. Only the ledger can tell whether a record allows that.
	Stubbed
)

// Where returns the residence of a sealed block now. Another process may have changed it since the store was opened.
//
// The stub of a disposal counts for more than the block's file, which is removed after the stub is written. That file
// counts for more than the stub of an eviction, which a recall removes last.
func (s *blockDir) Where(id record.ID) Residence {
	if s.hasStub(id) {
		return Stubbed
	}
	if there, err := s.dir.Exists(sealedName(id)); there || err != nil {
		return Resident
	}
	isEvicted, _ := s.dir.Exists(evictedName(id)) // if that is unknown, a read of the block reports it
	switch {
	case s.hasStub(id): // it was disposed of just now
		return Stubbed
	case isEvicted:
		return Evicted
	}
	return Resident
}

// hasStub reports whether a block has the stub of a disposal.
func (s *blockDir) hasStub(id record.ID) bool {
	if s.files.stubs.has(id) {
		return true
	}
	there, _ := s.dir.Exists(stubName(id)) // another process may have written it; if unknown, the block counts
	if there {
		s.files.stubs.add(id)
	}
	return there
}

// KnowsStub reports whether a block is [Stubbed], for the process that writes the vault. It looks at the disk only once
// for each block.
func (s *blockDir) KnowsStub(id record.ID) bool { return s.files.stubs.has(id) }

// IsRemoved reports whether a block is [Stubbed], and has no other file.
func (s *removal) IsRemoved(id record.ID) bool {
	isAbsent := func(name string) bool {
		there, err := s.dir.Exists(name)
		return !there && err == nil
	}
	return s.hasStub(id) && isAbsent(sealedName(id)) && (!s.MayHaveEvicted() || isAbsent(evictedName(id)))
}
