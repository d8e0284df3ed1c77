// Package budget divides one amount of memory among the vaults of a store.
//
// A little less than half of the budget is for live data, because Go's collector lets the heap grow to twice that.
// Within that half, the vaults share one cache, and each holds changes of its state that are not in pages yet. Whatever
// the changes and the unfinished runs leave is the cache's. Changes count one and a half times there. They come with
// many allocations, and the collector counts as live whatever is allocated during one of its cycles.
//
//	├── changes, up to 1/4 ──┤├ runs, up to 1/12 ┤├ cache, at least 1/12 ┤├ past states, 1/32 ┤├──── garbage ────┤
//
// A vault at rest keeps at most an equal part of half the room for changes. One that is loading may take all that the
// others do not hold. Nothing here affects what is committed, only when derived files are written.
package budget

import (
	"sync"
	"sync/atomic"

	"graven/internal/util/cache"
)

// Least is the smallest budget. A smaller one is raised to it.
const Least = 32 << 20

// Budget is the memory of one store. It is safe for concurrent use.
type Budget struct {
	bytes int64
	pages *cache.Pages

	vaults  atomic.Int64
	changes atomic.Int64 // that all vaults hold
	runs    atomic.Int64 // likewise
	turns   chan struct{}

	mu     sync.Mutex
	shares map[*Share]struct{} // guarded by mu
}

// New returns a budget of so many bytes.
func New(bytes int64) *Budget {
	b := &Budget{bytes: max(bytes, Least), shares: map[*Share]struct{}{}, turns: make(chan struct{}, turns), pages: cache.NewPages(0)}
	b.fitCache()
	return b
}

// Bytes returns the size of the budget.
func (b *Budget) Bytes() int64 { return b.bytes }

// Pages returns the cache that the vaults share.
func (b *Budget) Pages() *cache.Pages { return b.pages }

// ForChanges returns how much all vaults together may hold in changes of their states before writers wait.
func (b *Budget) ForChanges() int64 { return b.bytes / 4 }

// ForPast returns how much one vault may keep of the states that it has built for proofs about the past.
func (b *Budget) ForPast() int64 { return b.bytes / 32 / max(b.vaults.Load(), 1) }

// ForQueue returns how many transactions may wait in one vault by default. Their slots take memory even when empty.
func (b *Budget) ForQueue() int { return int(min(max(b.bytes>>15, 4096), 65536)) }

// fitCache gives the cache what the vaults leave.
func (b *Budget) fitCache() {
	runs := max(min(b.runs.Load(), b.forRuns())-runsBeside, 0)
	b.pages.SetLimit(max(b.bytes/4+b.bytes/6-b.changes.Load()*3/2-runs, b.bytes/12))
}

// Share is the part of one writable vault.
type Share struct {
	budget *Budget
	held   atomic.Int64
	run    atomic.Int64
	shrink func()
}

// Join adds a vault. shrink is called when the vault holds too much because another one has joined or grown. It must
// not wait.
func (b *Budget) Join(shrink func()) *Share {
	s := &Share{budget: b, shrink: shrink}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.shares[s] = struct{}{}
	b.vaults.Store(int64(len(b.shares)))
	b.askToShrink()
	return s
}

// askToShrink tells the vaults that hold too much. The caller holds mu.
func (b *Budget) askToShrink() {
	for s := range b.shares {
		if s.held.Load() >= s.AtRest() || s.RunDue(0) {
			s.shrink()
		}
	}
}

// Leave removes the vault.
func (s *Share) Leave() {
	s.Hold(0)
	s.HoldRun(0)
	b := s.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.shares, s)
	b.vaults.Store(int64(len(b.shares)))
}

// Hold notes how many bytes of changes the vault holds now.
func (s *Share) Hold(bytes int64) {
	s.budget.changes.Add(bytes - s.held.Swap(bytes))
	s.budget.fitCache()
}

// AtRest returns the bytes of changes at which a vault that is not loading writes them.
func (s *Share) AtRest() int64 { return s.budget.ForChanges() / 2 / max(s.budget.vaults.Load(), 1) }

// Loading returns the same for a vault that is loading. It leaves a third of the room for what arrives meanwhile.
func (s *Share) Loading() int64 {
	others := s.budget.changes.Load() - s.held.Load()
	return max((s.budget.ForChanges()-others)*2/3, s.AtRest())
}
