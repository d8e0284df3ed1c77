package locks

import (
	"context"
	"errors"
	"fmt"

	"graven/internal/util/syncx"
)

// ErrInUse means that a pause has failed because a lock stayed held.
var ErrInUse = errors.New("locks are in use")

// pause is a time in which only sessions that hold a lock get more.
type pause struct {
	changed chan struct{} // signalled when a guest has left or was parked
	over    chan struct{} // closed when it ends
}

// Pause returns when no lock is held, and grants none until resume is called. Sessions that hold locks can finish
// meanwhile, and the requests of all others wait. If the streams end during the pause, those requests go to the next
// leader, and no transaction has lost anything. Soft locks do not count, because their owners take them again.
//
// The error is [ErrInUse] if locks are still held when ctx ends, and at once if a lasting lock is held or another
// pause is in progress.
func (s *Server) Pause(ctx context.Context) (resume func(), err error) {
	p := &pause{changed: make(chan struct{}, 1), over: make(chan struct{})}
	s.mu.Lock()
	if s.pause != nil || s.m.hasLasting() {
		s.mu.Unlock()
		return nil, ErrInUse
	}
	s.pause = p
	s.mu.Unlock()
	resume = func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.pause = nil
		close(p.over)
	}
	for recalled := s.recall(ctx, true); recalled; {
		if s.idle() {
			return resume, nil
		}
		select {
		case <-p.changed:
		case <-ctx.Done():
			recalled = false
		}
	}
	resume()
	return nil, fmt.Errorf("%w: a transaction has not finished in time", ErrInUse)
}

// idle reports whether every guest is parked, or has only soft locks.
func (s *Server) idle() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for p := range s.peers {
		for _, g := range p.guests {
			if g.firm && !g.parked {
				return false
			}
		}
	}
	return true
}

// notePause tells a waiting Pause that a guest has left or was parked. Callers hold mu.
func (s *Server) notePause() {
	if s.pause != nil {
		syncx.Signal(s.pause.changed)
	}
}

// admit keeps a guest without locks waiting during a pause. It returns false if ctx ends first.
func (s *Server) admit(ctx context.Context, g *guest) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for s.pause != nil {
		over := s.pause.over
		g.parked = true
		s.notePause()
		s.mu.Unlock()
		select {
		case <-over:
		case <-ctx.Done():
		}
		s.mu.Lock()
		if g.parked = false; ctx.Err() != nil {
			return false
		}
	}
	return true
}

// hasLasting reports whether any owner holds a lasting lock.
func (m *Manager) hasLasting() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, l := range m.locks {
		for _, h := range l.holders {
			if h.lasting != 0 {
				return true
			}
		}
	}
	return false
}
