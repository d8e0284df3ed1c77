package tables

import (
	"context"
	"encoding/json"
	"maps"
	"math"
	"slices"

	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/sql/scratch"
	"graven/internal/sql/sqlstate"
)

// Keys under a table number that no committed definition names are invisible. A transaction that outgrows one record
// therefore commits such keys early, in many records, and its last record publishes the definitions. It first reserves
// the number with a greater "last" in the catalogue, so that no later table gets a number that has keys.
// The entries of a new index are written in the same way, after a greater "last" in the table's definition.
// What is in the ledger stays there, so such keys wait in memory and in a scratch file until the commit has begun.
// docs/decisions/0041-large-transactions.md has the reasons.

// Outlet is the ledger, as a transaction needs it for early writes. Stage and Commit are called from other goroutines.
type Outlet interface {
	Context() context.Context // of the statement that runs
	Limits() Limits
	Newest() View
	Stage(ctx context.Context, value []byte) (vault.Content, error)
	Commit(ctx context.Context, tx *vault.Tx) (seq uint64, err error)
	// TempFile creates an encrypted file that does not outlast the process. On a full disk, it fails with [sqlstate.DiskFull].
	TempFile() (scratch.File, error)
}

// Limits say when a transaction begins to write early, and how large its early records are.
type Limits struct {
	Keys, Bytes           int
	BatchKeys, BatchBytes int
	HoldBytes             int // of writes under reserved numbers that wait in memory; more go to the scratch file
	SortBytes             int // of the entries of a new index that are sorted together
}

// DefaultLimits leave some space in the last record for definitions and conditions.
func DefaultLimits() Limits {
	return Limits{Keys: record.MaxOps - 2000, Bytes: vault.MaxInline * 3 / 4, BatchKeys: 8192, BatchBytes: 4 << 20, HoldBytes: 8 << 20, SortBytes: 48 << 20}
}

func (r *Reader) limits() Limits {
	if r.Outlet == nil {
		return DefaultLimits()
	}
	return r.Outlet.Limits()
}

// early is the state of a transaction's early writes.
type early struct {
	spilled
	reserved    reservations       // replaced, never changed
	successors  map[version]uint64 // for a version of a definition, the reservation that replaced it
	keys, size  int                // of the owned writes in memory
	pending     []keyed            // those writes, in the order in which they were made
	bytes       int                // of pending
	overwritten bool               // pending may also have writes that were replaced or taken back
	committed   bool               // all owned writes are in the ledger
	dryRun      bool               // see DryRun
}

// everyTable covers the keys of all permanent tables.
var everyTable = reservations{{first: 1, last: math.MaxInt64}}

// owned returns the numbers whose keys need no conditions, and take no space in the last record.
func (e *early) owned() reservations {
	switch {
	case e == nil:
		return nil
	case e.dryRun:
		return everyTable
	}
	return e.reserved
}

func (e *early) owns(key string) bool { return holds(e.owned(), key) }

// Owns reports whether a key is under the number of a table or an index that the transaction has reserved. Nobody else
// reads or writes it.
func (r *Reader) Owns(key []byte) bool { return r.early != nil && holds(r.early.owned(), key) }

// DryRun makes the transaction one that cannot commit. It owns the keys of all tables, so it may write any number of them.
func (r *Reader) DryRun() {
	if r.IsDryRun() || r.Writes == nil {
		return
	}
	if r.early == nil {
		r.early = &early{}
	}
	r.early.dryRun = true
	r.requeue()
}

// IsDryRun reports whether [Reader.DryRun] was called.
func (r *Reader) IsDryRun() bool { return r.early != nil && r.early.dryRun }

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
// go to the scratch file once there are too many to hold.
func (r *Reader) Relieve() error {
	if r.Outlet == nil || r.Held || r.IsDryRun() {
		return nil
	}
	r.retry = r.Size + r.limits().BatchBytes/4
	if err := r.reserve(); err != nil {
		return err
	}
	before := len(r.Writes)
	if err := r.spill(); err != nil || len(r.Writes) > before/2 {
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

// requeue finds the owned writes in memory, after the transaction has come to own more.
func (r *Reader) requeue() {
	e := r.early
	e.pending, e.size, e.overwritten, r.orderUsed = nil, 0, false, false
	for key, w := range r.Writes {
		if e.owns(key) {
			e.pending, e.size = append(e.pending, keyed{key, w}), e.size+sizeOf(key, w)
		}
	}
	e.keys, e.bytes = len(e.pending), e.size
}

// putOwned is Put for a key that the transaction owns.
func (r *Reader) putOwned(key string, w *Write) error {
	r.remember(key, r.Writes[key])
	r.set(key, w)
	return r.spill()
}

// finishEarly prepares the conditions and the definitions for the last record.
func (r *Reader) finishEarly() error {
	switch {
	case r.early == nil || len(r.Writes) == 0 && r.runs() == nil:
		return nil
	case r.early.dryRun:
		e := sqlstate.New(sqlstate.ReadOnlyTransaction, "a transaction that ran with graven.dry_run cannot commit its changes")
		e.Hint = "End it with ROLLBACK. To keep the changes, run RESET graven.dry_run and repeat them."
		return e
	}
	r.forgetOwned()
	r.dated = slices.DeleteFunc(r.dated, func(s datedSpan) bool { return r.Owns(s.From) })
	return r.keepReservations()
}
