package sql

import (
	"context"
	"errors"
	"maps"
	"strconv"
	"strings"
	"time"

	"graven"
	"graven/sql/sqlstate"
	"graven/sql/types"
)

// commit makes what a reader holds a record of the ledger, behind those who have claimed any of it.
func (s *Session) commit(ctx context.Context, r *reader) error {
	err := s.giveWay(ctx, func(o claim) bool { return o.reads.meets(maps.Keys(r.writes)) })
	if err == nil {
		err = s.submit(ctx, r)
	}
	if !s.insists || !lost(err) {
		s.unclaim()
	} else if err := s.claim(ctx, r); err != nil {
		return err
	}
	return err
}

// submit is commit without regard to claims.
func (s *Session) submit(ctx context.Context, r *reader) error {
	tx, err := r.transaction(func(text []byte) (graven.Content, error) { return s.db.ledger.StageBytes(ctx, text, "") })
	if err != nil || tx.Len() == 0 {
		return err
	}
	tx.Actor = s.actor
	receipt, err := s.db.ledger.Commit(ctx, tx)
	if err == nil {
		s.written = receipt.Seq
	}
	if errors.Is(err, graven.ErrConflict) { // what is in the way may not be seen yet: who tries again is to see it
		soon, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		_ = s.db.ledger.Await(soon, r.view.Seq())
		return s.overtaken(r, err)
	}
	return ledgerError(err)
}

// overtaken is the error for a transaction that others were in the way of. The ledger names one of its keys, and people
// know tables and rows.
func (s *Session) overtaken(r *reader, err error) error {
	told := ledgerError(err)
	var e *sqlstate.Error
	var c *graven.ConflictError
	if !errors.As(err, &c) || !errors.As(told, &e) {
		return told
	}
	quoted, _ := strconv.QuotedPrefix(c.Key) // of a range its beginning
	key, _ := strconv.Unquote(quoted)
	known, err := s.catalogAt(r.view)
	if err != nil {
		return told
	}
	if strings.HasPrefix(key, "/") {
		e.Detail = "Another transaction has changed a definition."
	}
	for _, t := range known.tables {
		if key == string(docKey(tablePrefix, t.Name)) {
			e.Detail = "Another transaction has changed the definition of table \"" + t.Name + "\"."
		}
		if number, _ := types.AppendKey(nil, types.Of(types.Int8), t.Number); !strings.HasPrefix(key, string(number)) {
			continue
		}
		e.Detail = "Another transaction has changed table \"" + t.Name + "\"."
		for _, v := range []View{r.view, s.db.view()} { // it may be new, or gone
			row, err := (&writer{reader: newReader(v, false)}).row(t, []byte(key))
			if err == nil && row != nil && quoted == c.Key && t.Primary != nil && strings.HasPrefix(key, string(t.rowPrefix(0))) {
				e.Detail = "Another transaction has changed the row " + t.keyText(t.Primary, row) + " of table \"" + t.Name + "\"."
			}
		}
	}
	return told
}
