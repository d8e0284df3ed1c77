package cli

import (
	"errors"
	"slices"
	"sync"
)

type shortfalls struct {
	mu   sync.Mutex
	list []error
}

// FallShort makes the command fail at its end, so that it can first do the part of its job that is possible. It is safe
// for concurrent use.
func (a *App) FallShort(err error) {
	s := &a.root().short
	s.mu.Lock()
	defer s.mu.Unlock()
	if !slices.ContainsFunc(s.list, func(earlier error) bool { return earlier.Error() == err.Error() }) {
		s.list = append(s.list, err)
	}
}

// Shortfalls joins the errors of [App.FallShort].
func (a *App) Shortfalls() error {
	s := &a.root().short
	s.mu.Lock()
	defer s.mu.Unlock()
	return errors.Join(s.list...)
}
