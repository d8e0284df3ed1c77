package wire

import (
	"context"
	"io"

	"github.com/jackc/pgx/v5/pgproto3"

	"graven/internal/sql"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
)

// copy runs a COPY: from the client into a table, or the other way.
func (c *conn) copy(st *syntax.Copy) error {
	if err := c.may(st); err != nil {
		return err
	}
	if st.From {
		return c.copyIn(st)
	}
	return c.copyOut(st)
}

func (c *conn) copyOut(st *syntax.Copy) error {
	if st.Change != nil {
		if err := c.may(st.Change); err != nil {
			return err
		}
	}
	out, err := c.session.CopyOut(st)
	if err != nil {
		return err
	}
	defer out.Close()
	overall, codes := copyFormat(st, len(out.Columns()))
	c.out.Send(&pgproto3.CopyOutResponse{OverallFormat: overall, ColumnFormatCodes: codes})
	ctx, end := c.running()
	defer end()
	tag, err := out.Run(ctx, func(data []byte) error {
		c.out.Send(&pgproto3.CopyData{Data: data})
		return c.sent(data)
	})
	if err != nil {
		return err
	}
	c.out.Send(&pgproto3.CopyDone{})
	c.out.Send(&pgproto3.CommandComplete{CommandTag: []byte(tag)})
	return nil
}

// copyFormat is what both sides are told about the format.
func copyFormat(st *syntax.Copy, columns int) (overall byte, codes []uint16) {
	codes = make([]uint16, columns)
	if !st.Binary {
		return 0, codes
	}
	for i := range codes {
		codes[i] = 1
	}
	return 1, codes
}

// copyAhead is how many bytes are read ahead while a COPY waits for a batch. Then the client has to wait.
const copyAhead = 1 << 20

// copyIn takes rows from the client. They are one transaction, or with graven.copy_in_parts many.
func (c *conn) copyIn(st *syntax.Copy) error {
	in, err := c.session.CopyIn(st)
	if err != nil {
		return err
	}
	defer in.Close()
	overall, codes := copyFormat(st, len(in.Columns()))
	c.out.Send(&pgproto3.CopyInResponse{OverallFormat: overall, ColumnFormatCodes: codes})
	if err := c.out.Flush(); err != nil {
		return err
	}
	kept := c.kept
	defer func() { c.kept = kept }()
	data := &copyData{c: c}
	control := sql.CopyControl{Check: func() error {
		c.kept = kept + len(data.rest) // the batch has taken the other data that was counted
		return c.may(st)               // once more: the rows may have been long in coming
	}}
	// statement_timeout limits the whole COPY. The server's default limits each batch, so that a COPY can have any size.
	limit := c.session.Timeout()
	if limit == 0 {
		limit, control.BatchTimeout = forever, c.server.opts.Timeout
	}
	ctx, stop := context.WithTimeout(c.ctx, limit)
	defer c.cancellable(stop)()
	c.turn(ctx, stop)
	control.Waiting = func() func() { return c.watched(stop, copyAhead) }
	tag, err := c.tunnel.load(ctx, in, data, control)
	if err != nil {
		return in.Told(err)
	}
	c.out.Send(&pgproto3.CommandComplete{CommandTag: []byte(tag)})
	return nil
}

// copyData reads the data in the client's CopyData messages, until CopyDone.
type copyData struct {
	c    *conn
	rest []byte // of the last message
}

// Read implements [io.Reader].
func (d *copyData) Read(p []byte) (int, error) {
	for len(d.rest) == 0 {
		msg, err := d.c.receive()
		if err == io.EOF { // in the middle of a message: this is not the end of the data
			err = errGone
		}
		if err != nil {
			return 0, err
		}
		switch m := msg.(type) {
		case *pgproto3.CopyData:
			d.rest = m.Data
			d.c.kept += len(m.Data)
		case *pgproto3.CopyDone:
			return 0, io.EOF
		case *pgproto3.CopyFail:
			return 0, sqlstate.New(sqlstate.Canceled, "COPY from stdin failed: %s", m.Message)
		case *pgproto3.Flush, *pgproto3.Sync:
		default:
			return 0, sqlstate.New(sqlstate.ProtocolViolation, "unexpected message of type %T during COPY", msg)
		}
	}
	n := copy(p, d.rest)
	d.rest = d.rest[n:]
	return n, nil
}
