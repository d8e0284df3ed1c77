package engine

import (
	"cmp"
	"context"
	"database/sql/driver"
	"errors"
	"io"
	"iter"
)

// Run begins to run the statement. ctx ends it at any moment. Close the rows before anything else is done with
// the connection.
func (s *Stmt) Run(ctx context.Context, args []any) (*Rows, error) {
	c := s.conn
	leave := c.enter(ctx)
	named := make([]driver.NamedValue, len(args))
	for i, a := range args {
		named[i] = driver.NamedValue{Ordinal: i + 1, Value: a}
	}
	if s.plain {
		raw, err := s.raw.(driver.StmtQueryContext).QueryContext(ctx, named)
		if err != nil {
			_ = leave() // the first error counts
			return nil, c.because(errors.Join(ctx.Err(), err))
		}
		row := make([]driver.Value, len(raw.Columns()))
		return &Rows{func() ([]driver.Value, error) { return c.step(ctx, raw, row) }, func() error { return cmp.Or(raw.Close(), leave()) }}, nil
	}
	next, stop := iter.Pull2(func(yield func([]driver.Value, error) bool) {
		var err error
		wanted := true
		ended := c.within(ctx, func() {
			var raw driver.Rows
			if raw, err = s.raw.(driver.StmtQueryContext).QueryContext(context.WithoutCancel(ctx), named); err != nil {
				err = c.because(errors.Join(ctx.Err(), err))
				return
			}
			defer raw.Close()
			row := make([]driver.Value, len(raw.Columns()))
			for wanted {
				var more []driver.Value
				if more, err = c.step(ctx, raw, row); more == nil {
					return
				}
				wanted = yield(more, nil)
			}
		})
		if err == nil {
			err = ended
		}
		if wanted && err != nil {
			yield(nil, err)
		}
	})
	return &Rows{func() ([]driver.Value, error) {
		row, err, _ := next()
		return row, err
	}, func() error { stop(); return leave() }}, nil
}

// step gets the next row; nil: there is none.
func (c *Conn) step(ctx context.Context, raw driver.Rows, row []driver.Value) ([]driver.Value, error) {
	c.made = 0
	err := raw.Next(row)
	if errors.Is(err, io.EOF) && c.fault == nil {
		return nil, nil
	}
	if err == nil {
		err = ctx.Err()
	}
	if err != nil {
		return nil, c.because(errors.Join(ctx.Err(), err))
	}
	return row, nil
}

// within runs a body so that ctx ends every statement in it. The driver only watches a context while a call runs, and a
// query is a call for each row: so all of them are made inside of another one, by a function that SQLite calls. A plain
// statement does without: it goes nowhere without moving a table, which looks at the context too.
func (c *Conn) within(ctx context.Context, body func()) (err error) {
	caller := c.caller
	if c.caller = nil; caller == nil { // a function of a statement runs another one
		if caller, err = c.raw.Prepare(c.call); err != nil {
			return err
		}
		defer caller.Close()
	} else {
		defer func() { c.caller = caller }()
	}
	c.body = body
	_, err = caller.(driver.StmtExecContext).ExecContext(ctx, nil)
	return err
}

// Rows are the rows of a statement.
type Rows struct {
	next  func() ([]driver.Value, error)
	close func() error
}

// Next returns the next row, which is good until the call after; nil: there is none.
func (r *Rows) Next() ([]driver.Value, error) { return r.next() }

// Close ends them.
func (r *Rows) Close() error { return r.close() }
