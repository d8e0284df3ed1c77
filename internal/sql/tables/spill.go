package tables

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"graven/internal/sql/scratch"
	"graven/internal/sql/sqlstate"
)

type keyed struct {
	key   string
	write *Write
}

// spilled is what a transaction has moved from memory to its scratch file. A copy stays valid.
type spilled struct {
	store *scratch.Store // nil: there is no file yet
	runs  scratch.Snapshot
}

// sortedPending returns the writes in memory that the transaction owns, in key order.
func (r *Reader) sortedPending() []keyed {
	e := r.early
	if e.overwritten {
		e.pending = slices.DeleteFunc(e.pending, func(k keyed) bool { return r.Writes[k.key] != k.write })
	}
	slices.SortFunc(e.pending, func(a, b keyed) int { return cmp.Compare(a.key, b.key) })
	e.pending, e.overwritten = slices.Compact(e.pending), false // Rewind may have restored a write
	return e.pending
}

// spill moves the writes that the transaction owns to the scratch file, if they exceed [Limits.HoldBytes]. After an error
// they are still in memory.
func (r *Reader) spill() error {
	e := r.early
	if e == nil || r.Held || r.Outlet == nil || e.bytes <= r.limits().HoldBytes {
		return nil
	}
	if err := r.Readmit(); err != nil { // the commit would fail, so more work is in vain
		return err
	}
	if e.store == nil {
		file, err := r.Outlet.TempFile()
		if err != nil {
			return scratchError(err)
		}
		e.store = scratch.New(file)
		r.scratch = e.store
	}
	pending := r.sortedPending()
	runs, err := e.store.Add(e.runs, len(pending), func(yield func(scratch.Pair) bool) {
		for _, k := range pending {
			p := scratch.Pair{Key: k.key, Deleted: k.write.Deleted, Value: k.write.Text}
			if s := k.write.secret; s != nil {
				p.Note = []byte(s.class + "\x00" + s.subject)
			}
			if !yield(p) {
				return
			}
		}
	})
	if err != nil {
		return scratchError(err)
	}
	if !r.orderUsed {
		r.dropOrder()
	}
	for _, k := range pending {
		r.remember(k.key, k.write)
		r.set(k.key, nil)
	}
	clear(pending)
	e.runs, e.pending, e.bytes, e.overwritten, r.orderUsed = runs, pending[:0], 0, false, false
	r.View = r.over(r.View)
	r.compactUndo()
	return nil
}

// read returns the write of an item.
func (s spilled) read(it scratch.Item) (*Write, error) {
	if it.Deleted {
		return &Write{Deleted: true}, nil
	}
	b, err := s.store.Read(it.Value)
	if err != nil {
		return nil, scratchError(err)
	}
	w := &Write{Text: slices.Clip(b[:len(b)-it.Note])}
	if class, subject, encrypted := strings.Cut(string(b[len(w.Text):]), "\x00"); encrypted {
		w.secret = &secret{class, subject}
	}
	return w, nil
}

func scratchError(err error) error {
	if err == nil {
		return nil
	}
	code, cause := sqlstate.IOError, err.Error()
	if coded, is := errors.AsType[*sqlstate.Error](err); is {
		code, cause = coded.Code, coded.Message
	}
	e := sqlstate.New(code, "could not keep the rows of a large transaction in a temporary file: %s", cause)
	e.Hint = "Set TMPDIR to a writable directory with enough space in the environment of the graven process (SQLITE_TMPDIR takes precedence if it is set)."
	e.Cause = err
	return e
}

// Close ends a transaction, or the use of a frozen reader. The scratch file goes with the last of them.
func (r *Reader) Close() {
	if r != nil && r.scratch != nil {
		r.scratch.Release()
		r.scratch = nil
	}
}
