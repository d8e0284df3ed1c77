package postgres

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pglogrepl"

	"graven/internal/engine/base"
	"graven/internal/format/notice"
	"graven/internal/ingest"
	"graven/internal/sql/sqlstate"
)

const (
	noLimit = pglogrepl.LSN(math.MaxUint64)
	// A batch of transactions shares its syncs. It ends after so many transactions, changes or bytes.
	batchEvents  = 128
	batchChanges = 2000
	batchBytes   = 4 << 20
	// While only unpublished tables change, the position is recorded at this interval, so that the slot can advance.
	idleEvery = 5 * time.Second
)

// followTo applies all transactions that end up to a position, and no others.
func (in *ingester) followTo(ctx context.Context, limit pglogrepl.LSN) error {
	for in.position < limit {
		if err := in.step(ctx, limit); err != nil {
			return err
		}
	}
	return nil
}

// step waits briefly for the stream, and applies what it has before limit.
func (in *ingester) step(ctx context.Context, limit pglogrepl.LSN) error {
	if time.Since(in.asked) > positionEvery {
		if err := in.checkAsynchronous(ctx); err != nil {
			return err
		}
	}
	var batch []*event
	reached := in.position
	for changes, size, wait := 0, 0, true; len(batch) < batchEvents && changes < batchChanges && size < batchBytes; wait = false {
		e, err := in.take(ctx, wait)
		if err != nil {
			return err
		}
		if e == nil {
			break
		}
		if e.commit >= limit {
			in.next, reached = e, max(reached, limit)
			break
		}
		if reached = max(reached, e.end); e.commit != 0 {
			batch, changes, size = append(batch, e), changes+len(e.changes), size+e.size
		}
	}
	if err := in.applyAll(ctx, batch); err != nil {
		return err
	}
	in.position = reached
	in.Metrics.ledgerAt(reached)
	if in.position > in.state.lsn && in.state.part == 0 && !in.Once && time.Since(in.written) > idleEvery {
		return in.recordPosition(ctx)
	}
	return nil
}

// take returns the next event, or nil if none has come.
func (in *ingester) take(ctx context.Context, wait bool) (e *event, err error) {
	if e, in.next = in.next, nil; e != nil || !wait && len(in.stream.events) == 0 {
		return e, ctx.Err()
	}
	select {
	case e = <-in.stream.events:
	case <-time.After(statusEvery):
		return nil, ctx.Err()
	}
	if e == nil {
		return nil, in.stream.err
	}
	in.stream.taken(e)
	return e, ctx.Err()
}

// recordPosition moves the cursor past WAL that has no published changes.
func (in *ingester) recordPosition(ctx context.Context) error {
	p := in.state.plan(stepState)
	if p.part == 0 {
		p.lsn = max(p.lsn, in.position)
	}
	return in.commit(ctx, p)
}

// applyAll commits each event as one ledger transaction, or as several if it must.
func (in *ingester) applyAll(ctx context.Context, batch []*event) (err error) {
	for len(batch) > 0 && err == nil {
		batch, err = in.applySome(ctx, batch)
	}
	return err
}

// applySome commits the first events, and returns the rest. It halves one that is too large.
func (in *ingester) applySome(ctx context.Context, batch []*event) ([]*event, error) {
	in.unencrypted = map[uint32]bool{}
	var plans []*plan
	var planned []*event
	var unplanned error // it is reported after the transactions before it are durable
	for s := in.state; len(batch) > 0; batch = batch[1:] {
		if batch, unplanned = in.prepare(ctx, s, batch); unplanned != nil {
			break
		} else if len(plans) == 0 {
			s = in.state
		}
		var p *plan
		if p, unplanned = in.planEvent(ctx, s, batch[0]); unplanned != nil {
			break
		} else if p != nil {
			s, plans, planned = p.state, append(plans, p), append(planned, batch[0])
		}
	}
	done, err := in.commitAll(ctx, plans)
	for _, e := range planned[:done] {
		in.count(e)
	}
	if err == nil && errors.Is(unplanned, errNotNext) {
		return batch, nil
	} else if err == nil {
		return nil, unplanned
	}
	failed, rest := planned[done], slices.Concat(planned[done:], batch)
	if misfits(err) && failed.refusals < maxRefusals { // its rows may be erased
		failed.refusals++
		return rest, nil
	}
	p := in.state.plan(stepDefinition)
	if misfits(err) {
		if err := in.suspectEmptied(ctx, p); err != nil {
			return nil, err
		}
	}
	if p.dropBrokenKey(failed, err); !p.empty() {
		return rest, in.commit(ctx, p)
	}
	if !ingest.TooLarge(err) || len(failed.changes) < 2 {
		return nil, refused(failed, err)
	}
	return splitFirst(rest, len(failed.changes)/2), nil
}

// splitFirst divides the first event after n changes.
func splitFirst(batch []*event, n int) []*event {
	if e := batch[0]; e.first == 0 && e.end != 0 {
		e.tables = map[uint32]bool{}
		for _, c := range e.changes {
			e.tables[c.relation.RelationID] = true
		}
	}
	head, tail := *batch[0], *batch[0]
	head.changes, head.end = head.changes[:n], 0
	tail.changes, tail.first = tail.changes[n:], tail.first+n
	return append([]*event{&head, &tail}, batch[1:]...)
}

// prepare makes the tables fit the first event, which it may have to divide.
func (in *ingester) prepare(ctx context.Context, after state, batch []*event) ([]*event, error) {
	e := batch[0]
	if after.part > 0 && e.commit != after.lsn || e.commit < after.lsn {
		return batch, loss(gapSlot, ingest.Errorf(base.ErrConflict, resyncHint, "the stream continues with a transaction at LSN %s, which does not follow the ledger's position %s", e.commit, after.lsn))
	}
	if known := min(after.part-e.first, len(e.changes)); known > 0 { // an earlier run has written these
		e.changes, e.first = e.changes[known:], e.first+known
	}
	if e.defined {
		return batch, nil
	}
	if n := firstUndo(e.changes); n < len(e.changes) {
		batch = splitFirst(batch, n)
		e = batch[0]
		e.undone = true
	}
	n, err := in.define(ctx, after, e)
	if err != nil {
		return batch, advise(err)
	}
	if n < len(e.changes) {
		batch = splitFirst(batch, n)
	}
	batch[0].defined = true
	return batch, nil
}

// planEvent returns the ledger transaction for an event after a state, or nil if there is nothing to write.
func (in *ingester) planEvent(ctx context.Context, after state, e *event) (*plan, error) {
	if len(e.changes) == 0 && (e.end == 0 || after.part == 0) {
		return nil, nil
	}
	p := after.plan(stepTransaction)
	p.screens, p.inserted = map[uint32]*screen{}, map[uint32]int{}
	if err := in.indexes.lend(ctx, in.db, p, e, after.step == in.state.step); err != nil {
		return nil, err
	}
	if p.xid, p.committed, p.lsn, p.part = e.xid, e.committed, e.end, 0; e.end == 0 {
		p.lsn, p.part = e.commit, e.first+len(e.changes)
		if after.part == 0 && !e.undone {
			p.notef("source transaction %d alters a table between its changes or is too large for one ledger transaction, and is written in parts; graven_ingest.consistent is false until the last", e.xid)
		}
	}
	p.last = commitID{point{p.lsn, e.committed}, e.xid}
	p.reach(e.committed)
	whole, afterErased := true, false
	for i := range e.changes {
		c := &e.changes[i]
		omit, err := in.omits(ctx, p, e, c)
		if whole = whole && !omit; err == nil && !omit {
			in.warnOfReturn(p, c, afterErased)
			err = p.apply(c)
		}
		if err != nil {
			return nil, err
		}
		afterErased = omit && c.kind == deleted
	}
	p.finishIndexes()
	if err := in.indexes.failure(); err != nil {
		in.db.Warnf("the temporary index of tables without a key has failed (%v), so each update or delete now reads its whole table; make space in $TMPDIR, and run the command again", err)
		return in.planEvent(ctx, after, e)
	}
	return p, in.attribute(ctx, p, e, whole)
}

func (in *ingester) count(e *event) {
	in.report.Changes += int64(len(e.changes))
	in.Metrics.changes.Add(float64(len(e.changes)))
	if e.end != 0 {
		in.report.Transactions++
		in.Metrics.transactions.Inc()
		in.Metrics.completeAt(e.committed)
	}
}

// refused explains why the ledger did not take a source transaction.
func refused(e *event, err error) error {
	if ingest.Temporary(err) {
		return err
	}
	var names []string
	for _, c := range e.changes {
		if name := c.relation.Namespace + "." + c.relation.RelationName; len(names) < 8 && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	what := fmt.Sprintf("source transaction %d at LSN %s, which changes %s", e.xid, e.commit, strings.Join(names, ", "))
	if misfits(err) {
		what += ", does not fit the ledger's rows"
		return &lossError{ingest.Errorf(base.ErrConflict, resyncHint, "%s: %v", what, err), gapDiffers, what}
	}
	return fmt.Errorf("%s: %w", what, advise(err))
}

func misfits(err error) bool {
	return errors.Is(err, ingest.ErrNoRow) || sqlstate.Of(err) == sqlstate.UniqueViolation
}

// advise adds what to do to an error with which Graven's SQL has refused a table or a row.
func advise(err error) error {
	switch code := sqlstate.Of(err); {
	case code == sqlstate.DuplicateTable:
		return ingest.Errorf(base.ErrConflict, "Rename or drop that table in the vault, or use another vault.", "%v", err)
	case code == sqlstate.UndefinedTable, code == sqlstate.UndefinedColumn:
		return ingest.Errorf(base.ErrConflict, "Something else has altered the table in the vault. Undo that, or use another vault.", "%v", err)
	case code == sqlstate.NotNullViolation, code == sqlstate.CheckViolation:
		return ingest.Errorf(nil, "If that is the table's subject column, give every row a data subject in the source. Then run the command with --resync.", "%v", err)
	case code == sqlstate.BadTableDefinition:
		return ingest.Errorf(nil, notice.Of("If the table is bound, change its binding with ", notice.Run("graven retention bind CLASS --table TABLE"), "; --require-subject allows another name for the subject column."), "%v", err)
	case code == sqlstate.LimitExceeded, code == sqlstate.FeatureNotSupported:
		return ingest.Errorf(nil, "Change the table or its replica identity in the source, or remove it from the publication. Then run the command with --resync.", "%v", err)
	}
	return err
}
