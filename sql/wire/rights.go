package wire

import (
	"context"
	"graven/sql"
	"graven/sql/sqlstate"
	"graven/sql/syntax"
)

// may refuses what the client may not do, or not any more.
func (c *conn) may(st syntax.Statement) error {
	if err := allowed(c.ctx, c.session, c.allowed, st); err != nil || c.reads == nil {
		return err
	}
	switch st.(type) {
	case *syntax.Set, *syntax.Begin, *syntax.Commit, *syntax.Rollback, *syntax.Discard:
		return nil // so he can say what it is for
	}
	if err := c.reads(c.ctx, c.session.Setting("graven.purpose")); err != nil {
		return sqlstate.New(sqlstate.InsufficientPrivilege, "%v", err)
	}
	return nil
}

// allowed refuses a statement that the user of a session may not run.
func allowed(ctx context.Context, s *sql.Session, may func(ctx context.Context, what sql.Need) error, st syntax.Statement) error {
	if e, named := st.(*syntax.Execute); named {
		st = s.Named(e.Name)
	}
	writes := st != nil && sql.Writes(syntax.Parsed{Statement: st})
	if _, ends := st.(*syntax.Commit); ends {
		writes = s.Writing()
	}
	what := sql.ToRead
	if writes {
		what = sql.ToWrite
	}
	if err := may(ctx, what); err != nil {
		return sqlstate.New(sqlstate.InsufficientPrivilege, "permission denied: %v", err)
	}
	return nil
}

// withRights lets [MayWrite] know who is asked.
func withRights(ctx context.Context, may func(ctx context.Context, what sql.Need) error) context.Context {
	return context.WithValue(ctx, mayKey{}, may)
}

type mayKey struct{}

// MayWrite asks once more whether the user for whom a statement runs may write. A ledger does so right before it commits:
// what was allowed when a long statement began may not be so any more.
func MayWrite(ctx context.Context) error {
	if may, ok := ctx.Value(mayKey{}).(func(ctx context.Context, what sql.Need) error); ok {
		return may(ctx, sql.ToWrite)
	}
	return nil
}
