package tables

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"graven"
	"graven/record"
	"graven/sql/sqlstate"
)

// maxFlights is how many early records are on their way at once. While the ledger syncs one, it sequences the
// next, a third is hashed and encoded, and the statement produces the rows of a fourth.
const maxFlights = 3

type keyed struct {
	key   string
	write *Write
}

// flight is an early record on its way to the ledger. Its writes stay in Reader.Writes until it has landed.
type flight struct {
	batch  []keyed // belongs to the goroutine until done is closed
	cancel context.CancelFunc
	done   chan struct{}
	seq    uint64
	err    error
}

// send starts records for all pending writes.
func (r *Reader) send() error {
	e, l := r.early, r.limits()
	if !e.spilled {
		e.spilled = true
		r.requeue()
	}
	if !r.orderUsed {
		r.dropOrder()
	}
	r.orderUsed = false
	if e.overlaps { // records in flight can pass each other
		if err := r.land(0); err != nil {
			return err
		}
	}
	pending := slices.DeleteFunc(e.pending, func(k keyed) bool { return r.Writes[k.key] != k.write })
	e.pending, e.bytes, e.overlaps = make([]keyed, 0, min(len(pending), l.BatchKeys)), 0, false
	for len(pending) > 0 {
		n := 0
		for size := 0; n < len(pending) && n < l.BatchKeys && size < l.BatchBytes; n++ {
			size += sizeOf(pending[n].key, pending[n].write)
		}
		if err := r.launch(pending[:n:n]); err != nil {
			return err
		}
		pending = pending[n:]
	}
	return e.err
}

// drain returns when all writes to reserved tables are in the ledger.
func (r *Reader) drain() error {
	if r.early == nil {
		return nil
	}
	if err := r.send(); err != nil {
		return err
	}
	return r.land(0)
}

// launch starts one record. It outlives the statement, so that the next batch of a COPY need not wait for it.
func (r *Reader) launch(batch []keyed) error {
	if err := r.land(maxFlights - 1); err != nil || len(batch) == 0 {
		return err
	}
	if r.early.err = r.Readmit(); r.early.err != nil {
		return r.early.err
	}
	out := r.Outlet
	ctx, cancel := context.WithCancel(context.WithoutCancel(out.Context()))
	f := &flight{batch: batch, cancel: cancel, done: make(chan struct{})}
	r.early.flights = append(r.early.flights, f)
	go func() {
		defer close(f.done)
		defer cancel()
		f.seq, f.err = commitBatch(ctx, out, batch)
	}()
	return nil
}

func commitBatch(ctx context.Context, out Outlet, batch []keyed) (uint64, error) {
	slices.SortFunc(batch, func(a, b keyed) int { return cmp.Compare(a.key, b.key) })
	tx := &graven.Tx{}
	tx.Grow(len(batch))
	tx.In(record.SpaceSQL)
	var key []byte
	for _, k := range batch {
		key = append(key[:0], k.key...)
		if k.write.Deleted {
			tx.Delete(key, graven.DeleteOptions{AllowAbsent: true})
			continue
		}
		c, err := k.write.content(ctx, out.Stage)
		if err != nil {
			return 0, err
		}
		tx.Put(key, c, graven.PutOptions{})
	}
	return out.Commit(ctx, tx)
}

// land waits until at most so many records are in flight. The writes of the others are read from the ledger from now on.
func (r *Reader) land(left int) error {
	e := r.early
	if e == nil {
		return nil
	}
	for e.err == nil && len(e.flights) > left {
		f := e.flights[0]
		select {
		case <-f.done:
		case <-r.Outlet.Context().Done():
			return sqlstate.New(sqlstate.Canceled, "canceling statement due to user request")
		}
		if e.flights = e.flights[1:]; f.err != nil {
			e.err = LedgerError(f.err)
			break
		}
		greatest := map[string]string{}
		maps.Copy(greatest, e.greatest)
		for i, k := range f.batch {
			if r.Writes[k.key] == k.write {
				r.remember(k.key, k.write)
				r.set(k.key, nil)
			}
			if index := IndexOf(k.key); i+1 == len(f.batch) || IndexOf(f.batch[i+1].key) != index {
				greatest[index] = max(greatest[index], k.key)
				e.changed[index] = max(e.changed[index], f.seq)
			}
		}
		e.greatest, e.ahead = greatest, r.Outlet.Newest().In(record.SpaceSQL)
		r.View = r.over(r.View)
		r.compactUndo()
	}
	return e.err
}

// Close stops the early writes of a transaction that has ended.
func (r *Reader) Close() {
	if r == nil || r.early == nil {
		return
	}
	for _, f := range r.early.flights {
		f.cancel()
		<-f.done
	}
	r.early.flights = nil
}
