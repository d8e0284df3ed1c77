package sql

import (
	"context"
	"errors"
	"slices"
	"strings"

	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
)

// do runs an anonymous block in one transaction.
func (s *Session) do(ctx context.Context, st *syntax.Do) (string, error) {
	r := blockRun{ctx: ctx, session: s, source: st.Source}
	err := s.Retry(func() error { return s.atomically(ctx, func() error { return r.block(st.Block) }) })
	if e := (*sqlstate.Error)(nil); errors.As(err, &e) {
		e.At = 0 // It is a position in the body, and not in the statement.
	}
	return "DO", err
}

type blockRun struct {
	ctx     context.Context
	session *Session
	source  string
}

// blockSavepoint cannot clash with a savepoint of the client, because no name contains a zero byte.
const blockSavepoint = "\x00block"

func (r blockRun) block(b *syntax.Block) error {
	if b.Handlers == nil {
		return r.statements(b.Statements...)
	}
	if err := r.statements(&syntax.Savepoint{Name: blockSavepoint}); err != nil {
		return err
	}
	failure := r.statements(b.Statements...)
	if failure == nil {
		return r.statements(&syntax.Release{Name: blockSavepoint})
	}
	i := slices.IndexFunc(b.Handlers, func(h syntax.Handler) bool { return catches(h, sqlstate.Of(failure)) })
	err := r.statements(&syntax.Rollback{To: blockSavepoint}, &syntax.Release{Name: blockSavepoint})
	if i < 0 || err != nil {
		return failure
	}
	return r.statements(b.Handlers[i].Statements...)
}

// catches reports whether a handler takes an error. OTHERS does not take a conflict, a cancellation, damage or
// something that Graven does not support: PostgreSQL would have run the statement, so the block must not succeed.
func catches(h syntax.Handler, code string) bool {
	ordinary := slices.Contains([]string{"21", "22", "23", "2B", "3F", "42", "55"}, code[:2])
	return slices.ContainsFunc(h.Codes, func(caught string) bool {
		class, isClass := strings.CutSuffix(caught, "000")
		return caught == code || ordinary && (caught == "" || isClass && strings.HasPrefix(code, class))
	})
}

func (r blockRun) statements(list ...syntax.Statement) (err error) {
	for _, st := range list {
		switch st := st.(type) {
		case *syntax.Block:
			err = r.block(st)
		case *syntax.If:
			err = r.conditional(st)
		default:
			err = r.run(st, nil)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (r blockRun) conditional(c *syntax.If) error {
	chosen := c.Else
	err := r.run(&syntax.Query{Body: &syntax.Select{Where: c.Condition, Items: []syntax.Item{{Expr: &syntax.Const{}}}}}, func([]any) error {
		chosen = c.Then
		return nil
	})
	if err != nil {
		return err
	}
	return r.statements(chosen...)
}

// run runs one SQL statement. give is nil where the statement must return no rows.
func (r blockRun) run(st syntax.Statement, give func([]any) error) error {
	p, err := r.session.Prepare(syntax.Parsed{Statement: st, Text: r.source}, nil)
	if err != nil {
		return err
	}
	switch {
	case len(p.Params()) > 0:
		err = sqlstate.New(sqlstate.UndefinedParameter, "a DO block has no parameters")
	case give == nil && len(p.Columns()) > 0:
		err = sqlstate.New(sqlstate.Syntax, "query has no destination for result data")
	default:
		_, err = p.Run(r.ctx, nil, give)
	}
	return errors.Join(err, p.Close())
}
