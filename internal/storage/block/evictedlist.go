package block

import (
	"bufio"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"

	"graven/internal/format/record"
)

// Eviction describes the blocks that only an archive has.
type Eviction struct {
	Blocks    int
	Bytes     int64    // of those blocks
	StubBytes int64    // of their stubs
	Archives  []string // their locations without the names of the blocks, in order
	Lost      int      // blocks that a salvage has lost; the other fields leave them out
}

// stubSummaries saves reading every stub for every status. A stub does not change while its block is evicted.
type stubSummaries struct {
	mu sync.Mutex
	of map[record.ID]stubSummary
}

type stubSummary struct {
	size, stubSize int64
	archive        string
}

// MayHaveEvicted reports, without reading the disk, whether any block was evicted or lost, before or since Open.
func (s *removal) MayHaveEvicted() bool { return s.marked || s.evicting.Load() }

// summaries returns the evicted and lost blocks whose stubs can be read. The caller must not change the result.
func (s *removal) summaries() (map[record.ID]stubSummary, error) {
	ids, err := s.evictedStubs()
	if err != nil {
		return nil, err
	}
	s.summarized.mu.Lock()
	defer s.summarized.mu.Unlock()
	all, archives := make(map[record.ID]stubSummary, len(ids)), map[string]string{}
	for _, id := range ids {
		if known, ok := s.summarized.of[id]; ok && !s.files.stubs.has(id) {
			all[id] = known
		} else if r := s.remnantOf(id); r != nil {
			archive, _, _ := strings.Cut(r.location, "/"+SealedFile(id))
			if archives[archive] == "" {
				archives[archive] = strings.Clone(archive)
			}
			all[id] = stubSummary{r.size, r.start + r.spans.total(), archives[archive]}
		}
	}
	s.summarized.of = all
	return all, nil
}

// Eviction describes the evicted blocks. It leaves out those whose stubs are damaged, which a check reports.
func (s *removal) Eviction() (e Eviction, err error) {
	all, err := s.summaries()
	archives := map[string]bool{}
	for _, b := range all {
		if b.archive == lostLocation {
			e.Lost++
			continue
		}
		e.Blocks, e.Bytes, e.StubBytes, archives[b.archive] = e.Blocks+1, e.Bytes+b.size, e.StubBytes+b.stubSize, true
	}
	e.Archives = slices.Sorted(maps.Keys(archives))
	return e, err
}

// EvictedStubSizes returns the size of each evicted block's stub, in bytes.
func (s *removal) EvictedStubSizes() (map[record.ID]int64, error) {
	all, err := s.summaries()
	sizes := make(map[record.ID]int64, len(all))
	for id, b := range all {
		if b.archive != lostLocation {
			sizes[id] = b.stubSize
		}
	}
	return sizes, err
}

// EvictedTo returns the archive of each evicted block, as [Eviction] names it.
func (s *removal) EvictedTo() (map[record.ID]string, error) {
	all, err := s.summaries()
	archives := make(map[record.ID]string, len(all))
	for id, b := range all {
		if b.archive != lostLocation {
			archives[id] = b.archive
		}
	}
	return archives, err
}

// HasLost reports whether a salvage has left a block incomplete, and no repair has completed it. Load the blocks first.
func (s *removal) HasLost() bool {
	if !s.marked {
		return false
	}
	for b := range s.holes.in {
		if _, list := s.unfilled(b); len(list) > 0 {
			return true
		}
	}
	e, _ := s.Eviction() // a check reports an unreadable folder
	return e.Lost > 0
}

// MarksLoss reports whether the folder of a vault that is not open has the marks of a salvage that lost values. They
// stay after a repair, until a recall.
func MarksLoss(vault fs.FS) bool {
	if _, err := fs.Stat(vault, MarkFile); err != nil {
		return false
	}
	if _, err := fs.Stat(vault, HolesFile); err == nil {
		return true
	}
	stubs, _ := fs.Glob(vault, path.Join(EvictedFolder, "*.stub")) // the pattern is valid
	return slices.ContainsFunc(stubs, func(name string) bool {
		f, err := vault.Open(name)
		if err != nil {
			return false
		}
		defer f.Close()
		lines := bufio.NewScanner(f)
		if !lines.Scan() { // the checksum
			return false
		}
		return lines.Scan() && strings.HasSuffix(lines.Text(), " "+lostLocation)
	})
}
