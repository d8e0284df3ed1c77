package tables

import (
	"bytes"
	"iter"
	"slices"

	"graven/internal/engine/ledger"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/types"
)

// Local returns the vault's own view behind a reader, if that view alone answers for a range:
// the vault is in this process, and the transaction has written nothing in the range.
func (r *Reader) Local(keys Span) (*ledger.View, bool) {
	w, ok := r.View.(stored)
	if !ok || r.refused != nil || r.Wrote(keys.From, keys.To) {
		return nil, false
	}
	return w.View, true
}

// Batch is all live keys of a range, in order.
type Batch struct {
	Span
	Entries []ledger.Entry
}

const (
	batchWorkers  = 2       // batches that are processed while the next one is listed
	maxBatchBytes = 2 << 20 // of values, after which a batch ends, so that long rows do not fill the memory
)

// InBatches splits a range into batches of at most size keys, which cover it without a gap, and
// yields what work makes of each, in key order. An error is the last that it yields.
//
// Several calls of work run at the same time, and none outlasts the iteration. They must not
// keep the batch's Entries.
func InBatches[T any](w *ledger.View, keys Span, size int, work func(Batch) (T, error)) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		var running []*job[T] // the oldest first
		defer func() {
			for _, j := range running {
				<-j.done
			}
		}()
		// finish yields the result of the oldest job, and reports whether to continue.
		finish := func() bool {
			j := running[0]
			running = running[1:]
			<-j.done
			return yield(j.result, j.err) && j.err == nil
		}
		next, values := newJob[T](keys.From, nil), uint64(0)
		for e, err := range w.List(ledger.Query{From: keys.From, To: keys.To}) {
			if next.err = LedgerError(err); err != nil {
				break
			}
			if len(next.Entries) == size || values >= maxBatchBytes {
				next.To = bytes.Clone(e.Key)
				go next.run(work)
				var spare []ledger.Entry
				if running = append(running, next); len(running) > batchWorkers {
					if spare = running[0].Entries[:0]; !finish() {
						return
					}
				}
				next, values = newJob[T](next.To, slices.Grow(spare, size)), 0
			}
			next.Entries, values = append(next.Entries, e), values+e.Size
		}
		next.To = keys.To
		next.run(work)
		for running = append(running, next); len(running) > 0 && finish(); {
		}
	}
}

// job is the work on one batch. Its result and err may be read when done is closed.
type job[T any] struct {
	Batch
	result T
	err    error
	done   chan struct{}
}

func newJob[T any](from []byte, room []ledger.Entry) *job[T] {
	return &job[T]{Batch: Batch{Span{From: from}, room}, done: make(chan struct{})}
}

// run does the work, unless the batch could not be listed. A panic ends the statement, as it
// would in the session's own goroutine, and not the process.
func (j *job[T]) run(work func(Batch) (T, error)) {
	defer close(j.done)
	defer func() {
		switch r := recover().(type) {
		case nil:
		case *sqlstate.Error:
			j.err = r
		default:
			j.err = sqlstate.New(sqlstate.Internal, "panic: %v", r)
		}
	}()
	if j.err == nil {
		j.result, j.err = work(j.Batch)
	}
}

// EachRow reads the rows of some entries with as few reads as possible, makes the checks of
// [Reader.Row], and calls do for each. The slice of members is reused for the next row.
func (t *Table) EachRow(w *ledger.View, entries []ledger.Entry, do func(i int, row []Member) error) error {
	row, quick, check := make([]Member, len(t.Columns)), t.newQuickDecoder(), t.newKeyCheck()
	return LedgerError(w.ReadValues(entries, func(i int, text []byte) error {
		if !quick.decode(row, text) {
			if err := t.decodeInto(row, text); err != nil {
				return err
			}
		}
		if err := check.belongs(entries[i].Key, row); err != nil {
			return err
		}
		return do(i, row)
	}))
}

// keyCheck is [Table.Belongs] for many rows, with memory that it reuses.
type keyCheck struct {
	table  *Table
	key    []byte // the table's prefix, with room for the rest
	values []any
	// If the primary key is one integer column, these are its place and its safeDigits.
	place, digits int
}

func (t *Table) newKeyCheck() *keyCheck {
	c := &keyCheck{table: t, key: slices.Grow(t.RowPrefix(0), 64), values: make([]any, len(t.Columns))}
	if len(t.Primary) == 1 {
		c.place = t.Place(t.Primary[0])
		c.digits = safeDigits(t.Columns[c.place].Typ)
	}
	return c
}

func (c *keyCheck) belongs(key []byte, row []Member) error {
	t := c.table
	if len(t.Primary) == 0 {
		return nil
	}
	if id, ok := bytes.CutPrefix(key, c.key); ok && isNaturalKey(id, row[c.place].Text, c.digits) {
		return nil
	}
	if err := t.ParseColumns(c.values, t.Primary, row); err != nil {
		return err
	}
	if want, err := t.AppendValues(c.key, t.Primary, c.values); err == nil && bytes.Equal(want, key) {
		return nil
	}
	return t.Belongs(key, c.values)
}

// DecodeAt decodes the text of a row, and checks that the row belongs at its key.
func (t *Table) DecodeAt(key, text []byte) ([]Member, error) {
	row, err := t.decodeRow(text)
	if err == nil {
		err = t.newKeyCheck().belongs(key, row)
	}
	if err != nil {
		return nil, err
	}
	return row, nil
}

// ParseColumns stores the values of the columns with some numbers at their places in values.
func (t *Table) ParseColumns(values []any, numbers []int, row []Member) (err error) {
	for _, n := range numbers {
		i := t.Place(n)
		if values[i] = nil; !row[i].There {
			continue
		}
		if n, ok := quickNatural(row[i].Text, safeDigits(t.Columns[i].Typ)); ok {
			values[i] = int64(n)
		} else if values[i], err = types.Parse(t.Columns[i].Typ, row[i].Text); err != nil {
			return sqlstate.New(sqlstate.DataCorrupted, "column %q of table %q: %v", t.Columns[i].Name, t.Name, err)
		}
	}
	return nil
}

// RowsAhead reads the first rows of entries that a scan will reach soon. It stops silently at
// one that fails: the scan may end before that row, and otherwise [Reader.Row] reports it.
// If keep is true, the rows also enter the cache of Row.
func (r *Reader) RowsAhead(t *Table, entries []ledger.Entry, keep bool) (rows [][]Member) {
	w, ok := r.View.(stored)
	if !ok {
		return nil
	}
	for i, values := 0, uint64(0); i < len(entries); i++ {
		if values += entries[i].Size; values > maxBatchBytes {
			entries = entries[:i]
		}
	}
	rows = make([][]Member, 0, len(entries))
	_ = t.EachRow(w.View, entries, func(i int, row []Member) error {
		if rows = append(rows, slices.Clone(row)); keep {
			t.remember(entries[i].Key, &entries[i], rows[i])
		}
		return nil
	})
	return rows
}
