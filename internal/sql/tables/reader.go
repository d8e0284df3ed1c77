package tables

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"maps"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/errreason"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/sql/scratch"
	"graven/internal/sql/sqlstate"
)

// Reader reads the keys of SQL at one position of the ledger, with what a transaction has changed on top. What
// the transaction has read is noted: when it commits, none of that may have changed.
type Reader struct {
	View View // of the space

	Writes map[string]*Write // nil in a frozen reader, which has only their order
	order  *writeOrder       // of Writes; nil until it is needed
	Size   int               // of writes, in bytes
	undo   []undone          // what writes were before, since the first mark
	undoes int               // size of undo, in bytes
	marks  []mark

	orderUsed bool // order was needed since the last spill

	temporary int // how many of Writes belong to temporary objects
	Changes   int // how often writes has changed
	sharers   int // frozen readers that have the same order
	copies    int // how often order was copied because of them

	redefined map[string]bool // see Redefined

	Watched bool // what is read is noted
	// If set, Guard is called before a key is written, and GuardRange before a range is noted. They may move the reader.
	Guard, GuardRange func(key []byte) error
	refused           error // what GuardRange said

	Outlet Outlet // nil: nothing is written early
	Held   bool   // writes stay in memory for now
	Large  int64  // the number of the last table that was too large to be renumbered
	early  *early // nil: no number is reserved
	retry  int    // the Size at which Put tries to relieve the transaction again

	scratch *scratch.Store // what Close releases; may be nil

	Authorship // for the record that commits it

	Filled map[int64]*Table   // by number: the permanent tables that it has defined or put rows into
	Admit  func(*Table) error // refuses a table that must take no rows; may be nil

	encoded []byte // the buffer of PutRow
	special bool   // it has put a row that needs specialVersion

	*notes
}

// Write is a key's new value.
type Write struct {
	Text    []byte
	Deleted bool
	fresh   bool    // the ledger had no such key
	secret  *secret // nil: it is stored in clear text
}

// MaxWrites bounds what a transaction keeps until its end, in bytes. The ledger takes less of it, but may say so late.
const MaxWrites = 256 << 20

// Held counts rows that are to be written, about, in bytes.
type Held int

func (h *Held) Add(row []any) error {
	for _, v := range row {
		*h += 32
		switch v := v.(type) {
		case string:
			*h += Held(len(v))
		case []byte:
			*h += Held(len(v))
		case []any:
			_ = h.Add(v)
		}
	}
	if *h > MaxWrites {
		return ErrTooMuch
	}
	return nil
}

// ErrTooMuch is the error for a transaction that exceeds [MaxWrites].
var ErrTooMuch = sqlstate.New(sqlstate.LimitExceeded, "the transaction would write more than %d bytes; split it into smaller transactions", MaxWrites)

// sizeOf is about what a write takes.
func sizeOf(key string, w *Write) int {
	if w == nil {
		return 0
	}
	return len(key) + len(w.Text) + 128
}

// set changes a key, or with nil takes back that it was written.
func (r *Reader) set(key string, w *Write) {
	r.unshare(key)
	r.Changes++
	old := r.Writes[key]
	r.Size += sizeOf(key, w) - sizeOf(key, old)
	if r.order != nil {
		r.order.replace(key, old, w)
	}
	if key[0] == '/' {
		if r.redefined == nil {
			r.redefined = map[string]bool{}
		}
		r.redefined[key] = true
	}
	before := len(r.Writes)
	if w == nil {
		delete(r.Writes, key)
	} else {
		r.Writes[key] = w
	}
	if IsTemporary(key) {
		r.temporary += len(r.Writes) - before
	} else if e := r.early; e.owns(key) {
		e.keys, e.size = e.keys+len(r.Writes)-before, e.size+sizeOf(key, w)-sizeOf(key, old)
		if e.overwritten = e.overwritten || old != nil; w != nil {
			e.pending, e.bytes = append(e.pending, keyed{key, w}), e.bytes+sizeOf(key, w)
		}
	}
}

// Item is a key that has a value.
type Item struct {
	Key   []byte
	Entry ledger.Entry
	Own   *Write // nil: the ledger has it
}

func NewReader(v View, watched bool) *Reader {
	return &Reader{View: v.In(record.SpaceSQL), Writes: map[string]*Write{}, Watched: watched, notes: &notes{Points: map[string]uint64{}, present: map[string]bool{}}}
}

// At is a reader for an older position. If it is the present after all, what is read there is noted too.
func (r *Reader) At(w View) *Reader {
	old := NewReader(w, r.Watched && w.Seq() == r.View.Seq())
	if old.Watched {
		old.notes = r.notes
	}
	return old
}

// Get finds a key; false: it is absent.
func (r *Reader) Get(key []byte) (Item, bool, error) {
	if r.Watched {
		return r.Note(key)
	}
	return r.Peek(key)
}

// Read notes that the transaction depends on a range. If GuardRange refuses, Refused and all later scans and writes say so.
func (r *Reader) Read(from, to []byte) {
	if r.GuardRange != nil && r.refused == nil {
		r.refused = r.GuardRange(from)
	}
	if !r.Owns(from) && !IsTemporary(from) {
		r.notes.Read(from, to)
	}
}

// Refused returns the refusal of GuardRange, if there was one, and forgets it.
func (r *Reader) Refused() (err error) {
	err, r.refused = r.refused, nil
	return err
}

// Text reads the value of an item.
func (r *Reader) Text(it Item) ([]byte, error) {
	if it.Own != nil {
		return it.Own.Text, nil
	}
	b, err := r.View.Bytes(it.Entry)
	return b, LedgerError(err)
}

// Scan yields the keys from one up to another one, or backwards, as they are when it is called.
func (r *Reader) Scan(from, to []byte, reverse bool) iter.Seq2[Item, error] {
	if r.Watched {
		r.Read(from, to)
	}
	view, refused := r.View, r.refused
	theirs := func(yield func(Item, error) bool) {
		if refused != nil {
			yield(Item{}, refused)
			return
		}
		for e, err := range view.List(ledger.Query{From: from, To: to, Reverse: reverse}) {
			if !yield(Item{Key: e.Key, Entry: e}, LedgerError(err)) {
				return
			}
		}
	}
	if !r.Wrote(from, to) {
		return theirs
	}
	return r.ordered().clone().over(theirs, string(from), string(to), reverse)
}

// Walk is scan for who asks for one key after the other. came hears of the entries of the ledger some time before they
// are given; it may be nil.
func (r *Reader) Walk(from, to []byte, reverse bool, came func([]ledger.Entry) error) (next func() (Item, error, bool), stop func()) {
	if r.Wrote(from, to) {
		return iter.Pull2(r.Scan(from, to, reverse))
	}
	if r.Watched {
		r.Read(from, to)
	}
	q := ledger.Query{From: from, To: to, Reverse: reverse, Limit: 256} // as many as the index looks up at a time
	var ahead []ledger.Entry
	at, more, view := 0, true, r.View
	return func() (Item, error, bool) {
		if r.refused != nil {
			return Item{}, r.refused, true
		}
		if at == len(ahead) && more {
			at, ahead = 0, ahead[:0]
			for e, err := range view.List(q) {
				if err != nil {
					return Item{}, LedgerError(err), true
				}
				ahead = append(ahead, e)
			}
			if came != nil {
				if err := came(ahead); err != nil {
					return Item{}, err, true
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
			return Item{}, nil, false
		}
		at++
		return Item{Key: ahead[at-1].Key, Entry: ahead[at-1]}, nil, true
	}, func() {}
}

// Put gives a key a value; text nil and deleted: it takes it away.
func (r *Reader) Put(key, text []byte, deleted bool) error {
	return r.put(key, &Write{Text: text, Deleted: deleted})
}

func (r *Reader) put(key []byte, w *Write) error {
	if r.Size+r.undoes > MaxWrites {
		return ErrTooMuch
	}
	if r.Guard != nil {
		if err := cmp.Or(r.refused, r.Guard(key)); err != nil {
			return err
		}
	}
	if keys, _ := r.forLastRecord(); !r.Owns(key) && r.Crowded() && (r.Size >= r.retry || keys >= record.MaxOps) {
		if err := r.Relieve(); err != nil {
			return err
		}
	}
	name := string(key)
	if r.Owns(key) {
		return r.putOwned(name, w)
	}
	old := r.Writes[name]
	w.fresh = old != nil && old.fresh
	if old == nil {
		seq, read := r.Points[name]
		if w.fresh = seq == 0; !read {
			_, there, err := r.Note(key)
			if w.fresh = !there; err != nil {
				return err
			}
		}
		if keys, _ := r.forLastRecord(); keys >= record.MaxOps {
			return TooMany()
		}
	}
	r.remember(name, old)
	r.set(name, w)
	return nil
}

// AddTo adds to tx what the ledger is to commit: all writes, on condition that nothing changed which was read. The writes
// under reserved numbers are committed here, unless it is already certain that tx will fail.
func (r *Reader) AddTo(ctx context.Context, tx *vault.Tx, stage Stager) error {
	if err := r.finishEarly(); err != nil {
		return err
	}
	keys := slices.DeleteFunc(slices.Collect(maps.Keys(r.Writes)), func(key string) bool {
		w := r.Writes[key]
		return w.Deleted && w.fresh || IsTemporary(key) || r.early.owns(key) // it came and went, or it is not for this record
	})
	if len(keys) == 0 {
		return nil
	}
	slices.Sort(keys)
	if r.early != nil && !r.early.committed {
		if err := r.checkConditions(keys); err != nil {
			return err
		}
		if err := r.writeEarly(); err != nil {
			return err
		}
	}
	tx.Grow(len(keys) + 8)
	r.addConditions(tx)
	tx.In(record.SpaceSQL)
	for _, key := range keys {
		w := r.Writes[key]
		cond := condition(r.Points[key])
		if _, read := r.Points[key]; !read {
			cond = nil
		}
		if w.Deleted {
			tx.Delete([]byte(key), vault.DeleteOptions{If: cond})
			continue
		}
		c, err := w.content(ctx, stage)
		if err != nil {
			return LedgerError(err)
		}
		tx.Put([]byte(key), c, vault.PutOptions{If: cond})
	}
	return nil
}

// addConditions names what the transaction has read and not written.
func (r *Reader) addConditions(to conditions) {
	if r.Exact {
		r.requireExactly(to, r.View.Seq(), r.Writes)
	} else {
		r.require(to, r.View.Seq(), r.Writes)
	}
}

func condition(seq uint64) *record.Cond {
	if seq == 0 {
		return &record.Cond{Kind: record.Absent}
	}
	return &record.Cond{Kind: record.AtSeq, Seq: seq}
}

// LedgerError gives an error of the ledger the code that a client of SQL knows.
func LedgerError(err error) error {
	var code string
	switch {
	case err == nil:
		return nil
	case errors.As(err, new(*sqlstate.Error)):
		return err
	case errors.Is(err, base.ErrConflict):
		e := sqlstate.New(sqlstate.SerializationFailure, "could not serialize access due to concurrent update")
		e.Detail, e.Hint, e.Cause = err.Error(), "The transaction might succeed if retried.", err
		return e
	case errors.Is(err, retention.ErrErased), errors.Is(err, retention.ErrNoKey), errors.Is(err, retention.ErrClock):
		code = sqlstate.NotInState
	case errors.Is(err, base.ErrDamaged):
		code = sqlstate.DataCorrupted
	case errors.Is(err, base.ErrFull):
		code = sqlstate.DiskFull
	case errors.Is(err, base.ErrDenied):
		code = sqlstate.InsufficientPrivilege
	case errors.Is(err, base.ErrReadOnly):
		code = sqlstate.ReadOnlyTransaction
	case errors.Is(err, base.ErrUnknown):
		code = sqlstate.Unknown
	case errors.Is(err, base.ErrLimit):
		code = sqlstate.LimitExceeded
	case errors.Is(err, base.ErrClosed):
		code = sqlstate.Shutdown
	case errors.Is(err, base.ErrBusy):
		code = "57P03" // cannot_connect_now: nothing was done, and another try or another node may succeed
	default:
		code = sqlstate.Internal
	}
	e := sqlstate.New(code, "%v", err)
	if e.Cause = err; errors.Is(err, errreason.NeedsReason) && !errors.Is(err, errreason.NeedsFeature) {
		e.Hint = "Run SET LOCAL graven.reason = '…' in the transaction, before the change."
	}
	return e
}

// ErrMany: a statement changes more keys than one transaction may.
var ErrMany = errors.New("the transaction changes too many keys")

func TooMany() error {
	e := sqlstate.New(sqlstate.LimitExceeded, "a transaction can change at most %d keys; each row counts as one, plus one for each index", record.MaxOps)
	e.Detail = "Indexes count even if the statement does not change their columns, and so does the automatic index of each foreign key."
	e.Hint, e.Cause = "Split the work into several transactions. The limit does not apply to a table that is created or truncated in the same transaction.", ErrMany
	return e
}
