package tables

import (
	"slices"

	"graven/internal/engine/ledger"
)

// gaps are ranges in which no key was ever written, at one position. An insert must find its key
// absent, and the keys of a load mostly lie in one gap, so one search serves all of them.
//
// Where keys are scattered, gaps are useless. So the search is made only for the 4th, 9th, 16th
// and so on of the absent keys that no gap covered.
type gaps struct {
	known  []Span // the newest last
	misses int
	probes int
}

// maxGaps allows for a table and some indexes that are filled in turn.
const maxGaps = 6

func (g *gaps) has(key []byte) bool {
	return slices.ContainsFunc(g.known, func(s Span) bool { return s.has(key) })
}

// miss counts an absent key that is in no known gap, and reports whether to search for its gap.
func (g *gaps) miss() bool {
	g.misses++
	if next := g.probes + 2; g.misses < next*next {
		return false
	}
	g.probes++
	return true
}

func (g *gaps) add(s Span) {
	if len(g.known) == maxGaps {
		g.known = slices.Delete(g.known, 0, 1)
	}
	g.known = append(g.known, s)
}

// absent notes that a view has no value for a key.
func (s *seen) absent(w *ledger.View, key []byte) {
	s.mu.Lock()
	search := s.gaps.miss()
	s.mu.Unlock()
	if !search {
		return
	}
	next, err := w.NextWritten(key)
	if err != nil || slices.Equal(next, key) { // the index still answers; or the key was deleted
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.gaps.add(Span{slices.Clone(key), next})
}
