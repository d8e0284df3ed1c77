package tables

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"

	"graven"
	"graven/record"
)

// Keys under a table number that no committed definition names are invisible. A transaction that outgrows one record
// therefore writes such keys early, in many records, and its last record publishes the definitions. Before the first
// early write it commits a greater "last" in the catalogue, so that no later table gets a number that has keys.
// docs/decisions/0041-large-transactions.md has the reasons.

// Outlet is the ledger, as a transaction needs it for early writes. Stage and Commit are called from other goroutines.
type Outlet interface {
	Context() context.Context // of the statement that runs
	Limits() Limits
	Newest() View
	Stage(ctx context.Context, value []byte) (graven.Content, error)
	Commit(ctx context.Context, tx *graven.Tx) (seq uint64, err error)
}

// Limits say when a transaction begins to write early, and how large its early records are.
type Limits struct {
	Keys, Bytes           int
	BatchKeys, BatchBytes int
}

// DefaultLimits leave some space in the last record for definitions and conditions.
func DefaultLimits() Limits {
	return Limits{Keys: record.MaxOps - 2000, Bytes: graven.MaxInline * 3 / 4, BatchKeys: 8192, BatchBytes: 4 << 20}
}

func (r *Reader) limits() Limits {
	if r.Outlet == nil {
		return DefaultLimits()
	}
	return r.Outlet.Limits()
}

// early is the state of a transaction's early writes.
type early struct {
	written                      // what has reached the ledger
	successors map[uint64]uint64 // for a version of the catalogue key, the reservation that replaced it
	changed    map[int64]uint64  // for a table number, the last record with a key of it
	pending    []keyed           // writes that are in no record yet; some may have been overwritten
	bytes      int               // of pending
	overlaps   bool              // pending may have a key that is also in flight
	flights    []*flight         // the oldest first
	err        error             // an early write has failed, and may or may not be in the ledger
}

func (e *early) owns(key string) bool { return e != nil && e.reserved.has(numberOf(key)) }

// Owns reports whether a key is under a table number that the transaction has reserved. Nobody else reads or writes it.
func (r *Reader) Owns(key []byte) bool { return r.early != nil && r.early.reserved.has(numberOf(key)) }

// Reserved returns the greatest number that the transaction has reserved, or 0.
func (r *Reader) Reserved() int64 {
	if r.early == nil {
		return 0
	}
	return r.early.reserved[len(r.early.reserved)-1].last
}

// Crowded reports whether the transaction is close to the limits of one record.
func (r *Reader) Crowded() bool {
	l := r.limits()
	return len(r.Writes)-r.temporary+len(r.present) >= l.Keys || r.Size >= l.Bytes
}

// counters returns the catalogue document that the transaction has written, or the zero value.
func (r *Reader) counters() (c Counters, err error) {
	if w := r.Writes[CatalogKey]; w != nil {
		err = json.Unmarshal(w.Text, &c)
	}
	return c, err
}

// Relieve moves all writes to tables that the transaction has numbered out of memory and into the ledger.
func (r *Reader) Relieve() error {
	if r.Outlet == nil || r.Held {
		return nil
	}
	r.retry = r.Size + r.limits().BatchBytes/4
	if err := r.reserve(); err != nil {
		return err
	}
	return r.drain()
}

// reserve makes the numbers durable that the transaction has given to tables, if it has written keys under them.
func (r *Reader) reserve() error {
	own, err := r.counters()
	if err != nil || own.Last <= r.Reserved() {
		return err
	}
	committed, newest := Counters{V: 1}, &Reader{View: r.Outlet.Newest().In(record.SpaceSQL)}
	it, there, err := newest.Peek([]byte(CatalogKey))
	if there {
		var text []byte
		if text, err = newest.Text(it); err == nil {
			err = json.Unmarshal(text, &committed)
		}
	}
	if err != nil {
		return err
	}
	if it.Entry.Seq != r.catalogVersion() { // another transaction may have used the same numbers
		return LedgerError(&graven.ConflictError{Key: `"` + CatalogKey + `"`, Wanted: "no change", Found: "another definition"})
	}
	numbers, used := numberRange{committed.Last + 1, own.Last}, false
	for key := range r.Writes {
		if used = numbers.has(numberOf(key)); used {
			break
		}
	}
	if !used {
		return nil
	}
	committed.Last = own.Last
	text, err := json.Marshal(committed)
	if err != nil {
		return err
	}
	tx := &graven.Tx{}
	tx.In(record.SpaceSQL)
	tx.Put([]byte(CatalogKey), graven.Bytes(text), graven.PutOptions{If: condition(it.Entry.Seq)})
	// A crash before this commit leaves nothing. A crash after it leaves numbers that no table will ever have.
	seq, err := r.Outlet.Commit(r.Outlet.Context(), tx)
	if err != nil {
		return LedgerError(err)
	}
	if r.early == nil {
		r.early = &early{successors: map[uint64]uint64{}, changed: map[int64]uint64{}}
	}
	r.early.successors[it.Entry.Seq] = seq
	r.early.reserved = append(slices.Clip(r.early.reserved), numbers)
	r.forgetOwned()
	r.requeue()
	return nil
}

// catalogVersion is the version of the catalogue key that the commit requires: the one that was read, or the
// transaction's own reservation after it.
func (r *Reader) catalogVersion() uint64 {
	seq := r.Points[CatalogKey]
	for r.early != nil && r.early.successors[seq] != 0 {
		seq = r.early.successors[seq]
	}
	return seq
}

// forgetOwned drops the conditions on reserved tables, which the transaction's own early writes would break.
func (r *Reader) forgetOwned() {
	maps.DeleteFunc(r.Points, func(key string, _ uint64) bool { return r.early.owns(key) })
	maps.DeleteFunc(r.present, func(key string, _ bool) bool { return r.early.owns(key) })
	r.Ranges = slices.DeleteFunc(r.Ranges, func(s Span) bool { return r.Owns(s.From) })
}

// requeue makes all writes to reserved tables that are in memory pending.
func (r *Reader) requeue() {
	e := r.early
	e.pending, e.bytes, e.overlaps = nil, 0, true
	for key, w := range r.Writes {
		if e.owns(key) {
			e.pending, e.bytes = append(e.pending, keyed{key, w}), e.bytes+sizeOf(key, w)
		}
	}
	slices.SortFunc(e.pending, func(a, b keyed) int { return cmp.Compare(a.key, b.key) })
}

// putEarly is Put for a key of a reserved table.
func (r *Reader) putEarly(key string, w *Write) error {
	e, old := r.early, r.Writes[key]
	r.remember(key, old)
	r.set(key, w)
	e.pending, e.bytes, e.overlaps = append(e.pending, keyed{key, w}), e.bytes+sizeOf(key, w), e.overlaps || old != nil
	if l := r.limits(); r.Held || len(e.pending) < l.BatchKeys && e.bytes < l.BatchBytes {
		return e.err
	}
	return r.send()
}

// finishEarly writes what is left of the reserved tables, and prepares the conditions for the last record.
func (r *Reader) finishEarly() error {
	if r.early == nil {
		return nil
	}
	if err := r.drain(); err != nil {
		return err
	}
	r.forgetOwned()
	r.dated = slices.DeleteFunc(r.dated, func(s datedSpan) bool { return r.Owns(s.From) })
	if _, read := r.Points[CatalogKey]; read {
		r.Points[CatalogKey] = r.catalogVersion()
	}
	own, err := r.counters()
	if err != nil || own.Last == 0 || own.Last >= r.Reserved() {
		return err
	}
	own.Last = r.Reserved() // Rewind has brought back a document from before the reservation
	text, err := json.Marshal(own)
	r.set(CatalogKey, &Write{Text: text})
	return err
}

// takeBack gives the keys that were written early since a mark the values that they had then. Tables that got their
// number after the mark are left as they are, since no definition will name them.
func (r *Reader) takeBack(m *mark) error {
	e := r.early
	if e == nil {
		return nil
	}
	own, err := r.counters()
	e.pending, e.bytes = nil, 0
	for number, seq := range e.changed {
		if err == nil && number <= own.Last && (m.ahead == nil || seq > m.ahead.Seq()) {
			err = r.restore(tablePrefix(number), m.ahead)
		}
	}
	if err = errors.Join(err, r.land(0)); err != nil {
		e.err = err
		return err
	}
	m.ahead = e.ahead
	r.requeue()
	return nil
}

// restore writes the values that the keys with a prefix had at a position. With nil, it deletes them.
func (r *Reader) restore(prefix string, to View) error {
	var batch []keyed
	size, l := 0, r.limits()
	for now, err := range r.early.ahead.List(graven.Query{Prefix: []byte(prefix), Deleted: to != nil}) {
		if err != nil {
			return LedgerError(err)
		}
		w := &Write{Deleted: true}
		if to != nil {
			if now.Seq <= to.Seq() {
				continue
			}
			was, err := to.Get(now.Key)
			if err == nil {
				w.Deleted = false
				if w.Text, err = to.Bytes(was); err == nil {
					w.secret, err = r.secretAgain(now.Key, w.Text)
				}
			}
			if err != nil && !(w.Deleted && errors.Is(err, graven.ErrNotFound)) {
				return LedgerError(err)
			}
		}
		batch, size = append(batch, keyed{string(now.Key), w}), size+sizeOf("", w)
		if len(batch) >= l.BatchKeys || size >= l.BatchBytes {
			if err := r.launch(batch); err != nil {
				return err
			}
			batch, size = nil, 0
		}
	}
	return r.launch(batch)
}
