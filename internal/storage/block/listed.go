package block

// The sealed blocks whose records precede the start of the replay are only listed in a catalogue. Each enters memory when
// it is first needed, so that opening a store does not cost more with each block.

import (
	"fmt"
	"iter"
	"maps"
	"slices"

	"graven/internal/format/record"
	"graven/internal/storage/catalogue"
)

// Catalogue has the records of sealed blocks. [catalogue.Catalogue] documents the methods.
type Catalogue interface {
	Totals() catalogue.Totals
	Numbered(class string, number uint64) (catalogue.Entry, error)
	Count(class string, number uint64) (uint64, error)
	Chunks(id record.ID) (rec catalogue.Entry, ordinal uint64, found bool, err error)
	All(from uint64) iter.Seq2[catalogue.Entry, error]
}

// listing is what a store knows of the blocks in its catalogue without loading them. It does not change after
// [Store.KnowListed].
type listing struct {
	catalogue Catalogue // nil: all known blocks are in memory
	chunks    uint64    // chunk blocks; they precede those in Store.chunks
	bytes     uint64    // of all its blocks
}

// classListing is the part of a [listing] that is about the numbered blocks of one class.
type classListing struct {
	blocks    uint64 // their numbers are below this
	artifacts uint64
	last      uint64 // artifacts in the last of them
}

// KnowListed is [Store.KnowSealed] for all blocks of a catalogue. Call it before any block is loaded. indexed is how far
// the Finder knows the artifacts.
//
// It reports false and does nothing if one of the blocks has to be loaded, because the Finder lacks some of its artifacts
// or a crash has left its open or waiting file. The caller then passes on the records one by one.
func (s *Store) KnowListed(c Catalogue, indexed Mark) (bool, error) {
	if err := s.begin(); err != nil {
		return false, err
	}
	defer s.write.Unlock()
	totals := c.Totals()
	for _, id := range s.Waiting() {
		if _, _, listed, err := c.Chunks(id); listed || err != nil {
			return false, err
		}
	}
	if slices.ContainsFunc(s.Found(), func(b OpenBlock) bool { return b.Number < totals[b.Class].Numbered }) {
		return false, nil
	}
	classes := map[string]classListing{}
	for name, t := range totals {
		if t.Numbered == 0 {
			continue
		}
		last, err := c.Count(name, t.Numbered-1)
		if err != nil || !indexed.Covers(record.Block{Class: name, Number: new(t.Numbered - 1), Count: last}) {
			return false, err
		}
		classes[name] = classListing{blocks: t.Numbered, artifacts: t.Artifacts, last: last}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.listed = listing{catalogue: c, chunks: totals.Chunks()}
	for name, t := range totals {
		s.listed.bytes += t.Bytes
		class := s.class(name)
		if class.listed = classes[name]; t.Numbered > 0 {
			class.held += t.Artifacts
			class.recorded(t.Numbered-1, class.listed.last)
		}
	}
	return true, nil
}

// isSealed reports whether a record seals a block. Callers hold mu.
func (c *class) isSealed(number uint64) bool {
	return number < c.listed.blocks || c.sealed[number] != nil
}

// sealedCount returns the artifacts of a sealed block that is in memory, or is the last one listed. A [Mark] of the
// replay or a later one stands in no other. Callers hold mu.
func (c *class) sealedCount(number uint64) (count uint64, ok bool) {
	if b := c.sealed[number]; b != nil {
		return b.count, true
	}
	return c.listed.last, number+1 == c.listed.blocks
}

// loadListed brings a numbered block into memory if it is listed. Callers do not hold mu.
func (s *Store) loadListed(class string, number uint64) error {
	s.mu.RLock()
	c := s.lookupClass(class)
	isDue := number < c.listed.blocks && c.sealed[number] == nil
	s.mu.RUnlock()
	if !isDue {
		return nil
	}
	rec, err := s.listed.catalogue.Numbered(class, number)
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if c.sealed[number] == nil {
		c.sealed[number] = &sealedBlock{id: rec.ID, size: rec.Size, count: rec.Count, source: noSource}
	}
	return nil
}

// chunkBlockOf returns an admitted chunk block, or nil. Callers do not hold mu.
func (s *Store) chunkBlockOf(id record.ID) (*chunkBlock, error) {
	s.mu.RLock()
	b, listed := s.chunkAt[id], s.listed
	s.mu.RUnlock()
	if b != nil || listed.chunks == 0 {
		return b, nil
	}
	rec, ordinal, found, err := listed.catalogue.Chunks(id)
	if !found {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.chunkAt[id] == nil {
		s.chunkAt[id] = &chunkBlock{id: id, size: rec.Size, class: s.class(rec.Class), ordinal: ordinal, source: noSource}
	}
	return s.chunkAt[id], nil
}

// chunkCount returns the number of admitted chunk blocks. Callers hold mu.
func (s *Store) chunkCount() uint64 { return s.listed.chunks + uint64(len(s.chunks)) }

// chunkNumbered returns the chunk block with an ordinal, or nil for one that is listed. Callers hold mu.
func (s *Store) chunkNumbered(ordinal uint64) *chunkBlock {
	if ordinal < s.listed.chunks {
		return nil
	}
	return s.chunks[ordinal-s.listed.chunks]
}

// failLookup is for a lookup whose caller takes no error. It has failed in both the catalogue and the log, so a block may
// now seem absent. Nothing may be written on that basis.
func (s *Store) failLookup(err error) {
	if err != nil {
		_ = s.fail(fmt.Errorf("looking up a sealed block: %w", err))
	}
}

// knownBlocks yields the records of all sealed blocks: the listed ones, and then the others. Chunk blocks come in the
// order of their admission, and without their counts unless they are listed. It brings nothing into memory.
func (s *Store) knownBlocks() iter.Seq2[record.Block, error] {
	return func(yield func(record.Block, error) bool) {
		if s.listed.catalogue != nil {
			for e, err := range s.listed.catalogue.All(0) {
				if !yield(e.Block, err) || err != nil {
					return
				}
			}
		}
		for _, rec := range s.unlistedBlocks() {
			if !yield(rec, nil) {
				return
			}
		}
	}
}

func (s *Store) unlistedBlocks() (recs []record.Block) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for _, name := range slices.Sorted(maps.Keys(s.classes)) {
		c := s.classes[name]
		for number := c.listed.blocks; number < c.floor; number++ {
			if b := c.sealed[number]; b != nil {
				recs = append(recs, record.Block{Class: name, Number: new(number), ID: b.id, Size: b.size, Count: b.count})
			}
		}
	}
	for _, b := range s.chunks {
		recs = append(recs, record.Block{Class: b.class.name, ID: b.id, Size: b.size})
	}
	return recs
}
