package wire

import (
	"context"
	"errors"

	"graven/internal/sql"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
)

// may refuses what the client may not do, or not any more.
func (c *conn) may(st syntax.Statement) error {
	if err := c.session.Admit(c.ctx, st); err != nil || c.reads == nil {
		if err != nil && c.expiry() != nil { // that is what interrupted a replica's catching up
			return c.ctx.Err()
		}
		return err
	}
	if !needsPurpose(st) {
		return nil
	}
	if err := c.reads(c.ctx, c.purpose.text); err != nil {
		return sqlstate.New(sqlstate.InsufficientPrivilege, "%v", err)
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
		err := may(ctx, sql.ToWrite)
		if rights := (*sql.RestrictedError)(nil); errors.As(err, &rights) {
			if rights.Writes() { // each statement was checked against the user's rights on its tables
				return nil
			}
			return sqlstate.New(sqlstate.InsufficientPrivilege, "permission denied: the grant allows no changes")
		}
		return err
	}
	return nil
}
