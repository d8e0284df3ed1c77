package sql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"graven/internal/sql/bind"
	"graven/internal/sql/engine"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// plan is a query as the engine runs it.
type plan struct {
	stmt    *engine.Stmt
	params  []int // for each of the engine's parameters, the index of its value among the arguments and then the offsets
	types   []types.Type
	slots   []*bind.Node // older positions that it reads
	offsets []*bind.Node // see [bind.Binder.Offsets]
	numbers []int64
}

func (p *plan) close(c *engine.Conn) error {
	if p == nil {
		return nil
	}
	if p.stmt == nil {
		return c.Forget(p.numbers)
	}
	return errors.Join(p.stmt.Close(), c.Forget(p.numbers))
}

// plan gives a query to the engine.
func (b *planner) plan(text string, columns []*bind.Attribute) (*plan, error) {
	if b.Inferring() {
		return &plan{}, nil
	}
	text, params := renumberParams(text)
	stmt, err := b.session.conn.PrepareContext(b.session.planning.context(), text)
	if err != nil {
		return nil, engineError(err, text)
	}
	p := &plan{stmt: stmt, params: params, slots: b.slots, offsets: b.Offsets, numbers: b.Numbers}
	for _, c := range columns {
		p.types = append(p.types, c.Typ)
	}
	return p, nil
}

// renumberParams numbers the parameters in a text for the engine in the order of their first use, and returns the
// index that each had. A plan that runs for every row of a statement then costs nothing for the statement's other
// parameters. A first use gets no explicit number, because the engine searches a list of all explicit ones.
func renumberParams(text string) (_ string, params []int) {
	if !strings.Contains(text, "?") {
		return text, nil
	}
	var out strings.Builder
	out.Grow(len(text))
	numbers := map[int]int{}
	for {
		i := strings.IndexAny(text, "?'")
		if i < 0 {
			return out.String() + text, params
		}
		if text[i] == '\'' { // a literal, or a part of one up to a doubled quote
			end := i + 2 + strings.IndexByte(text[i+1:], '\'')
			out.WriteString(text[:end])
			text = text[end:]
			continue
		}
		out.WriteString(text[:i+1])
		rest := strings.TrimLeft(text[i+1:], "0123456789")
		n, _ := strconv.Atoi(text[i+1 : len(text)-len(rest)]) // the binder has written it
		if text = rest; numbers[n] > 0 {
			out.WriteString(itoa(numbers[n]))
		} else {
			params = append(params, n-1)
			numbers[n] = len(params)
		}
	}
}

// moves reports whether the plan reads a position that only its parameters say.
func (p *plan) moves() bool {
	return p != nil && slices.ContainsFunc(p.slots, func(n *bind.Node) bool { return !n.IsConst })
}

// run runs a plan with a reader for the present.
func (s *Session) run(ctx context.Context, p *plan, now *tables.Reader, kinds []types.Type, args []any, give func(row []any) error) (err error) {
	defer func(readers []*tables.Reader, outer arguments) { s.readers, s.arguments = readers, outer }(s.readers, s.arguments)
	s.readers, s.arguments = []*tables.Reader{now}, arguments{kinds, args} // another plan may be running
	for _, n := range p.slots {
		at, err := n.Eval(s.env(), args)
		if err != nil {
			return err
		}
		if at == nil {
			return sqlstate.New(sqlstate.InvalidParameter, "AS OF NULL: expected a time or a record number")
		}
		w, err := s.then(types.Format(n.Typ, at))
		if err != nil {
			return err
		}
		s.readers = append(s.readers, now.At(w))
	}
	in := make([]any, len(p.params))
	for i, at := range p.params {
		if at < len(args) {
			in[i] = bind.ToEngine(kinds[at], args[at])
		} else if in[i], err = p.offsets[at-len(args)].Eval(s.env(), args); err != nil {
			return err
		}
	}
	rows, err := p.stmt.Run(ctx, in)
	if err != nil {
		return engineError(err, "")
	}
	defer func() { err = cmp.Or(err, rows.Close()) }() // after an error, Close repeats it in the engine's words
	out := make([]any, len(p.types))
	for {
		row, err := rows.Next()
		if err != nil {
			return engineError(err, "")
		}
		if row == nil {
			return nil
		}
		for i, t := range p.types {
			out[i] = bind.FromEngine(t, row[i])
		}
		if err := give(out); err != nil {
			return err
		}
	}
}

// engineError tells an error of ours, which has a code, from one of the engine, which should not be.
func engineError(err error, text string) error {
	switch {
	case errors.As(err, new(*sqlstate.Error)):
		return err
	case errors.Is(err, context.DeadlineExceeded):
		return sqlstate.New(sqlstate.Canceled, "canceling statement due to statement timeout")
	case errors.Is(err, context.Canceled):
		return sqlstate.New(sqlstate.Canceled, "canceling statement due to user request")
	case errors.Is(err, engine.ErrTempDir):
		return tempDirError()
	case errors.Is(err, engine.ErrDisk):
		return sqlstate.New(sqlstate.DiskFull, "%v", engine.ErrDisk)
	case errors.Is(err, engine.ErrMemory):
		return sqlstate.New(sqlstate.OutOfMemory, "%v", engine.ErrMemory)
	case errors.Is(err, engine.ErrLimit):
		return sqlstate.New(sqlstate.TooComplex, "%.300v", err)
	}
	e := sqlstate.New(sqlstate.Internal, "%v", err)
	e.Detail, e.Cause = fmt.Sprintf("in %.2000s", text), err
	return e
}
