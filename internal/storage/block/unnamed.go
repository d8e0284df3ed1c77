package block

// A reader whose log ends early may find that a later record has sealed one of its open blocks, and that the open file is
// gone. The sealed file can only be found by listing all blocks, so that is put off until a block is missed.

// ExpectUnnamed says that records after the end of the replay may have sealed blocks. load is [Store.LoadUnnamed] or a
// variant of it. It is called at most once: now, if a block before the mark indexed is missing, or else when an [Order]
// misses an artifact. Load the open blocks first.
func (s *Store) ExpectUnnamed(indexed Mark, load func()) {
	s.expected.Store(&load)
	if s.lacksBlockBefore(indexed) {
		s.loadExpected()
	}
}

func (s *Store) lacksBlockBefore(m Mark) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for _, at := range m.Classes {
		c := s.lookupClass(at.Class)
		for number := c.floor; number <= at.Number; number++ {
			if c.open[number] == nil {
				return true
			}
		}
	}
	return false
}

// loadExpected reports whether it has loaded the blocks of [Store.ExpectUnnamed] just now.
func (s *Store) loadExpected() bool {
	load := s.expected.Swap(nil)
	if load != nil {
		(*load)()
	}
	return load != nil
}
