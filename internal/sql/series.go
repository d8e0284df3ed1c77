package sql

import (
	"context"
	"errors"
	"sync"

	"graven/internal/engine/vault"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/tables"
)

// Series is consecutive transactions of one session that do not wait for each other's syncs. Each is a record of its own,
// and sees the changes of those before it. It is for a program that is the only writer of its tables, and keeps a
// position: every transaction must give one row, the same for all, a value that the row never had. That row orders them.
//
// A transaction in a series commits on condition that the rows which it changes are as it saw them. A row that it only
// reads is not checked again if the series has written it.
type Series struct {
	session *Session
	reader  *tables.Reader // nil before the first cut
	cutter  tables.Series
	parts   []*seriesPart
	running sync.WaitGroup
}

// seriesPart is a transaction on its way to the ledger.
type seriesPart struct {
	placed chan struct{} // closed when no later transaction can pass this one
	seq    uint64
	err    error
}

// BeginSeries begins the first transaction of a series. Run its statements, call [Series.Cut], and so on. Always call
// [Series.End], which also frees the rows that the series keeps in memory.
func (s *Session) BeginSeries() (*Series, error) {
	if s.txn != nil {
		return nil, sqlstate.New(sqlstate.ActiveTransaction, "a series cannot begin inside a transaction block")
	}
	if err := s.Begin(); err != nil {
		return nil, err
	}
	s.txn.soft = true // its own commits are newer than its snapshot, and it has no other writer to wait for
	return &Series{session: s}, nil
}

// Cut starts to commit the statements since the last cut, and begins the next transaction.
//
// It reports false if they cannot be part of a series: one has failed, has read a range of rows, or has changed a
// definition or an encrypted table. End the series then, and run them again as an ordinary transaction.
func (q *Series) Cut(ctx context.Context) bool {
	s := q.session
	if s.txn == nil || s.txn.failed || len(s.txn.savepoints) > 0 {
		return false
	}
	var tx *vault.Tx
	if s.settle(ctx, true) == nil {
		tx = q.cutter.Cut(ctx, s.txn.reader, outlet{s}.Stage)
	}
	if tx == nil {
		s.Fail()
		return false
	}
	a := s.authorshipFor(s.txn.reader)
	tx.Actor, tx.ClaimedActor, tx.Reason, q.reader = s.actor, a.ClaimedActor, a.Reason, s.txn.reader
	q.reader.Authorship = tables.Authorship{}
	earlier, part := q.parts, &seriesPart{placed: make(chan struct{})}
	q.parts = append(q.parts, part)
	q.running.Go(func() {
		if len(earlier) > 0 {
			<-earlier[len(earlier)-1].placed
		}
		placed := sync.OnceFunc(func() { close(part.placed) })
		defer placed()
		tx.Queued = placed
		receipt, err := s.db.ledger.Commit(ctx, tx)
		if part.err = err; err == nil {
			part.seq = receipt.Seq
			s.warnings.add(receipt)
		}
	})
	return true
}

// End discards the statements since the last cut, and waits for the transactions. It returns how many of the first ones are
// durable, and the error of the next.
func (q *Series) End(ctx context.Context) (done int, err error) {
	s, written := q.session, q.session.written
	s.Fail()
	ended := s.End(ctx)
	q.running.Wait()
	for _, part := range q.parts {
		if err = tables.LedgerError(part.err); err != nil {
			break
		}
		done, s.written = done+1, part.seq
	}
	if done > 0 {
		s.tellWarnings(q.reader)
	}
	return done, errors.Join(err, ended, s.confirm(ctx, written, nil))
}
