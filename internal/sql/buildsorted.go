package sql

import (
	"context"
	"sync"
	"sync/atomic"

	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/sql/tables"
)

// The ledger takes new keys several times faster in key order than scattered. So an index build
// reads a slice of the table, sorts the entries of these rows, and commits them in order. Each
// commit requires that no row of the slice has changed. If one has, the build continues with
// fillSome, which depends only on the few rows that it handles at a time.

// buildLimits bound the steps of an index build.
type buildLimits struct {
	sliceBytes int // of the entries that are sorted together
	readRows   int // rows that a goroutine reads at a time
	commitRows int // entries in a transaction
}

func usualBuildLimits() buildLimits {
	return buildLimits{sliceBytes: 48 << 20, readRows: 4096, commitRows: 8192}
}

// commitsInFlight lets one transaction be encoded, one be sequenced and one be synced.
const commitsInFlight = 3

// tooLargeToFill reports whether CREATE INDEX is to go straight to buildIndex, without first
// finding out by trial that the entries do not fit into one transaction.
func (d *definer) tooLargeToFill(t *tables.Table) bool {
	if d.session.txn != nil {
		return false
	}
	prefix, most, rows := t.RowPrefix(0), record.MaxOps, 0
	for _, err := range d.reader.View.List(ledger.Query{From: prefix, To: tables.After(prefix), Limit: most}) {
		if err != nil {
			return false
		}
		rows++
	}
	return rows == most
}

// sortedBuild is the work on one slice of a table. It holds no view while it commits, because a view keeps the
// ledger's state of its time in memory.
type sortedBuild struct {
	session *Session
	limits  buildLimits
	table   *tables.Table
	index   *tables.Index

	defined ledger.Entry // the table's definition
	rows    tables.Span
	entries *tables.IndexEntries

	// unchanged is a record up to which the rows are known to be as they were read. Each commit proves that for its own
	// record, so the next one need not search the older segments of the ledger's index again.
	unchanged atomic.Uint64
}

// sortSlice reads and sorts the entries of one slice of rows, from a key on. It returns nil if the index has to be
// filled in the order of the rows.
func (d *definer) sortSlice(ctx context.Context, t *tables.Table, x *tables.Index, from []byte, began uint64, limits buildLimits) (*sortedBuild, error) {
	b := &sortedBuild{session: d.session, limits: limits, table: t, index: x, rows: tables.Span{From: from, To: tables.After(t.RowPrefix(0))}}
	view, local := d.reader.Local(b.rows)
	if !local || len(x.Columns) == 0 || t.Encrypted() {
		return nil, nil
	}
	var err error
	if b.defined, err = view.Get(tables.DocKey(tables.TablePrefix, t.Name)); err != nil {
		return nil, tables.LedgerError(err)
	}
	b.unchanged.Store(view.Seq())
	if err := b.read(ctx, view, began); err != nil {
		return nil, err
	}
	if i := b.entries.Sort(); i >= 0 {
		_, id := b.entries.At(i)
		return nil, d.duplicateOf(t, x, id)
	}
	return b, nil
}

// read collects the entries, and ends the slice where they reach their bound.
func (b *sortedBuild) read(ctx context.Context, view *ledger.View, began uint64) error {
	type part struct {
		entries *tables.IndexEntries
		end     []byte
	}
	b.entries = b.table.NewIndexEntries(b.index)
	for p, err := range tables.InBatches(view, b.rows, b.limits.readRows, func(rows tables.Batch) (part, error) {
		entries, err := b.table.MissingEntries(view, b.index, rows.Entries, began)
		return part{entries, rows.To}, err
	}) {
		if err == nil {
			err = ctx.Err()
		}
		if err != nil {
			return err
		}
		if b.entries.Append(p.entries); b.entries.Size() >= b.limits.sliceBytes {
			b.rows.To = p.end
			break
		}
	}
	return nil
}

// commit writes the sorted entries. It returns when all its transactions have ended.
func (b *sortedBuild) commit(ctx context.Context) (first error) {
	var mu sync.Mutex // guards next, first and the session
	next := 0
	take := func() (from, to int) {
		mu.Lock()
		defer mu.Unlock()
		if from = next; first == nil {
			next = min(next+b.limits.commitRows, b.entries.Len())
		}
		return from, next
	}
	var workers sync.WaitGroup
	for range commitsInFlight {
		workers.Go(func() {
			for from, to := take(); from < to; from, to = take() {
				seq, err := b.commitSome(ctx, from, to)
				mu.Lock()
				b.unchanged.Store(max(b.unchanged.Load(), seq))
				if b.session.written = max(b.session.written, seq); first == nil {
					first = err
				}
				mu.Unlock()
			}
		})
	}
	workers.Wait()
	return first
}

// commitSome commits the entries with the numbers [from, to), and returns the record.
func (b *sortedBuild) commitSome(ctx context.Context, from, to int) (seq uint64, err error) {
	ledger := b.session.db.ledger
	tx := &vault.Tx{Actor: b.session.actor}
	tx.Grow(2 + to - from)
	tx.In(record.SpaceSQL)
	tx.RequireUnchanged(b.rows.From, b.rows.To, b.unchanged.Load())
	tx.Require(b.defined.Key, record.Cond{Kind: record.AtSeq, Seq: b.defined.Seq})
	empty, absent := vault.Bytes(nil), &record.Cond{Kind: record.Absent}
	for i := from; i < to; i++ {
		key, id := b.entries.At(i)
		value, options := empty, vault.PutOptions{}
		if len(id) > 0 { // any other key ends with its row's id, and only a change of that row can write it
			options.If = absent
			if value, err = ledger.StageBytes(ctx, id, ""); err != nil {
				return 0, err
			}
		}
		tx.Put(key, value, options)
	}
	receipt, err := ledger.Commit(ctx, tx)
	if err != nil {
		return 0, err
	}
	return receipt.Seq, nil
}
