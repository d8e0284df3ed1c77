package sql

import (
	"errors"
	"slices"
	"strings"

	"graven/internal/format/appendonly"
	"graven/internal/format/errreason"
	"graven/internal/format/record"
	"graven/internal/sql/bind"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
)

// The rights of a restricted user are checked where the binder has found a table, so the check and the statement
// cannot disagree about what a name means. docs/operate/access.md lists the rules.

// checksRights reports whether a kind of statement is covered by these checks. Restricted users are refused all others.
func checksRights(st syntax.Statement) bool {
	all := func(list []syntax.Statement) bool {
		return !slices.ContainsFunc(list, func(st syntax.Statement) bool { return !checksRights(st) })
	}
	switch st := st.(type) {
	case *syntax.Do: // each statement in it is prepared and checked by itself
		return checksRights(st.Block)
	case *syntax.Block:
		return all(st.Statements) && !slices.ContainsFunc(st.Handlers, func(h syntax.Handler) bool { return !all(h.Statements) })
	case *syntax.If:
		return all(st.Then) && all(st.Else)
	case *syntax.Begin, *syntax.Commit, *syntax.Rollback, *syntax.Savepoint, *syntax.Release, *syntax.SetConstraints,
		*syntax.Set, *syntax.Show, *syntax.Discard, *syntax.Chore, *syntax.Fetch, *syntax.Close, *syntax.Deallocate:
		return true // they read no rows, and LOCK TABLE makes its own check
	case *syntax.Query, *syntax.Insert, *syntax.Update, *syntax.Delete, *syntax.Chain, *syntax.Copy, *syntax.Explain,
		*syntax.Declare, *syntax.Prepare, *syntax.CreateTableAs:
		return true // they are bound
	}
	return definitionCheck(st) != nil
}

func errUnrestrictedOnly() error {
	e := sqlstate.New(sqlstate.InsufficientPrivilege, "permission denied: a grant on tables does not cover this statement")
	e.Hint = "Use a grant with the roles read and append, or admin."
	return e
}

// on returns the actions that are granted on a catalogue name.
func (e *RestrictedError) on(c *tables.Catalog, name string) Action {
	schema, local := c.Split(name)
	if schema == tables.Temp {
		return ^Action(0)
	}
	return e.Tables["*"] | e.Tables[schema+".*"] | e.Tables[schema+"."+local] | e.Tables[name]
}

// require refuses a user who lacks one of some actions on a name. kind is table, view or sequence.
func (e *RestrictedError) require(c *tables.Catalog, kind, name string, actions Action) error {
	if lacks := actions &^ e.on(c, name); lacks != 0 {
		return permissionDenied(kind, c.Local(name), lacks.names(" and ")+" on "+name)
	}
	return nil
}

func permissionDenied(kind, name, needs string) *sqlstate.Error {
	e := sqlstate.New(sqlstate.InsufficientPrivilege, "permission denied for %s %s", kind, name)
	e.Hint = "This requires a grant of " + needs + "."
	return e
}

func (a Action) names(separator string) string {
	var names []string
	for i, name := range []string{"select", "insert", "update", "delete", "ddl"} {
		if a&(1<<i) != 0 {
			names = append(names, name)
		}
	}
	return strings.Join(names, separator)
}

// newestCatalog is the catalogue that grants are about, whichever position the session reads.
func (s *Session) newestCatalog() (*tables.Catalog, error) {
	return s.catalogAt(s.view().In(record.SpaceSQL))
}

// mayTable refuses a user who lacks one of some actions on a table of catalogue c, which may be an old one.
// A table that still exists is judged by its present name, so a rename cannot be undone with AS OF.
func (s *Session) mayTable(c *tables.Catalog, t *tables.Table, actions Action) error {
	rights := s.rights()
	if rights == nil {
		return nil
	}
	now, err := s.newestCatalog()
	if err != nil {
		return err
	}
	name := t.Name
	if same := now.Tables.Get(name); (same == nil || same.Identity() != t.Identity()) && !s.definedHere(t) {
		for _, other := range now.Tables.All() {
			if other.Identity() == t.Identity() {
				c, name = now, other.Name
			}
		}
	}
	return rights.require(c, "table", name, actions)
}

// definedHere reports whether t is a definition that the open transaction has written.
func (s *Session) definedHere(t *tables.Table) bool {
	return s.txn != nil && s.txn.catalog != nil && s.txn.catalog.Tables.Get(t.Name) == t &&
		s.txn.reader.Written(tables.DocKey(tables.TablePrefix, t.Name)) != nil
}

// maySelect refuses a user who may not read the rows of a table, present or past.
func (b *planner) maySelect(t *tables.Table) error {
	if t.Encrypted() && b.decrypts != nil {
		b.decrypts[t.Name] = true
	}
	b.noteSelected(t)
	return b.session.mayTable(b.Catalog, t, ActionSelect)
}

// mayRead is maySelect for a table that is about to join the scope s. The target of an UPDATE or DELETE is left
// to mayChange.
func (b *planner) mayRead(t *tables.Table, s *bind.Scope) error {
	if s.Target && len(s.Relations) == 0 {
		return nil
	}
	return b.maySelect(t)
}

// enterView refuses a user who may not select from a view. Until leave is called, the view's tables need no
// rights: whoever created the view could read them. That holds only for the view's present definition, since
// an older one may have shown more, and not for a temporary view.
func (b *planner) enterView(v *tables.ViewDef) (leave func(), err error) {
	s := b.session
	rights := s.rights()
	if rights == nil {
		return func() {}, nil
	}
	if err := rights.require(b.Catalog, "view", v.Name, ActionSelect); err != nil {
		return nil, err
	}
	now, err := s.newestCatalog()
	if err != nil {
		return nil, err
	}
	if !b.showsNoMore(v, now.Views.Get(v.Name)) {
		return func() {}, nil
	}
	return s.unchecked(), nil
}

// mayLock refuses FOR UPDATE and FOR SHARE on a table that the user may not update.
func (b *planner) mayLock(q *syntax.Query) error {
	if len(q.Locks) == 0 || b.session.rights() == nil {
		return nil
	}
	all := slices.ContainsFunc(q.Locks, func(l syntax.Locking) bool { return len(l.Of) == 0 })
	return b.mayLockIn(q.Body, q.Locks, all)
}

// mayLockIn checks the relations in x that locks name, or all of them. Subqueries in FROM are locked too.
func (b *planner) mayLockIn(x any, locks []syntax.Locking, all bool) (err error) {
	named := func(name string) bool {
		return all || slices.ContainsFunc(locks, func(l syntax.Locking) bool { return slices.Contains(l.Of, name) })
	}
	switch x := x.(type) {
	case *syntax.Query:
		return b.mayLockIn(x.Body, locks, all)
	case *syntax.Select:
		for i := 0; i < len(x.From) && err == nil; i++ {
			err = b.mayLockIn(x.From[i], locks, all)
		}
	case *syntax.Join:
		if err = b.mayLockIn(x.Left, locks, all); err == nil {
			err = b.mayLockIn(x.Right, locks, all)
		}
	case *syntax.SubQuery:
		if named(x.Alias) {
			return b.mayLockIn(x.Query, nil, true)
		}
	case *syntax.TableRef:
		if !named(x.Alias) && (x.Alias != "" || !named(x.Name.Name)) {
			return nil
		}
		name := b.session.relationName(b.Catalog, x.Name)
		if t := b.Catalog.Tables.Get(name); t != nil {
			return b.session.mayTable(b.Catalog, t, ActionUpdate)
		}
		if b.Catalog.Views.Get(name) != nil {
			return b.session.rights().require(b.Catalog, "view", name, ActionUpdate)
		}
	}
	return err
}

// maySequence refuses a user who has none of some actions on a sequence, and none on the table that owns it.
func (s *Session) maySequence(q *tables.Sequence, own, ofTable Action) error {
	rights := s.rights()
	if rights == nil {
		return nil
	}
	c, err := s.catalogNow()
	if err != nil || rights.on(c, q.Name)&own != 0 {
		return err
	}
	needs := own.names(" or ") + " on " + q.Name
	if t := c.TableNumbered(q.Table); t != nil {
		if rights.on(c, t.Name)&ofTable != 0 {
			return nil
		}
		needs += ", or of " + ofTable.names(" or ") + " on " + t.Name
	}
	return permissionDenied("sequence", c.Local(q.Name), needs)
}

// mayAdvance checks nextval. Whoever may write a table's rows may use its serial and identity columns.
func (s *Session) mayAdvance(q *tables.Sequence) error {
	return s.maySequence(q, ActionInsert|ActionUpdate, ActionInsert|ActionUpdate|ActionDDL)
}

// maySetNumber checks setval.
func (s *Session) maySetNumber(q *tables.Sequence) error {
	return s.maySequence(q, ActionUpdate|ActionDDL, ActionDDL)
}

// maySeeNumber checks reading the last value of a sequence.
func (s *Session) maySeeNumber(q *tables.Sequence) error {
	return s.maySequence(q, ActionSelect, ActionSelect)
}

// mayProve refuses a user who may not have proofs of a table's rows.
func (s *Session) mayProve(c *tables.Catalog, t *tables.Table) error {
	if err := s.mayTable(c, t, ActionSelect); err != nil {
		return err
	}
	if rights := s.rights(); rights != nil && !rights.Proofs && rights.Tables["*"]&ActionSelect == 0 {
		e := sqlstate.New(sqlstate.InsufficientPrivilege, "permission denied for proofs of table %s: a proof reveals keys of other tables", c.Local(t.Name))
		e.Hint = "This requires a grant of the role prove, or of select on all tables."
		return e
	}
	return nil
}

// Redact removes from an error the values of rows that the session's user may not select. Pass every error
// through it before showing it to a user with a [RestrictedError].
func (s *Session) Redact(err error) error {
	rights := s.rights()
	var e *sqlstate.Error
	if rights == nil || rights.Tables["*"]&ActionSelect != 0 || !errors.As(err, &e) {
		return err
	}
	if breach := (*appendonly.Breach)(nil); errors.As(err, &breach) && !breach.OfReason { // the other kind quotes no row
		bare := sqlstate.New(e.Code, "table %q is append-only", breach.Table)
		bare.Cause = errreason.AppendOnly
		return bare
	}
	// Violated constraints, conflicts, locks and damage are the errors whose details quote stored rows.
	if e.Detail == "" || !slices.Contains([]string{"23", "40", "55", "XX"}, e.Code[:2]) || s.maySeeDetail(e) {
		return err
	}
	bare := *e
	bare.Detail = ""
	return &bare
}

// maySeeDetail reports whether the user may select from all tables that a constraint error is about.
func (s *Session) maySeeDetail(e *sqlstate.Error) bool {
	c, err := s.catalogNow()
	if err != nil || c.Tables.Get(e.Table) == nil {
		return false
	}
	actions := s.rights().on(c, e.Table)
	for _, f := range c.Tables.Get(e.Table).Foreign {
		if f.Name == e.Constraint {
			actions &= s.rights().on(c, f.Table)
		}
	}
	return actions&ActionSelect != 0
}
