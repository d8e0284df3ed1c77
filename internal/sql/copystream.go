package sql

import (
	"context"
	"errors"
	"io"
	"time"

	"graven/internal/sql/copyfmt"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/types"
)

// CopyControl lets a server supervise [CopyIn.Load]. Its functions are called by the goroutine that
// called Load. The zero value supervises nothing.
type CopyControl struct {
	// Check is called before each batch, while nothing else uses the session. An error ends the COPY.
	Check func() error
	// Waiting is called when Load stops reading until a batch is done, and end before it reads again.
	Waiting func() (end func())
	// BatchTimeout limits the time that one batch may take; 0: there is no limit.
	BatchTimeout time.Duration
}

// Load inserts the rows in data, which has the format that the statement names. It reads the next
// batch while another goroutine inserts the previous one, so it holds two batches at a time, and
// data's Read must not use the session. After an error the rest of data is left unread.
func (c *CopyIn) Load(ctx context.Context, data io.Reader, control CopyControl) (tag string, err error) {
	s := c.session
	ownTransaction := s.txn == nil && !c.parts
	source := &copySource{ctx: ctx, data: data}
	reader := copyfmt.NewReader(source, c.format)

	var running chan error // nil: no batch is being inserted
	wait := func() error {
		if running == nil {
			return nil
		}
		if control.Waiting != nil {
			defer control.Waiting()()
		}
		defer func() { running = nil }()
		return <-running
	}
	defer func() {
		if _ = wait(); tag == "" { // also after a panic
			s.Fail()
			if ownTransaction {
				_ = s.End(ctx)
			}
		}
	}()
	for last := false; !last; {
		var batch []copyRow
		batch, last = c.readBatch(reader)
		if err := wait(); err != nil {
			return "", err
		}
		if source.err != nil {
			return "", source.err
		}
		if control.Check != nil {
			if err := control.Check(); err != nil {
				return "", err
			}
		}
		done, final := make(chan error, 1), last
		running = done
		go func() { done <- c.loadBatch(ctx, control.BatchTimeout, batch, final, final && ownTransaction) }()
	}
	if err := wait(); err != nil {
		return "", err
	}
	return c.tag(), nil
}

// loadBatch inserts one batch of Load, and commits the session's transaction if asked to.
func (c *CopyIn) loadBatch(ctx context.Context, timeout time.Duration, batch []copyRow, last, commit bool) (err error) {
	defer caught(&err)
	if timeout > 0 {
		var cancel func()
		ctx, cancel = context.WithTimeout(ctx, timeout)
		defer cancel()
	}
	defer func() {
		if err != nil && ctx.Err() != nil && sqlstate.Of(err) == sqlstate.Internal {
			err = canceled(ctx)
		}
	}()
	if c.parts {
		return c.commitPart(ctx, batch)
	}
	if err := c.session.Begin(); err != nil {
		return err
	}
	n, err := c.insertBatch(ctx, batch, last)
	if c.rows += n; err != nil || !commit {
		return err
	}
	return c.session.End(ctx)
}

// readBatch reads the next rows. A row that cannot be read is the last one, and carries the error.
func (c *CopyIn) readBatch(reader *copyfmt.Reader) (batch []copyRow, last bool) {
	batch = make([]copyRow, 0, c.lastBatch)
	defer func() { c.lastBatch = len(batch) }()
	for size := 0; len(batch) < c.batch && size < copyBatchBytes; {
		read, err := reader.Read()
		if errors.Is(err, io.EOF) {
			return batch, true
		}
		row := copyRow{CopyRow: CopyRow{Values: read.Values, Line: read.Line, Text: read.Text, Err: err}, start: read.Start}
		if err != nil {
			return append(batch, row), true
		}
		row.args = make([]any, len(c.types))
		for i, text := range row.Values {
			if text != nil && sessionFree(c.types[i]) {
				if v, err := c.parseAlone(c.types[i], *text); err == nil { // an error is found again, in its turn
					row.args[i] = v
					size += max(0, types.Size(v)-len(*text)) // 1e100000 takes 40 KiB
				}
			}
		}
		batch, size = append(batch, row), size+read.Size+32*len(c.types)
	}
	return batch, false
}

// sessionFree reports whether a type's input depends on no setting and on nothing in the catalogue.
func sessionFree(t types.Type) bool {
	switch t.Kind {
	case types.Bool, types.Int2, types.Int4, types.Int8, types.Float4, types.Float8, types.Numeric,
		types.Text, types.Varchar, types.Padded, types.Bytea, types.UUIDs, types.JSON, types.JSONB:
		return !t.Array
	}
	return false
}

// parseAlone converts a value without the session.
func (c *CopyIn) parseAlone(t types.Type, text string) (any, error) {
	if c.format.Binary {
		return types.ParseBinary(t, []byte(text))
	}
	return types.Parse(t, text)
}

// copySource keeps the errors of the data's source apart from errors in the data.
type copySource struct {
	ctx  context.Context
	data io.Reader
	err  error
	eof  bool
}

func (s *copySource) Read(p []byte) (n int, err error) {
	if s.err == nil && s.ctx.Err() != nil {
		s.err = canceled(s.ctx)
	}
	switch {
	case s.err != nil:
		return 0, s.err
	case s.eof: // a terminal would wait for more
		return 0, io.EOF
	}
	n, err = s.data.Read(p)
	if s.eof = errors.Is(err, io.EOF); !s.eof {
		s.err = err
	}
	return n, err
}
