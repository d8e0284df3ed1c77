package sql

import (
	"context"
	"errors"
	"maps"

	"graven/internal/engine/base"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
)

// Need is what somebody must be allowed to, for a statement.
type Need int

// All of it is about a whole vault. ToAudit is for the records of the log, which tell who did what, and who may.
const (
	ToRead Need = iota
	ToWrite
	ToAudit
	// ToMonitor is for the rights and the statements of other users, and ToManage for ending their sessions. A guard
	// is asked about these only if [Options.Users] is set. Otherwise they are refused.
	ToMonitor
	ToManage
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

func (e *RestrictedError) equal(o *RestrictedError) bool {
	return e == o || e != nil && o != nil && e.Keys == o.Keys && e.Proofs == o.Proofs && maps.Equal(e.Tables, o.Tables)
}

type userRights struct {
	ask    func(ctx context.Context, what Need) error
	rights *RestrictedError // as of the last Admit; nil if the user is not restricted
	lifted int              // above 0 while a query is bound whose tables the user needs no rights on

	admitted context.Context // of the last Admit, because a statement has none while it is prepared
}

// Guard says who is asked whether the session's user may still do something; without one he may do all.
func (s *Session) Guard(may func(ctx context.Context, what Need) error) {
	if s.may = nil; may != nil {
		s.may = &userRights{ask: may}
	}
}

// Admit asks the guard whether the user may run a statement. Call it before preparing the statement, and before
// each run. If the guard answers with a [*RestrictedError], those rights apply until the next call: Prepare and
// Run then refuse whatever they do not cover, also in statements that were prepared earlier.
//
// A COMMIT or ROLLBACK that is refused still ends the transaction.
func (s *Session) Admit(ctx context.Context, st syntax.Statement) (err error) {
	if s.may == nil {
		return nil
	}
	defer func() {
		if err != nil {
			s.abandon(ctx, st)
		}
	}()
	if s.ctx.Err() != nil { // it was the previous statement's, and binding may ask the guard
		s.ctx = ctx
	}
	s.may.admitted = ctx
	if e, named := st.(*syntax.Execute); named {
		st = s.Named(e.Name)
	}
	writes := st != nil && Writes(syntax.Parsed{Statement: st})
	if _, ends := st.(*syntax.Commit); ends {
		writes = s.Writing()
	}
	what := ToRead
	if writes {
		what = ToWrite
	}
	var rights *RestrictedError
	if err := s.may.ask(ctx, what); errors.Is(err, base.ErrBusy) { // a replica that cannot catch up
		return tables.LedgerError(err)
	} else if err != nil && !errors.As(err, &rights) {
		return sqlstate.New(sqlstate.InsufficientPrivilege, "permission denied: %v", err)
	}
	if !rights.equal(s.may.rights) {
		s.may.rights = rights
		s.tidied++ // rights are checked when a statement is bound, so all statements must be bound again
	}
	if rights != nil && st != nil && !checksRights(st) {
		return errUnrestrictedOnly()
	}
	return nil
}

// Writes reports whether a statement may change the ledger. A COMMIT does if something before it has.
func Writes(st Statement) bool {
	switch s := st.Statement.(type) {
	case *syntax.Query:
		return takesNumbers(s)
	case *syntax.Begin, *syntax.Commit, *syntax.Rollback, *syntax.Savepoint, *syntax.Release, *syntax.Set, *syntax.SetConstraints, *syntax.Show, *syntax.Discard, *syntax.Deallocate, *syntax.Chore,
		*syntax.Declare, *syntax.Fetch, *syntax.Close:
		return false
	case *syntax.Explain:
		return s.Analyze && takesNumbers(s.Query)
	case *syntax.Prepare:
		return Writes(s.Of)
	case *syntax.Copy:
		return s.From || s.Change != nil || s.Query != nil && takesNumbers(s.Query)
	}
	return true
}

// takesNumbers reports whether a query changes a sequence.
func takesNumbers(q *syntax.Query) (found bool) {
	syntax.Walk(q, func(x any) bool {
		c, is := x.(*syntax.Call)
		found = found || is && (c.Name.Name == "nextval" || c.Name.Name == "setval")
		return !found
	})
	return found
}

// allowed asks the guard about the entire vault, while a statement runs.
func (s *Session) allowed(what Need) error {
	if s.may == nil {
		return nil
	}
	err := s.may.ask(s.ctx, what)
	var rights *RestrictedError
	switch {
	case !errors.As(err, &rights):
		return tables.LedgerError(err)
	case what == ToRead && rights.Keys, what == ToWrite && rights.Writes():
		return nil
	}
	return sqlstate.New(sqlstate.InsufficientPrivilege, "permission denied: %v", err)
}

// rights returns the rights to check against, or nil if there is nothing to check.
func (s *Session) rights() *RestrictedError {
	if s.may == nil || s.may.lifted > 0 {
		return nil
	}
	return s.may.rights
}

// unchecked suspends the checks of table rights until resume is called. Use it only while binding a query.
func (s *Session) unchecked() (resume func()) {
	if s.may == nil {
		return func() {}
	}
	s.may.lifted++
	return func() { s.may.lifted-- }
}
