package engine

import (
	"context"
	"errors"
	"io"
	"strconv"
	"strings"
)

// Local returns the value that the running statement has under a key, and creates it at the first call. The value is
// closed when that run of the statement ends. Call Local only from a function or a table of the statement.
func Local[T io.Closer](c *Conn, key any, create func() T) T {
	if v, known := c.locals[key]; known {
		return v.(T)
	}
	v := create()
	if c.locals == nil {
		c.locals = map[any]io.Closer{}
	}
	c.locals[key] = v
	return v
}

// Context returns the context of the running statement.
func (c *Conn) Context() context.Context { return c.ctx }

// enter begins a run. A function of another statement may have started it, so leave restores that statement's state.
func (c *Conn) enter(ctx context.Context) (leave func() error) {
	outer, locals := c.ctx, c.locals
	c.fault, c.made, c.ctx, c.locals = nil, 0, ctx, nil
	left := false
	return func() (err error) {
		if left {
			return nil
		}
		own := c.locals
		c.ctx, c.locals, left = outer, locals, true
		for _, v := range own {
			err = errors.Join(err, v.Close())
		}
		return err
	}
}

// Value runs a statement that reads no table and returns one value. Its error does not affect a statement that is running.
func (s *Stmt) Value(args []any) (any, error) {
	c := s.conn
	defer func(fault error, made int) { c.fault, c.made = fault, made }(c.fault, c.made)
	rows, err := s.Run(context.Background(), args)
	if err != nil {
		return nil, err
	}
	row, err := rows.Next()
	if closed := rows.Close(); err != nil || closed != nil {
		return nil, errors.Join(err, closed)
	}
	return row[0], nil
}

// Lookup returns the table that [Conn.Table] has given a name, and the declaration of its columns. It returns nil for
// any other name.
func (c *Conn) Lookup(name string) (t Table, columns string) {
	n, err := strconv.ParseInt(strings.TrimPrefix(name, "t"), 10, 64)
	if known, is := c.engine.item(n).(*table); is && err == nil {
		return known.is, known.columns
	}
	return nil, ""
}
