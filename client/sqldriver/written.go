package sqldriver

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"strconv"

	"graven/internal/client"
	"graven/internal/format/record"
	"graven/internal/sql"
	"graven/internal/sql/proven"
	"graven/internal/sql/syntax"
)

// changes are what the server says that statements have changed, as far as their record has to show it. Rows come and
// go within a transaction, so it is the least that must be there, and may be nothing.
type changes struct {
	defined bool // a definition was written
	moved   bool // rows may have got other keys
	some    bool // a record there is, whatever is in it
	rows    map[string]touched
}

// touched are rows of a table that the record has to write.
type touched struct {
	old   int64 // rows that were there before the transaction: their keys are written whatever becomes of them
	live  int64 // rows that are there behind the last change
	fresh bool  // there are, or were, new ones
}

func (t touched) least() int64 { return max(t.old, t.live) }

func (c changes) clone() changes {
	c.rows = maps.Clone(c.rows)
	return c
}

// add notes a statement and how many rows the server says that it changed. all is false if there may be more.
func (c *changes) add(st syntax.Statement, n int64, all bool) error {
	if c.rows == nil {
		c.rows = map[string]touched{}
	}
	switch st := st.(type) {
	case *syntax.Insert:
		if want := given(st); all && want >= 0 && n != want {
			return fmt.Errorf("%w: the server reports %d inserted rows, but the statement has %d", client.ErrLie, n, want)
		}
		if n == 0 {
			return nil
		}
		t := c.rows[st.Table.Name]
		t.fresh = true
		if st.Conflict != nil && st.Conflict.Update != nil {
			t.live, c.moved = max(t.live, n), true
		} else {
			t.live += n
		}
		c.rows[st.Table.Name] = t
	case *syntax.Update:
		if n == 0 {
			return nil
		}
		t := c.rows[st.Table.Name]
		if !c.moved && !t.fresh {
			t.old = max(t.old, n)
		}
		t.live, c.moved = max(t.live, n), true
		c.rows[st.Table.Name] = t
	case *syntax.Delete, *syntax.Truncate:
		c.some = false
		if d, is := st.(*syntax.Delete); is && n > 0 {
			t := c.rows[d.Table.Name]
			if !c.moved && !t.fresh {
				t.old += n
			}
			c.rows[d.Table.Name] = t
		}
		for name, t := range c.rows { // foreign keys may have taken others along
			t.live = 0
			c.rows[name] = t
		}
	case *syntax.Query: // a sequence keeps its numbers by itself
	default: // tables may have other names now
		c.defined = c.defined || defines(st)
		_, drops := st.(*syntax.Drop)
		c.some = !drops && (c.some || c.least() > 0)
		c.moved, c.rows = true, nil
	}
	return nil
}

// given is how many rows an INSERT has written down; -1: others decide.
func given(st *syntax.Insert) int64 {
	if st.Conflict != nil {
		return -1
	}
	if st.Query == nil {
		return 1
	}
	if v, is := st.Query.Body.(*syntax.Values); is && st.Query.Limit == nil && st.Query.Offset == nil {
		return int64(len(v.Rows))
	}
	return -1
}

// defines reports whether a statement that succeeds has changed a definition for sure.
func defines(st syntax.Statement) bool {
	switch st := st.(type) {
	case *syntax.CreateTable:
		return !st.IfNotExists
	case *syntax.CreateTableAs:
		return !st.IfNotExists
	case *syntax.CreateIndex:
		return !st.IfNotExists
	case *syntax.Drop:
		return !st.IfExists
	}
	return false
}

// least is how many rows the record has to write.
func (c changes) least() (n int64) {
	for _, t := range c.rows {
		n += t.least()
	}
	return n
}

// kept wants a proof that what was just committed is in the log, behind all that was there before: since is the first
// record that it can be.
func (c *conn) kept(ctx context.Context, since uint64, done changes) error {
	var text string
	if err := c.writer.Conn().QueryRow(ctx, "SHOW graven.record").Scan(&text); err != nil {
		return fmt.Errorf("the server reports a commit, but not its record number: %w", err)
	}
	seq, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		return fmt.Errorf("%w: the server reports %q as the number of the committed record", client.ErrLie, text)
	}
	if seq == c.written {
		if done.least() > 0 || done.defined || done.some {
			return fmt.Errorf("%w: the server reports a change, but names no record for it", client.ErrLie)
		}
		return nil
	}
	c.written = seq
	if seq < since {
		return fmt.Errorf("%w: the server reports record %d for the change, but that record is older than the change", client.ErrLie, seq)
	}
	r, err := c.client.Record(ctx, seq)
	if err == nil {
		err = c.shows(ctx, seq, r.Record.Body, done)
	}
	if err != nil {
		return fmt.Errorf("the server reports that it committed record %d, but the proof failed: %w", seq, err)
	}
	return nil
}

// shows refuses a record that cannot be of these changes.
func (c *conn) shows(ctx context.Context, seq uint64, body record.Body, done changes) error {
	t, is := body.(*record.Tx)
	if !is {
		return fmt.Errorf("%w: the record is not a transaction", client.ErrLie)
	}
	if t.Wide != nil { // its ops are elsewhere, and as much as was written: their number must do
		if least := done.least(); t.Wide.Count < uint64(least) {
			return fmt.Errorf("%w: the record has %d ops, too few for %d rows", client.ErrLie, t.Wide.Count, least)
		}
		return nil
	}
	written := func(prefix []byte) (n int64) {
		for i := range t.Ops {
			if op := &t.Ops[i]; (op.Kind == record.OpPut || op.Kind == record.OpDelete) && op.Space == record.SpaceSQL && bytes.HasPrefix(op.Key, prefix) {
				n++
			}
		}
		return n
	}
	if done.defined && written([]byte("/catalog")) == 0 {
		return fmt.Errorf("%w: the record contains no schema change", client.ErrLie)
	}
	for name, rows := range done.rows {
		least := rows.least()
		if least == 0 || c.tables[name] != nil && written(c.tables[name]) >= least {
			continue // a table's number is never given again
		}
		prefix, err := c.prefix(ctx, seq, name)
		if err != nil {
			return err
		}
		if n := written(prefix); n < least {
			return fmt.Errorf("%w: the record has %d rows of table %q, but %d were changed", client.ErrLie, n, name, least)
		}
		c.tables[name] = prefix
	}
	return nil
}

// prefix is what the keys of a table's rows begin with, by the definition that it had after a record.
func (c *conn) prefix(ctx context.Context, seq uint64, name string) ([]byte, error) {
	c.ledger.Context = ctx
	var w sql.View
	w, err := c.ledger.View().In(record.SpaceSQL).At(seq)
	if err != nil {
		return nil, err
	}
	e, err := w.Get(proven.TableKey(name))
	if err != nil {
		return nil, fmt.Errorf("table %q: %w", name, err)
	}
	text, err := w.Bytes(e)
	if err != nil {
		return nil, err
	}
	return proven.RowPrefixOf(text)
}
