package sql

import (
	"context"
	"errors"
	"maps"
	"strconv"
	"strings"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/errreason"
	"graven/internal/format/record"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
	"graven/internal/util/fence"
)

// commit makes what a reader holds a record of the ledger, behind those who have claimed any of it.
func (s *Session) commit(ctx context.Context, r *tables.Reader) error {
	err := s.giveWay(ctx, func(o claim) bool { return o.reads.Meets(maps.Keys(r.Writes)) })
	if err == nil {
		r.Authorship = s.authorshipFor(r)
		err = s.submitFenced(ctx, r)
	}
	if !s.insists || !lost(err) {
		s.unclaim()
	} else if err := s.claim(ctx, r); err != nil {
		return err
	}
	if err == nil {
		s.tellWarnings(r)
		return s.onCommit(ctx)
	}
	return err
}

// submit is commit without regard to claims.
func (s *Session) submit(ctx context.Context, r *tables.Reader) error {
	return s.withTemporaries(r, func() error { return s.record(ctx, r) })
}

// record commits the permanent writes of a reader to the ledger.
func (s *Session) record(ctx context.Context, r *tables.Reader) error {
	if err := r.Readmit(); err != nil {
		return err
	}
	for {
		newest := s.db.view().In(record.SpaceSQL)
		undo, err := r.RaiseVersion(newest)
		if err == nil {
			err = s.recordOnce(ctx, r)
		}
		if !errors.Is(err, base.ErrConflict) {
			return err
		}
		// Neither another session's reservation, nor its write of the catalogue before a raise, need fail this transaction.
		now := s.db.view().In(record.SpaceSQL)
		raiseWasLate := undo != nil && differ(newest, now, []byte(tables.CatalogKey))
		if !r.PassReservations(now) && !raiseWasLate {
			return err
		}
		if undo != nil {
			undo()
		}
	}
}

// recordOnce commits the writes of a reader as one transaction.
func (s *Session) recordOnce(ctx context.Context, r *tables.Reader) error {
	tx := &vault.Tx{ClaimedActor: r.ClaimedActor, Reason: r.Reason}
	if r.WritesEarly() {
		if s.largeTries++; ctx.Err() != nil {
			return canceled(ctx)
		}
		ctx = context.WithoutCancel(ctx) // stopping halfway would leave rows in the log that nothing names
	}
	err := r.AddTo(ctx, tx, outlet{s}.Stage)
	if errors.Is(err, base.ErrConflict) {
		return s.overtaken(r, err)
	}
	if err != nil || tx.Len() == 0 {
		return err
	}
	tx.Actor = s.actor
	receipt, err := vault.OnceIn(ctx).Commit(ctx, tx, s.db.ledger.Commit)
	if errors.Is(err, errreason.Repeated) { // unlike other conflicts, it must not be retried
		return errreason.With(sqlstate.New(sqlstate.NotInState, "%v", err), errreason.Repeated)
	}
	if err == nil {
		s.written = receipt.Seq
		s.warnings.add(receipt)
	}
	if errors.Is(err, fence.ErrLost) {
		return fence.ErrLost
	}
	if errors.Is(err, base.ErrConflict) { // what is in the way may not be seen yet: who tries again is to see it
		soon, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		_ = s.db.ledger.Await(soon, r.View.Seq())
		return s.overtaken(r, err)
	}
	return tables.LedgerError(err)
}

// overtaken is the error for a transaction that others were in the way of. The ledger names one of its keys, and people
// know tables and rows.
func (s *Session) overtaken(r *tables.Reader, err error) error {
	told := tables.LedgerError(err)
	var e *sqlstate.Error
	var c *base.ConflictError
	if !errors.As(err, &c) || !errors.As(told, &e) {
		return told
	}
	if !s.db.opts.ReadCommitted {
		e.Hint += " To run transactions at READ COMMITTED instead, start the server with --sql-read-committed."
	}
	quoted, _ := strconv.QuotedPrefix(c.Key) // of a range its beginning
	key, _ := strconv.Unquote(quoted)
	known, err := s.catalogAt(r.View)
	if err != nil {
		return told
	}
	if strings.HasPrefix(key, "/") {
		e.Detail = "Another transaction has changed a definition."
	}
	for _, t := range known.Tables.All() {
		if key == string(tables.DocKey(tables.TablePrefix, t.Name)) {
			e.Detail = "Another transaction has changed the definition of table \"" + t.Name + "\"."
		}
		if number, _ := types.AppendKey(nil, types.Of(types.Int8), t.Number); !strings.HasPrefix(key, string(number)) {
			continue
		}
		e.Detail = "Another transaction has changed table \"" + t.Name + "\"."
		for _, v := range []tables.View{r.View, s.db.view()} { // it may be new, or gone
			row, err := (&writer{reader: tables.NewReader(v, false)}).row(t, []byte(key))
			if err == nil && row != nil && quoted == c.Key && t.Primary != nil && strings.HasPrefix(key, string(t.RowPrefix(0))) {
				e.Detail = "Another transaction has changed the row " + t.KeyText(t.Primary, row) + " of table \"" + t.Name + "\"."
			}
		}
	}
	return told
}
