package ledger

import (
	"graven/internal/format/record"
	"graven/internal/format/state"
)

// A put into a large state needs a page that is not in memory. The functions in this file read
// such pages before the committer asks for them one at a time. They change no result, and leave
// a page that cannot be read to the lookup that follows.

// cachedKeyBytes is roughly the memory that a key of the state takes in the cache.
const cachedKeyBytes = 180

// PrefetchForCaller brings the pages for a small transaction into the cache. It runs in the
// caller's goroutine, so many callers wait for the disk at the same time, and the committer does
// not. It does nothing while the whole state is small beside the cache.
func (w *View) PrefetchForCaller(ops []record.Op) {
	m := w.State()
	if len(ops) >= state.MinFetch || int64(m.Len())*cachedKeyBytes < w.ledger.read.Limit() {
		return
	}
	for _, key := range storedKeys(ops) {
		if key != nil {
			_, _, _ = m.Get(key)
		}
	}
}

// Prefetch reads the pages for a large transaction, several at a time. It returns what
// [state.Edit.Fetch] does, for [Ledger.Links].
func Prefetch(edit *state.Edit, ops []record.Op) (unwritten []bool) {
	if len(ops) < state.MinFetch {
		return nil
	}
	if gaps := newGapFinder(edit, ops); gaps.unwritten(&ops[0]) && gaps.holds(&ops[len(ops)-1]) {
		return nil // most likely a load in key order, which needs one page
	}
	return edit.Fetch(storedKeys(ops))
}

// storedKeys returns the stored key of each op, or nil if it writes none. They share one allocation.
func storedKeys(ops []record.Op) [][]byte {
	size := 0
	for i := range ops {
		size += 1 + len(ops[i].Key)
	}
	keys, room := make([][]byte, len(ops)), make([]byte, 0, size)
	for i := range ops {
		if op, from := &ops[i], len(room); op.Kind.WritesKey() {
			room = append(append(room, op.Space), op.Key...)
			keys[i] = room[from:len(room):len(room)]
		}
	}
	return keys
}
