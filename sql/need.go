package sql

import (
	"context"

	"graven/sql/internal/tables"
)

// Need is what somebody must be allowed to, for a statement.
type Need int

// All of it is about a whole vault. ToAudit is for the records of the log, which tell who did what, and who may.
const (
	ToRead Need = iota
	ToWrite
	ToAudit
)

// Guard says who is asked whether the session's user may still do something; without one he may do all.
func (s *Session) Guard(may func(ctx context.Context, what Need) error) { s.may = may }

func (s *Session) allowed(what Need) error {
	if s.may == nil {
		return nil
	}
	return tables.LedgerError(s.may(s.ctx, what))
}
