package budget

// Each vault also holds the index of its unfinished run, and the places of the values in its open blocks. One vault
// hardly ever exceeds the room for these. Of many, those with more than an equal part spill to a temporary file.

const (
	// runsBeside is the room for runs that is not taken from the cache.
	runsBeside = 32 << 20
	// leastSpill is worth a spill, which replays the run so far.
	leastSpill = 256 << 10
	// turns is how many jobs may have a turn at once.
	turns = 4
)

// forRuns returns how much all vaults together may hold for their runs.
func (b *Budget) forRuns() int64 { return runsBeside + b.bytes/12 }

// HoldRun notes how many bytes the vault holds for its run now.
func (s *Share) HoldRun(bytes int64) {
	b := s.budget
	grown := bytes - s.run.Swap(bytes)
	all := b.runs.Add(grown)
	b.fitCache()
	if all > b.forRuns() && all-grown <= b.forRuns() {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.askToShrink()
	}
}

// RunDue reports whether the vault should spill. It disregards so many of its bytes.
func (s *Share) RunDue(disregard int64) bool {
	b := s.budget
	return b.runs.Load() > b.forRuns() && s.run.Load()-disregard >= max(b.forRuns()/max(b.vaults.Load(), 1), leastSpill)
}

// RunsPress reports whether writers should wait for a spill that is due.
func (s *Share) RunsPress() bool { return s.budget.runs.Load() > s.budget.forRuns()*3/2 }

// Turn waits until a job may start that needs some megabytes for a moment, such as sealing a block or a run. The job calls
// done, and takes no other turn before that. s may be nil.
func (s *Share) Turn() (done func()) {
	if s == nil {
		return func() {}
	}
	s.budget.turns <- struct{}{}
	return func() { <-s.budget.turns }
}
