package statestore

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"slices"

	"graven/internal/storage/fsx"
)

// keepSets is how many of the newest sets are kept.
const keepSets = 2

// Keep names the positions whose sets are kept besides the newest two, until
// Keep is called again. Those that have no set are passed over. After Open it
// comes before the first Write and Collect, or their sets are gone.
func (s *Store) Keep(positions ...uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.keep = slices.Clone(positions)
}

// Guard keeps, until it is called again, the newest set at or before a position, and the
// one after it, which takes its place later: an open after a crash begins at or before
// that position, which rises with time. Without a call the newest set is the one.
func (s *Store) Guard(position uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.guard = position
}

// guarded returns the positions of the sets that Guard keeps. The caller holds mu.
func (s *Store) guarded() (before, behind uint64) {
	behind = math.MaxUint64
	for _, have := range s.sets {
		if have.Position <= s.guard {
			before = max(before, have.Position)
		} else {
			behind = min(behind, have.Position)
		}
	}
	return before, behind
}

// Extra is how many bytes of files stay in the long run only because of some of the
// positions that Keep names, and how many bytes of pages the newest set has. What the last
// set but one needs goes with the next set, or with Finish, and so does not count as needed.
func (s *Store) Extra(positions ...uint64) (extra, living uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.sets) == 0 {
		return 0, 0
	}
	newest := slices.MaxFunc(s.sets, func(a, b *set) int {
		return cmp.Or(cmp.Compare(a.Position, b.Position), cmp.Compare(a.Number, b.Number))
	})
	some, others := map[*file]bool{}, map[*file]bool{}
	for _, have := range s.sets {
		needed := others
		if have != newest {
			if !slices.Contains(s.keep, have.Position) {
				continue
			}
			if slices.Contains(positions, have.Position) {
				needed = some
			}
		}
		for _, f := range have.files {
			needed[f] = true
		}
	}
	for f := range some {
		if !others[f] {
			extra += f.length
		}
	}
	return extra, newest.root.Bytes()
}

// Collect drops the sets that are not kept and removes the files that neither a
// kept set nor a map in memory stands on, damaged and foreign ones of such names
// too, and what a crash left of a file in the making. The error is the disk's;
// what was not removed is met again next time.
func (s *Store) Collect() error {
	needed, next := s.drop()
	entries, err := s.dir.ReadDir(".")
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		err = s.dir.Sweep(".")
	}
	for _, e := range entries {
		if number, ok := parseName(e.Name); ok && number < next && !needed[number] {
			err = errors.Join(err, s.discard(e.Name))
		}
	}
	if err != nil {
		return fmt.Errorf("removing state pages: %w", err)
	}
	return nil
}

// discard removes a file. A folder that has its name and is not empty is not ours:
// Open has told of it, and its number is not used.
func (s *Store) discard(name string) error {
	err := s.dir.Discard(name)
	if errors.Is(err, fsx.ErrNotEmpty) {
		return nil
	}
	return err
}

// drop drops sets and says which files are still needed. Files with the number
// next or more are none of our business.
func (s *Store) drop() (needed map[uint32]bool, next uint32) {
	s.mu.Lock()
	defer s.mu.Unlock()
	newest := len(s.sets) - keepSets
	latest := map[uint64]*set{} // of each position the newest set
	for _, have := range s.sets {
		latest[have.Position] = have
	}
	before, behind := s.guarded()
	keep := append([]uint64{before, behind}, s.keep...)
	i := -1
	s.sets = slices.DeleteFunc(s.sets, func(have *set) bool {
		i++
		return i < newest && !(slices.Contains(keep, have.Position) && latest[have.Position] == have)
	})
	needed = map[uint32]bool{}
	for _, have := range s.sets {
		for _, f := range have.files {
			needed[f.number] = true
		}
	}
	s.files = slices.DeleteFunc(s.files, func(f *file) bool {
		if f.pins > 0 && !s.finished {
			needed[f.number] = true
		}
		return !needed[f.number]
	})
	for i := len(s.handles) - 1; i >= 0; i-- {
		if f := s.handles[i]; f.users == 0 && !needed[f.number] {
			s.closeHandle(i)
		}
	}
	return needed, s.next
}

// Finish is the last call before Close of a writer, whose log has so many records: of the
// sets that [Store.Keep] does not name it leaves only the one with which the next open
// begins, and it removes what maps in memory stand on. They can no longer be read.
func (s *Store) Finish(size uint64) error {
	begin, ok := s.Before(size) // not always the last that was written: see a snapshot beside a writer
	s.mu.Lock()
	if ok {
		s.sets = slices.DeleteFunc(s.sets, func(have *set) bool {
			return have.Set != begin && !slices.Contains(s.keep, have.Position)
		})
	}
	s.finished, s.guard = true, math.MaxUint64
	s.mu.Unlock()
	return s.Collect()
}

// Reset forgets all sets and what [Store.Keep] named, and removes all files but
// those that maps in memory stand on: the state is to be built again.
func (s *Store) Reset() error {
	s.mu.Lock()
	s.sets, s.keep = nil, nil
	s.mu.Unlock()
	return s.Collect()
}

// Abandon is Reset without regard for maps in memory, which can read no more: for a
// store that is damaged and about to be closed.
func (s *Store) Abandon() error {
	s.mu.Lock()
	s.sets, s.keep = nil, nil
	s.mu.Unlock()
	entries, err := s.dir.ReadDir(".")
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, e := range entries {
		if _, ok := parseName(e.Name); ok {
			err = errors.Join(err, s.discard(e.Name))
		}
	}
	if err != nil {
		return fmt.Errorf("removing state pages: %w", err)
	}
	return nil
}

// Close gives back the handles. Maps that are still in use open them again.
func (s *Store) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := len(s.handles) - 1; i >= 0; i-- {
		if s.handles[i].users == 0 {
			s.closeHandle(i)
		}
	}
}
