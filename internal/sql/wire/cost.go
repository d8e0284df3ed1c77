package wire

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"

	"graven/internal/sql"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/types"
	"graven/internal/util/jsontext"
)

// Estimates of what the parts of a request in JSON and of its answer take beside their text, in bytes.
const (
	requestMemory   = 160
	statementMemory = 96
	columnMemory    = 64
	valueMemory     = 24 // an argument, a row or a value in a row
	elementMemory   = 16 // of an array
)

// allowance charges a caller for the most memory that its request has used at one time.
type allowance struct {
	keep          func(bytes int) error
	used, charged int
}

// use counts memory before it is allocated. It charges in steps, so a small request is never refused.
func (a *allowance) use(bytes int) error {
	a.used += bytes
	if a.used-a.charged < countedBy {
		return nil
	}
	if err := a.keep(a.used - a.charged); err != nil {
		return err
	}
	a.charged = a.used
	return nil
}

// bodyMemory estimates what readRequests builds from a body.
func bodyMemory(body []byte) int {
	argsDepth := 2
	if bytes.HasPrefix(bytes.TrimLeft(body, " \t\r\n"), []byte("[")) {
		argsDepth++
	}
	return requestMemory*jsontext.Count(body, 1) + valueMemory*jsontext.Count(body, argsDepth)
}

// keptTrees is how many bytes of statements keep their syntax trees while they wait in a list of requests. A tree takes
// up to fifty times its text, so later requests are parsed again when they run.
const keptTrees = 256 << 10

// withoutTree drops the tree of a step, unless its kind matters before it runs.
func (st step) withoutTree(source *string, index int) step {
	_, isCopy := st.Statement.Statement.(*syntax.Copy)
	if !isCopy && needsPurpose(st.Statement.Statement) {
		st.Statement.Statement, st.source, st.index = nil, source, index
	}
	return st
}

// reparser restores the trees of steps, and keeps those of one request.
type reparser struct {
	source *string
	list   []syntax.Parsed
}

func (r *reparser) restore(st *step) error {
	if st.source == nil {
		return nil
	}
	if st.source != r.source {
		list, err := sql.Parse(*st.source)
		if err != nil {
			return err
		}
		r.source, r.list = st.source, list
	}
	st.Statement = r.list[st.index]
	return nil
}

// interruption returns the error of a request whose context has ended, or nil.
func interruption(ctx context.Context) error {
	switch err := ctx.Err(); {
	case err == nil:
		return nil
	case errors.Is(err, context.DeadlineExceeded):
		return sqlstate.New(sqlstate.Canceled, "canceling statement due to statement timeout")
	}
	return sqlstate.New(sqlstate.Canceled, "canceling statement due to user request")
}

// argument converts a parameter, and counts what it takes beyond its text.
func (a *answerer) argument(ctx context.Context, t types.Type, raw json.RawMessage) (any, error) {
	if err := interruption(ctx); err != nil {
		return nil, err
	}
	if t.Array && raw[0] == '[' {
		return a.array(ctx, t.Elem(), raw)
	}
	v, err := fromJSON(a.session, t, raw)
	if err != nil {
		return nil, err
	}
	return v, a.memory.use(max(0, types.Size(v)-len(raw)))
}

func (a *answerer) array(ctx context.Context, element types.Type, raw json.RawMessage) (any, error) {
	n := jsontext.Count(raw, 1)
	if err := a.memory.use(n * elementMemory); err != nil {
		return nil, err
	}
	in := json.NewDecoder(bytes.NewReader(raw))
	if _, err := in.Token(); err != nil {
		return nil, err
	}
	list := make([]any, 0, n)
	var part json.RawMessage
	for in.More() {
		if err := in.Decode(&part); err != nil {
			return nil, err
		}
		v, err := a.argument(ctx, element, part)
		if err != nil {
			return nil, err
		}
		list = append(list, v)
	}
	return list, nil
}

// longStatement is the length in bytes from which it pays to watch the client while its statement is planned.
const longStatement = 4 << 10

// prepare plans a statement. A long one is given up if its time is over, or the client cancels it or hangs up.
func (c *conn) prepare(st syntax.Parsed, given []types.Type) (*sql.Prepared, error) {
	if len(st.Text) < longStatement {
		return c.session.PrepareContext(c.ctx, st, given)
	}
	ctx, _, end := c.interruptible()
	defer end()
	return c.session.PrepareContext(ctx, st, given)
}
