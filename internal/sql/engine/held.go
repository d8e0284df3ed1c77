package engine

import (
	"runtime"
	"slices"
	"sync"
	"weak"
)

// held is memory that has no point at which it is given back, such as a syntax tree that a caller may keep as long as
// it likes. It counts until the garbage collector has found its owner unreachable.
type held struct {
	mu   sync.Mutex
	list *[]holding // guarded by mu; a pointer, because a Room must stay comparable
}

type holding struct {
	gone  func() bool
	bytes int64
}

// Hold counts bytes against r for as long as owner is reachable. has is what the same statement holds already, which
// limits its share as in [Room.Change]. Hold reports false, and counts nothing, if the bytes are not available.
func Hold[T any](r *Room, owner *T, has, bytes int64) bool {
	if !r.Change(has, has+bytes) {
		return false
	}
	Attach(r, owner, bytes)
	return true
}

// Attach hands bytes that the caller has taken with [Room.Change] over to owner: they are given back when owner is
// unreachable.
func Attach[T any](r *Room, owner *T, bytes int64) {
	p := weak.Make(owner)
	r.sweep()
	r.held.mu.Lock()
	defer r.held.mu.Unlock()
	*r.held.list = append(*r.held.list, holding{func() bool { return p.Value() == nil }, bytes})
}

// sweep gives back what collected owners held, and returns the bytes that others still hold.
func (r *Room) sweep() (left int64) {
	r.held.mu.Lock()
	defer r.held.mu.Unlock()
	if r.held.list == nil {
		r.held.list = new([]holding)
	}
	*r.held.list = slices.DeleteFunc(*r.held.list, func(h holding) bool {
		gone := h.gone()
		if gone {
			r.taken.Add(-h.bytes)
		} else {
			left += h.bytes
		}
		return gone
	})
	return left
}

// reclaim collects garbage if that could free the missing bytes. It reports whether to try again.
func (r *Room) reclaim(missing int64) bool {
	before := r.taken.Load()
	left := r.sweep()
	if missing -= before - r.taken.Load(); missing <= 0 {
		return true
	}
	if left < missing {
		return false
	}
	runtime.GC()
	r.sweep()
	return true
}
