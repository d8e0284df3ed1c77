package statestore

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"graven/internal/format/state"
	"graven/internal/storage/flaw"
)

// Check reads the newest set, and those that [Store.Keep] names: header, text and trailer of their files, all of their
// pages, and recomputes every hash. It returns what is not as it should be, and
// nothing if there is no set; the last error may be that of ctx. It changes
// nothing.
func (s *Store) Check(ctx context.Context) []error { return s.CheckThrough(ctx, func(int) {}) }

// slowSource tells of what it reads.
type slowSource struct {
	*source
	read func(n int)
}

// ReadPage implements [state.Source].
func (s slowSource) ReadPage(ref state.Ref, buf []byte) ([]byte, error) {
	s.read(int(ref.Len) + pageSumSize)
	return s.source.ReadPage(ref, buf)
}

// CheckThrough is Check for who wants to know, before it is read, how many bytes
// will be, and may slow it down.
func (s *Store) CheckThrough(ctx context.Context, read func(n int)) (found []error) {
	s.mu.Lock()
	sets := slices.DeleteFunc(slices.Clone(s.sets), func(have *set) bool {
		return have != s.sets[len(s.sets)-1] && !slices.Contains(s.keep, have.Position)
	})
	sources := make([]slowSource, len(sets))
	for i, have := range sets {
		sources[i] = slowSource{s.pin(have.files, have.root.Bytes()), read}
	}
	s.mu.Unlock()
	var intact state.Intact
	if len(sets) > 1 {
		intact = state.Intact{}
	}
	reported := map[string]bool{}
	for i, have := range slices.Backward(sets) {
		errs := s.checkSet(ctx, have, sources[i], intact)
		if len(errs) > 0 && i < len(sets)-1 && s.lacksFile(have) {
			continue // a writer in another process has dropped it
		}
		for _, err := range errs {
			if !reported[err.Error()] {
				reported[err.Error()], found = true, append(found, err)
			}
		}
	}
	if err := ctx.Err(); err != nil {
		found = append(found, err)
	}
	return found
}

func (s *Store) checkSet(ctx context.Context, have *set, src slowSource, intact state.Intact) (found []error) {
	m, err := state.Open(have.root, src, s.cache)
	if err != nil {
		return []error{err}
	}
	for _, f := range have.files {
		got, _, err := s.read(f.number)
		switch {
		case err != nil:
			found = append(found, flaw.With(s.damage(f.number, 0, "a state page file", err.Error()), err))
		case got.fileID != f.fileID:
			found = append(found, s.damage(f.number, 0, fmt.Sprintf("checksum %016x", f.sum), fmt.Sprintf("%016x", got.sum)))
		}
	}
	_ = m.VerifyOtherPages(ctx, intact, func(_ state.Ref, err error) { found = append(found, err) }) // the caller asks ctx
	return found
}

// lacksFile reports whether a file of a set is gone, so that the next Open will not find the set.
func (s *Store) lacksFile(have *set) bool {
	return slices.ContainsFunc(have.files, func(f *file) bool {
		_, err := s.dir.Stat(fileName(f.number))
		return errors.Is(err, fs.ErrNotExist)
	})
}
