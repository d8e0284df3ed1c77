package block

import "sync"

// Use counts who needs an upload, so that its owner never takes it from a transaction that is
// still on its way. The zero value is ready, and it is safe for concurrent use.
type Use struct {
	mu       sync.Mutex
	requests int  // on their way
	kept     bool // a durable transaction names the upload
	dropped  bool // its owner gave it up
}

// Take is called for each request that names the upload. It reports whether the upload is still there.
func (u *Use) Take() bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.dropped && !u.kept {
		return false
	}
	u.requests++
	return true
}

// Release ends what Take began. It reports whether the upload's file should be removed.
func (u *Use) Release(durable bool) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.requests--
	u.kept = u.kept || durable
	return u.requests == 0 && u.dropped && !u.kept
}

// Drop says that the owner gives the upload up. It reports whether its file should be removed now.
func (u *Use) Drop() bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	first := !u.dropped
	u.dropped = true
	return first && u.requests == 0 && !u.kept
}

// Requests returns how many requests have taken the upload and not released it.
func (u *Use) Requests() int {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.requests
}
