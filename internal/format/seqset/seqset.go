// Package seqset holds a set of record numbers, in about one bit for each record of the stretches that it touches.
package seqset

import (
	"iter"
	"maps"
	"math/bits"
	"slices"
)

const (
	wordsPerPage = 8
	pageSize     = 64 * wordsPerPage
)

// Set is a set of record numbers. The zero value is empty. It is for one goroutine.
type Set struct {
	pages map[uint64]*[wordsPerPage]uint64
	count int
}

// Add adds a record.
func (s *Set) Add(seq uint64) {
	page := s.pages[seq/pageSize]
	if page == nil {
		if s.pages == nil {
			s.pages = map[uint64]*[wordsPerPage]uint64{}
		}
		page = new([wordsPerPage]uint64)
		s.pages[seq/pageSize] = page
	}
	word := &page[seq%pageSize/64]
	if bit := uint64(1) << (seq % 64); *word&bit == 0 {
		*word |= bit
		s.count++
	}
}

// AddRange adds the records from first to last.
func (s *Set) AddRange(first, last uint64) {
	for seq := first; seq <= last; seq++ {
		s.Add(seq)
	}
}

// Len returns the number of records.
func (s *Set) Len() int { return s.count }

// All yields the records in ascending order. The set must not change meanwhile.
func (s *Set) All() iter.Seq[uint64] {
	return func(yield func(uint64) bool) {
		for _, number := range slices.Sorted(maps.Keys(s.pages)) {
			for i, word := range s.pages[number] {
				for ; word != 0; word &= word - 1 {
					if !yield(number*pageSize + uint64(64*i+bits.TrailingZeros64(word))) {
						return
					}
				}
			}
		}
	}
}
