package engine

import (
	"errors"
	"sync/atomic"
)

// ErrMemory is in errors about values that take too much of it.
var ErrMemory = errors.New("out of memory: the statement's values need more memory than is available to it")

// Room is what all connections of a process have together, in bytes. Nobody gets more than he leaves for others: alone he
// gets a half, and of ten each gets an eleventh.
type Room struct {
	most  int64
	taken atomic.Int64
	held  held
}

// Change lets somebody who has some bytes have another number of them; false: there are not so many left.
func (r *Room) Change(has, wants int64) bool {
	if has == wants {
		return true
	}
	missing := r.take(has, wants)
	return missing == 0 || r.reclaim(missing) && r.take(has, wants) == 0
}

// take makes the change, or returns how many bytes are missing for it.
func (r *Room) take(has, wants int64) (missing int64) {
	taken := r.taken.Add(wants - has)
	if wants > has && wants > r.most-taken {
		r.taken.Add(has - wants)
		return wants - (r.most - taken)
	}
	return 0
}

// maxMemory bounds what the syntax trees, plans, functions and aggregates of all statements keep at a time.
const maxMemory = 512 << 20

// CountedBy is in how large steps memory is counted: smaller things cost nothing.
const CountedBy = 1 << 20
