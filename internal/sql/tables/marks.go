package tables

import (
	"slices"
	"strings"

	"graven/internal/sql/scratch"
)

// undone is what a key had before it was written.
type undone struct {
	key string
	old *Write // nil: nothing of ours
}

// Authorship says for whom and why a transaction writes.
type Authorship struct{ ClaimedActor, Reason string }

// mark is a state of a transaction to which it can return.
type mark struct {
	undo, noted, dated int // the lengths of these lists
	runs               scratch.Snapshot
	special            bool
	authorship         Authorship
}

// Mark remembers the state of the transaction. Marks nest, and the result is the depth of this one.
func (r *Reader) Mark() int {
	if r.Exact {
		r.date(r.View.Seq())
	}
	r.logs = true
	r.marks = append(r.marks, mark{len(r.undo), len(r.noted), len(r.dated), r.runs(), r.special, r.Authorship})
	return len(r.marks) - 1
}

// Release forgets a mark and all later ones.
func (r *Reader) Release(depth int) {
	spilled := depth < len(r.marks) && !slices.Equal(r.marks[depth].runs, r.runs())
	if r.marks = r.marks[:depth]; depth == 0 {
		r.undo, r.undoes, r.noted, r.logs = nil, 0, nil, false
	} else if spilled {
		r.compactUndo()
	}
}

// Rewind undoes all writes since a mark, which stays. With Exact, it also undoes the conditions since then, because
// the locks that protect them are released.
func (r *Reader) Rewind(depth int) {
	m := &r.marks[depth]
	r.marks, r.special, r.Authorship = r.marks[:depth+1], m.special, m.authorship
	for i := len(r.undo) - 1; i >= m.undo; i-- {
		r.set(r.undo[i].key, r.undo[i].old)
		r.undoes -= sizeOf(r.undo[i].key, r.undo[i].old)
	}
	clear(r.undo[m.undo:])
	r.undo = r.undo[:m.undo]
	r.unnote(m.noted, m.dated)
	if r.early != nil {
		r.early.runs = m.runs
		r.View = r.over(r.View)
	}
}

// remember lets Rewind restore a key.
func (r *Reader) remember(key string, old *Write) {
	if len(r.marks) > 0 {
		r.undo = append(r.undo, undone{key, old})
		r.undoes += sizeOf(key, old)
	}
}

// compactUndo shortens the undo list after writes have left memory. For such a key, Rewind needs only the
// write that was in memory at the newest mark, if there was one.
func (r *Reader) compactUndo() {
	if len(r.marks) == 0 {
		return
	}
	from := r.marks[len(r.marks)-1].undo
	kept, seen := r.undo[:from], map[string]bool{}
	for _, u := range r.undo[from:] {
		if r.early.owns(u.key) && r.Writes[u.key] == nil {
			first := !seen[u.key]
			if seen[u.key] = true; !first || u.old == nil {
				r.undoes -= sizeOf(u.key, u.old)
				continue
			}
		}
		kept = append(kept, u)
	}
	clear(r.undo[len(kept):])
	r.undo = kept
}

// Frozen returns a reader that sees a position of the ledger and the transaction's writes so far, whatever is
// written later. Its reads count as those of the transaction. Call done or Close afterwards. done also saves the
// next writes some copying.
func (r *Reader) Frozen(at View) (frozen *Reader, done func()) {
	frozen = &Reader{View: r.over(at), order: r.ordered(), Size: r.Size, Changes: r.Changes, Watched: r.Watched, notes: r.notes}
	if r.runs() != nil {
		frozen.scratch = r.early.store
		frozen.scratch.Retain()
	}
	r.sharers++
	copies := r.copies
	return frozen, func() {
		if frozen.Close(); copies == r.copies {
			r.sharers--
		}
	}
}

// unshare copies the writes before a key changes that a frozen reader could see. Counters are exempt: a number that
// was taken is gone for every query.
func (r *Reader) unshare(key string) {
	if r.sharers > 0 && !strings.HasPrefix(key, CounterPrefix) {
		r.order, r.sharers = r.order.clone(), 0
		r.copies++
	}
}
