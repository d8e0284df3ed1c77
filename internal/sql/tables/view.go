package tables

import (
	"context"
	"errors"
	"iter"
	"sync"
	"sync/atomic"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/prove"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
)

// View is a vault at one position, and a space of its keys: all that SQL reads. What it gives may be the ledger's own
// file, or proven by a server that nobody has to trust.
//
// Errors are those of package base: [base.ErrNotFound] for a key without a value.
type View interface {
	// Seq is the newest record that is visible.
	Seq() uint64
	// In is the same position in another space; [vault.Vault.View] has that of users' keys.
	In(space byte) View
	At(seq uint64) (View, error)
	AtTime(t time.Time) (View, error)

	Get(key []byte) (ledger.Entry, error)
	List(q ledger.Query) iter.Seq2[ledger.Entry, error]
	History(key []byte) iter.Seq2[ledger.Entry, error]
	// Bytes reads the value of an entry that this view gave.
	Bytes(e ledger.Entry) ([]byte, error)
	// Record is a line of the log.
	Record(seq uint64) ([]byte, error)
	// Ops returns the ops of a transaction.
	Ops(seq uint64) ([]record.Op, error)
	// OpBytes reads the value of op, which has the number i in record seq.
	OpBytes(seq uint64, i int, op *record.Op) ([]byte, error)
	// ValueKey returns the key of an entry's value, or nil if that is not encrypted. The entry may be of an earlier position.
	ValueKey(e ledger.Entry) (*encryption.ValueKey, error)

	ProveKey(key []byte) ([]byte, error)
	ProveList(q ledger.Query) ([]byte, error)
}

// Remote is a View of a server's vault, for which each read costs a request.
type Remote interface {
	// Ahead names keys that are asked for soon, so that many are fetched at a time.
	Ahead(keys [][]byte)
	// ScanLog yields the lines of the records from first to last, or from last to first, at a lower cost than one by one.
	ScanLog(first, last uint64, reverse bool) iter.Seq2[[]byte, error]
	// KeysWritten returns, in order, the keys that the records from first to last have put or deleted, at a lower cost
	// than a list of the past. known is false if there are too many, or the log may not be read.
	KeysWritten(first, last uint64) (keys []string, known bool, err error)
}

// Indexed is a View that finds records in the vault's indexes; see [ledger.View.Candidates].
type Indexed interface {
	Candidates(ctx context.Context, q ledger.RecordQuery) iter.Seq2[uint64, error]
}

// stored is a view of a vault of this process.
type stored struct {
	*ledger.View
	seen *seen // nil: nothing is remembered
	sql  bool  // it is the space of SQL
}

// Stored returns a view of a vault of this process as a [View].
func Stored(w *ledger.View) View { return stored{View: w} }

// A Memo remembers the lookups at the newest position of one vault, and columns of its tables. The zero value is
// ready, and safe for concurrent use.
type Memo struct {
	Columns Columns
	seen    atomic.Pointer[seen]
}

// seen are keys of SQL as they were found at one position: until somebody writes, none is looked up twice.
type seen struct {
	seq  uint64
	mu   sync.RWMutex
	keys map[string]ledger.Entry // guarded by mu
	gaps gaps                    // guarded by mu
}

// Wrap returns a view of the same position that remembers its lookups.
func (m *Memo) Wrap(v View) View {
	w, ok := v.(stored)
	if !ok {
		return v
	}
	for {
		w.seen = m.seen.Load()
		if w.seen != nil && w.seen.seq == w.Seq() {
			return w
		}
		now := &seen{seq: w.Seq(), keys: map[string]ledger.Entry{}}
		if m.seen.CompareAndSwap(w.seen, now) {
			w.seen = now
			return w
		}
	}
}

func (w stored) Get(key []byte) (ledger.Entry, error) {
	if w.seen == nil || !w.sql {
		return w.View.Get(key)
	}
	w.seen.mu.RLock()
	e, there := w.seen.keys[string(key)]
	absent := !there && w.seen.gaps.has(key)
	w.seen.mu.RUnlock()
	if there {
		return e, nil
	}
	if absent {
		return e, base.ErrNotFound
	}
	e, err := w.View.Get(key)
	if errors.Is(err, base.ErrNotFound) {
		w.seen.absent(w.View, key)
	}
	if err == nil {
		const most = 1 << 16
		w.seen.mu.Lock()
		if len(w.seen.keys) == most {
			clear(w.seen.keys)
		}
		w.seen.keys[string(key)] = e
		w.seen.mu.Unlock()
	}
	return e, err
}

func (w stored) In(space byte) View {
	return stored{w.View.In(space), w.seen, space == record.SpaceSQL}
}

func (w stored) At(seq uint64) (View, error) {
	past, err := w.View.At(seq)
	return stored{past, nil, w.sql}, err
}

func (w stored) AtTime(t time.Time) (View, error) {
	past, err := w.View.AtTime(t)
	return stored{past, nil, w.sql}, err
}

func (w stored) ProveKey(key []byte) ([]byte, error) { return prove.Key(w.View, key) }

func (w stored) ProveList(q ledger.Query) ([]byte, error) { return prove.List(w.View, q) }

func (w stored) Bytes(e ledger.Entry) ([]byte, error) {
	v, err := w.Value(e)
	if err != nil {
		return nil, err
	}
	return v.Bytes()
}

// OpBytes reads the value of an op.
func (w stored) OpBytes(seq uint64, _ int, op *record.Op) ([]byte, error) {
	v, err := w.ValueAt(seq, op)
	if err != nil {
		return nil, err
	}
	return v.Bytes()
}

// ValueKey returns the key of an encrypted value, or nil.
func (w stored) ValueKey(e ledger.Entry) (*encryption.ValueKey, error) {
	v, err := w.Value(e)
	if err != nil {
		return nil, err
	}
	return v.Key(), nil
}

// OnlyChanged returns two views whose lists may leave out the keys that have the same version in both. Only views of a
// vault of this process do so.
func OnlyChanged(a, b View) (View, View) {
	first, isStored := a.(stored)
	second, both := b.(stored)
	if !isStored || !both {
		return a, b
	}
	return changed{first, second.View}, changed{second, first.View}
}

// changed is a view that lists only the keys written between its position and another.
type changed struct {
	stored
	other *ledger.View
}

func (w changed) List(q ledger.Query) iter.Seq2[ledger.Entry, error] {
	return w.ListChanged(w.other, q)
}

// CountRows estimates the committed rows of a table. known is false if the view cannot tell at once.
func CountRows(v View, t *Table) (rows int64, known bool) {
	w, local := v.(stored)
	if !local || t.Temporary() {
		return 0, false
	}
	n, err := w.Estimate(ledger.Query{Prefix: t.RowPrefix(0)})
	return int64(n), err == nil // whatever is damaged fails the statement that reads it
}
