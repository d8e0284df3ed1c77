package block

import "sync"

// sharedHandles is how many sealed block files all the vaults of a store keep open for reading.
const sharedHandles = 128

// Handles bounds the block files that several stores keep open together. The store with the most gives one up first.
// The zero value is ready to use, and it is safe for concurrent use.
type Handles struct {
	mu      sync.Mutex // taken before the mu of any member
	members map[*files]bool
}

// ShareHandles puts the store under a common bound, unless h is nil. Call it before the first read.
func (s *Store) ShareHandles(h *Handles) { s.files.shared = h }

// trim is called after f has opened a file. Readers of files that are already open never come here, so they share no lock.
func (h *Handles) trim(f *files) {
	if h == nil {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.members == nil {
		h.members = map[*files]bool{}
	}
	h.members[f] = true
	var largest *files
	total, most := 0, 0
	for m := range h.members {
		n := m.sealedHandles()
		if total += n; n > most {
			largest, most = m, n
		} else if n == 0 {
			delete(h.members, m)
		}
	}
	if total > sharedHandles {
		largest.mu.Lock()
		defer largest.mu.Unlock()
		largest.shrinkTo(largest.recent.Len() - 1)
	}
}

// sealedHandles counts the handles that may be evicted.
func (f *files) sealedHandles() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.sealed
}
