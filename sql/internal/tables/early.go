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
// The entries of a new index are written in the same way, after a greater "last" in the table's definition.
// What is in the ledger stays there after a rollback, so such keys wait in memory up to [Limits.HoldBytes].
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
	HoldBytes             int // of writes under reserved numbers that wait in memory for the commit
	SortBytes             int // of the entries of a new index that are sorted together
}

// DefaultLimits leave some space in the last record for definitions and conditions.
func DefaultLimits() Limits {
	return Limits{Keys: record.MaxOps - 2000, Bytes: graven.MaxInline * 3 / 4, BatchKeys: 8192, BatchBytes: 4 << 20, HoldBytes: 64 << 20, SortBytes: 48 << 20}
}

func (r *Reader) limits() Limits {
	if r.Outlet == nil {
		return DefaultLimits()
	}
	return r.Outlet.Limits()
}

// early is the state of a transaction's early writes.
type early struct {
	written                       // what has reached the ledger
	successors map[version]uint64 // for a version of a definition, the reservation that replaced it
	changed    map[string]uint64  // for the prefix of an index, the last record with a key of it
	spilled    bool               // the transaction has begun to write early; until then, pending is empty
	keys, size int                // of the writes in memory that are under reserved numbers
	pending    []keyed            // writes that are in no record yet; some may have been overwritten
	bytes      int                // of pending
	overlaps   bool               // pending may have a key that is also in flight
	flights    []*flight          // the oldest first
	err        error              // an early write has failed, and may or may not be in the ledger
}

func (e *early) owns(key string) bool { return e != nil && holds(e.reserved, key) }

// Owns reports whether a key is under the number of a table or an index that the transaction has reserved. Nobody else
// reads or writes it.
func (r *Reader) Owns(key []byte) bool { return r.early != nil && holds(r.early.reserved, key) }

// Crowded reports whether the transaction is close to the limits of one record.
func (r *Reader) Crowded() bool {
	l := r.limits()
	keys, size := r.forLastRecord()
	return keys+len(r.present) >= l.Keys || size >= l.Bytes
}

// forLastRecord measures the writes that are not under reserved numbers.
func (r *Reader) forLastRecord() (keys, size int) {
	if keys, size = len(r.Writes)-r.temporary, r.Size; r.early != nil {
		return keys - r.early.keys, size - r.early.size
	}
	return keys, size
}

// holding reports whether the writes under reserved numbers can still wait for the commit.
func (r *Reader) holding() bool {
	return r.early != nil && !r.early.spilled && r.early.size+r.undoes < r.limits().HoldBytes
}

// HoldsRowsOf reports whether writes to the rows of the table with a number are waiting for the last record.
func (r *Reader) HoldsRowsOf(number int64) bool {
	rows := (&Table{Number: number}).RowPrefix(0)
	return !r.Owns(rows) && r.Wrote(rows, After(rows))
}

// counters returns the catalogue document that the transaction has written, or the zero value.
func (r *Reader) counters() (c Counters, err error) {
	if w := r.Writes[CatalogKey]; w != nil {
		err = json.Unmarshal(w.Text, &c)
	}
	return c, err
}

// Relieve moves all writes to tables and indexes that the transaction has numbered out of its last record. They
// go to the ledger once there are too many to hold.
func (r *Reader) Relieve() error {
	if r.Outlet == nil || r.Held {
		return nil
	}
	r.retry = r.Size + r.limits().BatchBytes/4
	if err := r.reserve(); err != nil || r.holding() {
		return err
	}
	before := len(r.Writes)
	if err := r.drain(); err != nil || len(r.Writes) > before/2 {
		return err
	}
	r.Writes = maps.Collect(maps.All(r.Writes)) // a map never shrinks, and a large one misses the processor's cache
	return nil
}

// forgetOwned drops the conditions on reserved tables, which the transaction's own early writes would break.
func (r *Reader) forgetOwned() {
	maps.DeleteFunc(r.Points, func(key string, _ uint64) bool { return r.early.owns(key) })
	maps.DeleteFunc(r.present, func(key string, _ bool) bool { return r.early.owns(key) })
	r.Ranges = slices.DeleteFunc(r.Ranges, func(s Span) bool { return r.Owns(s.From) })
}

// requeue counts the writes to reserved tables that are in memory. After a spill, it makes all of them pending.
func (r *Reader) requeue() {
	e := r.early
	e.pending, e.bytes, e.keys, e.size, e.overlaps, r.orderUsed = nil, 0, 0, 0, true, false
	for key, w := range r.Writes {
		if !e.owns(key) {
			continue
		}
		if e.keys, e.size = e.keys+1, e.size+sizeOf(key, w); e.spilled {
			e.pending, e.bytes = append(e.pending, keyed{key, w}), e.size
		}
	}
	slices.SortFunc(e.pending, func(a, b keyed) int { return cmp.Compare(a.key, b.key) })
}

// putEarly is Put for a key of a reserved table.
func (r *Reader) putEarly(key string, w *Write) error {
	e, old := r.early, r.Writes[key]
	r.remember(key, old)
	r.set(key, w)
	if !e.spilled {
		if r.Held || r.holding() {
			return nil
		}
		return r.send()
	}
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
	return r.keepReservations()
}

// takeBack gives the keys that were written early since a mark the values that they had then. Tables and indexes that
// got their number after the mark are left as they are, since no definition will name them.
func (r *Reader) takeBack(m *mark) error {
	e := r.early
	if e == nil || !e.spilled {
		return nil
	}
	named, err := r.stillNamed()
	e.pending, e.bytes = nil, 0
	for prefix, seq := range e.changed {
		if err == nil && named(prefix) && (m.ahead == nil || seq > m.ahead.Seq()) {
			err = r.restore(prefix, m.ahead)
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
