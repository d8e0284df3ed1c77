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

// Action is a set of things that a user may do to a table, a view or a sequence.
type Action uint8

// The actions. None implies another.
const (
	ActionSelect Action = 1 << iota
	ActionInsert
	ActionUpdate
	ActionDelete // DELETE and TRUNCATE
	ActionDDL    // CREATE, ALTER and DROP
)

// RestrictedError is a guard's answer to [ToRead] and [ToWrite] for a user who has rights on tables instead of
// the entire vault. [Session.Admit] takes the rights from it. Any other caller sees a refusal. The guard must
// not change it after returning it.
type RestrictedError struct {
	// Tables holds the actions by name: "orders", "sales.orders", "sales.*" for a schema, or "*" for everything.
	Tables map[string]Action
	// Keys allows reading graven.keys.
	Keys bool
	// Proofs allows graven_prove on tables that the user may select from. A proof reveals keys of other tables.
	Proofs bool
}

func (e *RestrictedError) Error() string { return "the grant covers only some tables or actions" }

// Writes reports whether the user may change anything.
func (e *RestrictedError) Writes() bool {
	for _, actions := range e.Tables {
		if actions&^ActionSelect != 0 {
			return true
		}
	}
	return false
}

// guard is what a session asks about its user's rights.
type guard = func(ctx context.Context, what Need) error

// Guard says who is asked whether the session's user may still do something; without one he may do all.
func (s *Session) Guard(may func(ctx context.Context, what Need) error) { s.may = may }

func (s *Session) allowed(what Need) error {
	if s.may == nil {
		return nil
	}
	return tables.LedgerError(s.may(s.ctx, what))
}

// rights returns the rights to check against, or nil if there is nothing to check.
func (s *Session) rights() *RestrictedError { return nil }

// unchecked suspends the checks of table rights until resume is called. Use it only while binding a query.
func (s *Session) unchecked() (resume func()) { return func() {} }
