package tables

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"strconv"

	"golang.org/x/sync/errgroup"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
)

// maxFlights is how many early records are on their way at once. While the ledger syncs one, it sequences the
// next, and a third is hashed and encoded.
const maxFlights = 3

// writeEarly commits the writes under reserved numbers, in key order. It leaves out deletions, because the ledger has no
// key there yet, and the rows of tables that the transaction has dropped or moved. A crash or an error from here on
// leaves keys that no definition will ever name. So a cancelled statement does not stop it.
func (r *Reader) writeEarly() error {
	e, l, out := r.early, r.limits(), r.Outlet
	defined, err := r.definedTables()
	if err != nil {
		return err
	}
	named := map[int64]bool{}
	for _, t := range defined {
		named[t.Number] = true
	}
	flights, ctx := errgroup.WithContext(context.WithoutCancel(out.Context()))
	flights.SetLimit(maxFlights)
	var batch []keyed
	size := 0
	launch := func() error {
		if err := cmp.Or(context.Cause(ctx), r.Readmit()); err != nil || len(batch) == 0 {
			return err
		}
		full := batch
		flights.Go(func() error { return commitBatch(ctx, out, r.Authorship, full) })
		batch, size = make([]keyed, 0, len(full)), 0
		return nil
	}
	for k, failed := range r.ownedWrites() {
		if err = failed; err == nil && (len(batch) >= l.BatchKeys || size >= l.BatchBytes) {
			err = launch()
		}
		if err != nil {
			break
		}
		if !k.write.Deleted && (named[numberOf(k.key)] || isCopyMark(k.key)) {
			batch, size = append(batch, k), size+sizeOf(k.key, k.write)
		}
	}
	if err == nil {
		err = launch()
	}
	err = cmp.Or(flights.Wait(), err)
	e.committed = err == nil
	return LedgerError(err)
}

// ownedWrites yields the newest write to each key under a reserved number, in key order.
func (r *Reader) ownedWrites() iter.Seq2[keyed, error] {
	return func(yield func(keyed, error) bool) {
		memory := r.sortedPending()
		if e := r.early; e.runs != nil {
			scan := e.store.Scan(e.runs, "", "", false)
			for it, more := scan.Next(); more; it, more = scan.Next() {
				overwritten := false
				for ; len(memory) > 0 && memory[0].key <= it.Key; memory = memory[1:] {
					if overwritten = memory[0].key == it.Key; !yield(memory[0], nil) {
						return
					}
				}
				if overwritten {
					continue
				}
				if w, err := e.read(it); !yield(keyed{it.Key, w}, err) {
					return
				}
			}
			if err := scan.Err(); err != nil {
				yield(keyed{}, scratchError(err))
				return
			}
		}
		for _, k := range memory {
			if !yield(k, nil) {
				return
			}
		}
	}
}

// commitBatch repeats the authorship of the last record, so that whoever reads the log finds it beside each row.
func commitBatch(ctx context.Context, out Outlet, by Authorship, batch []keyed) error {
	tx := &vault.Tx{ClaimedActor: by.ClaimedActor, Reason: by.Reason}
	tx.Grow(len(batch))
	tx.In(record.SpaceSQL)
	var key []byte
	for _, k := range batch {
		c, err := k.write.content(ctx, out.Stage)
		if err != nil {
			return err
		}
		key = append(key[:0], k.key...)
		tx.Put(key, c, vault.PutOptions{})
	}
	_, err := out.Commit(ctx, tx)
	return err
}

// conditions is the part of a [vault.Tx] that takes conditions.
type conditions interface {
	In(space byte)
	Require(key []byte, c record.Cond)
	RequireUnchanged(from, to []byte, since uint64)
}

// precheck tests conditions at a position, as the ledger will test them for the last record. It keeps the first error.
type precheck struct {
	view View
	ops  int
	err  error
}

// checkConditions returns the error with which the ledger would refuse the last record now, if it is too large or a
// condition is broken. That record writes these keys.
func (r *Reader) checkConditions(keys []string) error {
	p := &precheck{view: r.Outlet.Newest()}
	if r.addConditions(p); p.ops+len(keys) > record.MaxOps {
		return TooMany()
	}
	p.In(record.SpaceSQL)
	for _, key := range keys {
		if seq, read := r.Points[key]; read {
			p.Require([]byte(key), *condition(seq))
		}
	}
	return LedgerError(p.err)
}

func (p *precheck) In(space byte) { p.view = p.view.In(space) }

func (p *precheck) Require(key []byte, c record.Cond) {
	if p.ops++; p.err != nil {
		return
	}
	e, err := p.view.Get(key)
	switch {
	case err != nil && !errors.Is(err, base.ErrNotFound):
		p.err = err
	case (err != nil) != (c.Kind == record.Absent), c.Kind == record.AtSeq && e.Seq != c.Seq:
		p.conflict(key)
	}
}

func (p *precheck) RequireUnchanged(from, to []byte, since uint64) {
	if p.ops++; p.err != nil || since >= p.view.Seq() {
		return
	}
	then, err := p.view.At(since)
	if p.err = err; err != nil {
		return
	}
	now, _ := OnlyChanged(p.view, then)
	for e, err := range now.List(ledger.Query{From: from, To: to, Deleted: true}) {
		if p.err = err; err == nil && e.Seq > since {
			p.conflict(e.Key)
		}
		if p.err != nil {
			return
		}
	}
}

func (p *precheck) conflict(key []byte) {
	p.err = &base.ConflictError{Key: strconv.Quote(string(key)), Wanted: "no change", Found: "another version"}
}
