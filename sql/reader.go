package sql

import (
	"bytes"
	"errors"
	"iter"
	"slices"
	"sort"

	"graven"
	"graven/record"
	"graven/sql/sqlstate"
)

// reader reads the keys of SQL at one position of the ledger, with what a transaction has changed on top. What
// the transaction has read is noted: when it commits, none of that may have changed.
type reader struct {
	view View // of the space

	writes map[string]*write
	sorted []string // the keys of writes in order; nil: they must be sorted again
	size   int      // of writes, in bytes
	undo   []undone // what writes were before, since the first savepoint
	marked bool     // there is one
	undoes int      // size of undo, in bytes

	changes int // how often writes has changed

	watched bool // what is read is noted
	*notes
}

// write is a key's new value.
type write struct {
	text    []byte
	deleted bool
	fresh   bool // the ledger had no such key
}

// undone is what a key had before it was written.
type undone struct {
	key string
	old *write // nil: nothing of ours
}

// maxWrites bounds what a transaction keeps until its end, in bytes. The ledger takes less of it, but may say so late.
const maxWrites = 256 << 20

// held counts rows that are to be written, about, in bytes.
type held int

func (h *held) add(row []any) error {
	for _, v := range row {
		*h += 32
		switch v := v.(type) {
		case string:
			*h += held(len(v))
		case []byte:
			*h += held(len(v))
		case []any:
			_ = h.add(v)
		}
	}
	if *h > maxWrites {
		return tooMuch
	}
	return nil
}

var tooMuch = sqlstate.New(sqlstate.LimitExceeded, "the transaction would write more than %d bytes; split it into smaller transactions", maxWrites)

// sizeOf is about what a write takes.
func sizeOf(key string, w *write) int {
	if w == nil {
		return 0
	}
	return len(key) + len(w.text) + 128
}

// set changes a key, or with nil takes back that it was written.
func (r *reader) set(key string, w *write) {
	r.changes++
	r.size += sizeOf(key, w) - sizeOf(key, r.writes[key])
	if w == nil {
		delete(r.writes, key)
	} else {
		r.writes[key] = w
	}
}

// back undoes all writes from the one with that number on.
func (r *reader) back(to int) {
	for i := len(r.undo) - 1; i >= to; i-- {
		r.set(r.undo[i].key, r.undo[i].old)
	}
	r.forget(to)
	r.sorted = nil
}

// forget lets go of what was kept to undo writes, from one on.
func (r *reader) forget(from int) {
	for _, u := range r.undo[from:] {
		r.undoes -= sizeOf(u.key, u.old)
	}
	clear(r.undo[from:])
	r.undo = r.undo[:from]
}

// item is a key that has a value.
type item struct {
	key   []byte
	entry graven.Entry
	own   *write // nil: the ledger has it
}

func newReader(v View, watched bool) *reader {
	return &reader{view: v.In(record.SpaceSQL), writes: map[string]*write{}, watched: watched, notes: &notes{points: map[string]uint64{}, present: map[string]bool{}}}
}

// at is a reader for an older position. If it is the present after all, what is read there is noted too.
func (r *reader) at(w View) *reader {
	old := newReader(w, r.watched && w.Seq() == r.view.Seq())
	if old.watched {
		old.notes = r.notes
	}
	return old
}

// get finds a key; false: it is absent.
func (r *reader) get(key []byte) (item, bool, error) {
	if w := r.writes[string(key)]; w != nil {
		return item{key: key, own: w}, !w.deleted, nil
	}
	e, err := r.view.Get(key)
	there := err == nil
	if errors.Is(err, graven.ErrNotFound) {
		err = nil
	}
	if err != nil {
		return item{}, false, ledgerError(err)
	}
	if r.watched {
		r.points[string(key)] = e.Seq
	}
	return item{key: key, entry: e}, there, nil
}

// text reads the value of an item.
func (r *reader) text(it item) ([]byte, error) {
	if it.own != nil {
		return it.own.text, nil
	}
	b, err := r.view.Bytes(it.entry)
	return b, ledgerError(err)
}

// scan yields the keys from one up to another one, or backwards.
func (r *reader) scan(from, to []byte, reverse bool) iter.Seq2[item, error] {
	if r.watched {
		r.read(from, to)
	}
	theirs := func(yield func(item, error) bool) {
		for e, err := range r.view.List(graven.Query{From: from, To: to, Reverse: reverse}) {
			if !yield(item{key: e.Key, entry: e}, ledgerError(err)) {
				return
			}
		}
	}
	ours := r.own(from, to, reverse)
	if len(ours) == 0 {
		return theirs
	}
	return func(yield func(item, error) bool) {
		give := func() bool {
			w := r.writes[ours[0]]
			it := item{key: []byte(ours[0]), own: w}
			ours = ours[1:]
			return w.deleted || yield(it, nil)
		}
		for it, err := range theirs {
			if err != nil {
				yield(it, err)
				return
			}
			for len(ours) > 0 && (bytes.Compare([]byte(ours[0]), it.key) < 0) != reverse && ours[0] != string(it.key) {
				if !give() {
					return
				}
			}
			if len(ours) > 0 && ours[0] == string(it.key) {
				if !give() {
					return
				}
				continue
			}
			if !yield(it, nil) {
				return
			}
		}
		for len(ours) > 0 {
			if !give() {
				return
			}
		}
	}
}

// walk is scan for who asks for one key after the other. came hears of the entries of the ledger some time before they
// are given; it may be nil.
func (r *reader) walk(from, to []byte, reverse bool, came func([]graven.Entry) error) (next func() (item, error, bool), stop func()) {
	if len(r.own(from, to, reverse)) > 0 {
		return iter.Pull2(r.scan(from, to, reverse))
	}
	if r.watched {
		r.read(from, to)
	}
	q := graven.Query{From: from, To: to, Reverse: reverse, Limit: 256} // as many as the index looks up at a time
	var ahead []graven.Entry
	at, more := 0, true
	return func() (item, error, bool) {
		if at == len(ahead) && more {
			at, ahead = 0, ahead[:0]
			for e, err := range r.view.List(q) {
				if err != nil {
					return item{}, ledgerError(err), true
				}
				ahead = append(ahead, e)
			}
			if came != nil {
				if err := came(ahead); err != nil {
					return item{}, err, true
				}
			}
			if more = len(ahead) == q.Limit; more {
				if last := ahead[len(ahead)-1].Key; reverse {
					q.To = last
				} else {
					q.From = append(slices.Clone(last), 0)
				}
			}
		}
		if at == len(ahead) {
			return item{}, nil, false
		}
		at++
		return item{key: ahead[at-1].Key, entry: ahead[at-1]}, nil, true
	}, func() {}
}

// own are the keys of a range that the transaction has written.
func (r *reader) own(from, to []byte, reverse bool) []string {
	if len(r.writes) == 0 {
		return nil
	}
	if r.sorted == nil {
		for key := range r.writes {
			r.sorted = append(r.sorted, key)
		}
		slices.Sort(r.sorted)
	}
	i, j := sort.SearchStrings(r.sorted, string(from)), len(r.sorted)
	if len(to) > 0 {
		j = sort.SearchStrings(r.sorted, string(to))
	}
	list := slices.Clone(r.sorted[i:max(i, j)])
	if reverse {
		slices.Reverse(list)
	}
	return list
}

// put gives a key a value; text nil and deleted: it takes it away.
func (r *reader) put(key, text []byte, deleted bool) error {
	if r.size+r.undoes > maxWrites {
		return tooMuch
	}
	old := r.writes[string(key)]
	if r.marked {
		r.undo = append(r.undo, undone{string(key), old})
		r.undoes += sizeOf(string(key), old)
	}
	if old == nil {
		_, there, err := r.get(key)
		if err != nil {
			return err
		}
		if len(r.writes) >= record.MaxOps {
			return tooMany()
		}
		old = &write{fresh: !there}
		r.sorted = nil
	}
	r.set(string(key), &write{text: text, deleted: deleted, fresh: old.fresh})
	return nil
}

// transaction makes what the ledger is to commit: all writes, on condition that nothing changed which was read.
func (r *reader) transaction(stage func(text []byte) (graven.Content, error)) (*graven.Tx, error) {
	tx := &graven.Tx{}
	keys := slices.DeleteFunc(r.own(nil, nil, false), func(key string) bool {
		w := r.writes[key]
		return w.deleted && w.fresh // it came and went
	})
	if len(keys) == 0 {
		return tx, nil
	}
	r.require(tx, r.view.Seq(), r.writes)
	tx.In(record.SpaceSQL)
	for _, key := range keys {
		w := r.writes[key]
		cond := condition(r.points[key])
		if _, read := r.points[key]; !read {
			cond = nil
		}
		if w.deleted {
			tx.Delete([]byte(key), graven.DeleteOptions{If: cond})
			continue
		}
		c, err := stage(w.text)
		if err != nil {
			return nil, ledgerError(err)
		}
		tx.Put([]byte(key), c, graven.PutOptions{If: cond})
	}
	return tx, nil
}

func condition(seq uint64) *record.Cond {
	if seq == 0 {
		return &record.Cond{Kind: record.Absent}
	}
	return &record.Cond{Kind: record.AtSeq, Seq: seq}
}

// ledgerError gives an error of the ledger the code that a client of SQL knows.
func ledgerError(err error) error {
	var code string
	switch {
	case err == nil:
		return nil
	case errors.As(err, new(*sqlstate.Error)):
		return err
	case errors.Is(err, graven.ErrConflict):
		e := sqlstate.New(sqlstate.SerializationFailure, "could not serialize access due to concurrent update")
		e.Detail, e.Hint, e.Cause = err.Error(), "The transaction might succeed if retried.", err
		return e
	case errors.Is(err, graven.ErrDamaged):
		code = sqlstate.DataCorrupted
	case errors.Is(err, graven.ErrFull):
		code = sqlstate.DiskFull
	case errors.Is(err, graven.ErrDenied):
		code = sqlstate.InsufficientPrivilege
	case errors.Is(err, graven.ErrReadOnly):
		code = sqlstate.ReadOnlyTransaction
	case errors.Is(err, graven.ErrUnknown):
		code = sqlstate.Unknown
	case errors.Is(err, graven.ErrLimit):
		code = sqlstate.LimitExceeded
	case errors.Is(err, graven.ErrClosed):
		code = sqlstate.Shutdown
	default:
		code = sqlstate.Internal
	}
	e := sqlstate.New(code, "%v", err)
	e.Cause = err
	return e
}
