package ledger

import (
	"fmt"

	"graven/internal/engine/base"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/storage/block"
)

// ReadValues calls fn with the value of each entry in turn, and stops at the first error. It
// gives what [View.Value] and [Value.Bytes] would give, and hashes each value as they do, but
// it fetches values that were written together with one read. A value is valid until fn
// returns, and must not be changed.
func (w *View) ReadValues(entries []Entry, fn func(i int, value []byte) error) error {
	wanted, places := make([]block.Wanted, len(entries)), block.Resolver{Store: w.ledger.Blocks}
	for i := range entries {
		if w.space != record.SpaceSQL { // a row is disposed of only after its shred, and Value handles what is encrypted
			if by, _ := w.ledger.erasedBy(storedEntry(&entries[i])); by != nil {
				continue
			}
		}
		wanted[i] = w.ledger.locate(&entries[i], &places)
	}
	queue := decryptQueue{view: w, entries: entries, deliver: fn}
	err := w.ledger.Blocks.ReadEach(wanted, func(i int, b []byte, ok bool) error {
		_, encrypted := encryption.KeyIDOf(b)
		if ok && encrypted && w.decryptsInBulk() {
			return queue.add(i, b)
		}
		if err := queue.flush(); err != nil {
			return err
		}
		if !ok || encrypted {
			var err error
			if b, err = w.valueBytes(entries[i]); err != nil {
				return err
			}
		}
		return fn(i, b)
	})
	if err != nil {
		return err
	}
	return queue.flush()
}

func (w *View) valueBytes(e Entry) ([]byte, error) {
	v, err := w.Value(e)
	if err != nil {
		return nil, err
	}
	return v.Bytes()
}

// locate finds the artifact that holds the value of an entry. It returns the zero value for
// a chunked value and for every problem, which View.Value then handles.
func (l *Ledger) locate(e *Entry, places *block.Resolver) block.Wanted {
	if !e.Live || e.Chunks != nil {
		return block.Wanted{}
	}
	var ref block.Ref
	var err error
	if p := e.Place; p != nil {
		ref, err = places.Resolve(block.Place{Class: p.Class, ID: e.Value, Number: p.Number, Offset: p.Offset, Size: uint32(e.Size)})
	} else {
		ref, _, err = l.Blocks.LookupAny(e.Value)
	}
	if err != nil || uint64(ref.Size()) != e.Size {
		return block.Wanted{}
	}
	return block.Wanted{Ref: ref, ID: e.Value}
}

// Changed reports whether a key of [from, to) was put or deleted by a record after since that
// is visible in this view. Empty bounds are the ends of the space. It makes the same test as
// [vault.Tx.RequireUnchanged], and its cost depends on how much was written after since.
func (w *View) Changed(from, to []byte, since uint64) (bool, error) {
	end := SpaceEnd(w.space)
	if len(to) > 0 {
		end = w.Stored(to)
	}
	seq, err := w.ledger.Index.Changed(w.Stored(from), end, since, w.pos)
	if err != nil {
		return false, w.ledger.Damaged(err)
	}
	return seq != 0, nil
}

// NextWritten returns the least key at or after from that was ever put or deleted up to the
// view's checkpoint, or nil if there is none. All keys from from up to that one are absent, in
// this view and in every earlier one, so one call can replace many calls of [View.Get].
func (w *View) NextWritten(from []byte) ([]byte, error) {
	next, err := w.state.Next(w.Stored(from))
	if err != nil {
		return nil, w.ledger.Damaged(err)
	}
	if next == nil || next[0] != w.space {
		return nil, nil
	}
	return next[1:], nil
}

// absentError is the error for a key that never had a version. Inserts expect it for every new
// key, so its text is only made when somebody asks.
type absentError struct{ stored []byte }

func (e *absentError) Error() string {
	return fmt.Sprintf("key %s: %v", base.KeyText(e.stored[1:]), base.ErrNotFound)
}

func (e *absentError) Unwrap() error { return base.ErrNotFound }
