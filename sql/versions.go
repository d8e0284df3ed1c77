package sql

import (
	"bytes"
	"database/sql/driver"
	"errors"
	"hash/maphash"
	"iter"
	"slices"
	"strconv"

	"graven"
	"graven/record"
	"graven/sql/engine"
	"graven/sql/internal/builtin"
	"graven/sql/internal/tables"
	"graven/sql/sqlstate"
	"graven/sql/types"
)

// pastRows lets the engine read what the rows of a table were: one after the other, and of those whose keys are not
// wanted none.
type pastRows struct {
	session *Session
	table   *tables.Table
	own     []Column // what is said of a version
	last    bool     // that stands behind the columns of the table, and not before them
	keyed   bool     // all versions have the keys that the table's primary key gives them
	rows    func(tables.Span) versions
}

type versions = iter.Seq2[*pastRow, error]

// pastRow is a row as it was.
type pastRow struct {
	view  View
	entry graven.Entry // that has what is shown
	seq   uint64       // of the version: a delete shows the one before
	era   era
	row   []any  // of the era; nil: it was not read yet
	sign  string // of a difference: - or +
	own   func(i int) (any, error)
}

// Choose implements [engine.Table].
func (p *pastRows) Choose(q engine.Question) engine.Choice {
	if !p.keyed {
		return engine.Choice{Rows: 4 * guess, Cost: 16 * guess}
	}
	if !p.last {
		q.Limits = slices.Clone(q.Limits)
		for i := range q.Limits {
			q.Limits[i].Column -= len(p.own)
		}
	}
	a, c := accessFor(p.table, 0, p.table.Primary, true, q)
	return engine.Choice{Plan: a.String(), Uses: c.Uses, Rows: 4 * c.Rows, Cost: 16 * float64(c.Rows)}
}

// Scan implements [engine.Table].
func (p *pastRows) Scan(plan string, args []driver.Value) (engine.Cursor, error) {
	_, s, err := keySpan(p.table, parseAccess(plan), args)
	if err != nil {
		return nil, err
	}
	c := &pastCursor{of: p}
	c.next, c.stop = iter.Pull2(p.rows(s))
	return c, nil
}

type pastCursor struct {
	of   *pastRows
	next func() (*pastRow, error, bool)
	stop func()
	at   *pastRow
}

// Next implements [engine.Cursor].
func (c *pastCursor) Next() (there bool, err error) {
	c.at, err, there = c.next()
	return there && err == nil, err
}

// Column implements [engine.Cursor].
func (c *pastCursor) Column(i int) (driver.Value, error) {
	p := c.of
	own := i
	if p.last {
		own -= len(p.table.Columns)
	} else {
		i -= len(p.own)
	}
	if own >= 0 && own < len(p.own) {
		v, err := c.at.own(own)
		return toEngine(p.own[own].Type, v), err
	}
	v, err := c.at.value(p.table, i)
	return toEngine(p.table.Columns[i].Typ, v), err
}

// ID implements [engine.Cursor].
func (c *pastCursor) ID() (int64, error) {
	return int64(maphash.Bytes(ids, strconv.AppendUint(slices.Clone(c.at.entry.Key), c.at.seq, 10))), nil
}

// Close implements [engine.Cursor].
func (c *pastCursor) Close() { c.stop() }

// value is what a column had, as the table has it now.
func (v *pastRow) value(t *tables.Table, i int) (any, error) {
	if v.row == nil {
		text, err := v.view.Bytes(v.entry)
		if err != nil {
			return nil, tables.LedgerError(err)
		}
		row, err := v.era.table.Values(text)
		if err == nil && v.era.keyed {
			err = v.era.table.Belongs(v.entry.Key, row)
		}
		if err != nil {
			return nil, err
		}
		v.row = row
	}
	x, was, is := v.row[i], v.era.table.Columns[i].Typ, t.Columns[i].Typ
	if x == nil || v.era.table.Columns[i].Member == t.Columns[i].Member {
		return x, nil
	}
	x, err := builtin.Convert(x, was, is, builtin.Explicitly)
	if err != nil {
		e := sqlstate.New(sqlstate.Of(err), "column %q had type %s at record %d, and its value cannot be converted to %s: %v", t.Columns[i].Name, was, v.entry.Seq, is, err)
		e.Hint = "Read it AS OF SYSTEM TIME " + itoa(int(v.entry.Seq)) + "."
		return nil, e
	}
	return x, nil
}

// era is a time in which a table's columns had the same types.
type era struct {
	since uint64
	table *tables.Table // with the columns of the present; those that had another type then are as they were
	keyed bool          // rows had the keys that the table gives them
}

// formerly is how rows that were written under an older definition are read. next is how those of the definition behind it
// are: what a column has in rows from before it was there, that one says.
func formerly(t *tables.Table, o, next *tables.Table, since uint64) era {
	e := era{since, t, t.SameKeys(o)}
	for i, c := range t.Columns {
		was := o.ByNumber(c.Number)
		if was == nil {
			was = &next.Columns[i]
		}
		if was.Member != c.Member {
			if e.table == t {
				e.table = t.Clone()
			}
			e.table.Columns[i] = *was
		}
	}
	return e
}

// eras finds how a table was defined before, the newest first. keyed: its rows have always had the keys that they would
// have now; a primary key that comes, goes or gets another type writes them anew.
func (s *Session) eras(t *tables.Table, w View) (list []era, keyed bool, err error) {
	keyed = true
	next := t
	for {
		c, err := s.catalogAt(w)
		if err != nil {
			return nil, false, err
		}
		now, first := c.TableNumbered(t.Number), uint64(0)
		if now == nil {
			break
		}
		for v, err := range w.History(tables.DocKey(tables.TablePrefix, now.Name)) {
			if errors.Is(err, graven.ErrNotFound) || err == nil && !v.Live {
				break
			}
			if err != nil {
				return nil, false, tables.LedgerError(err)
			}
			text, err := w.Bytes(v)
			if err != nil {
				return nil, false, tables.LedgerError(err)
			}
			was, err := tables.ReadTable(text)
			if err != nil {
				return nil, false, err
			}
			if was.Number != t.Number {
				break
			}
			first, keyed = v.Seq, keyed && t.SameKeys(was)
			list = append(list, formerly(t, was, next, v.Seq))
			next = list[len(list)-1].table
		}
		if w, err = w.At(first - 1); err != nil { // it may have had another name
			return nil, false, tables.LedgerError(err)
		}
	}
	return append(list, era{table: next}), keyed, nil
}

// entries yields the keys of a span, some at a time, so that nothing waits for who reads them.
func entries(w View, s tables.Span, deleted bool) iter.Seq2[graven.Entry, error] {
	return func(yield func(graven.Entry, error) bool) {
		q := graven.Query{From: s.From, To: s.To, Deleted: deleted, Limit: 256}
		for more := bytes.Compare(s.From, s.To) < 0; more; {
			var some []graven.Entry
			for e, err := range w.List(q) {
				if err != nil {
					yield(e, tables.LedgerError(err))
					return
				}
				some = append(some, e)
			}
			for _, e := range some {
				if !yield(e, nil) {
					return
				}
			}
			if more = len(some) == q.Limit; more {
				q.From = append(slices.Clone(some[len(some)-1].Key), 0)
			}
		}
	}
}

// history yields all versions of the rows of a span, each row's from the first on. What went is shown with its delete.
func (p *pastRows) history(r *tables.Reader, eras []era, s tables.Span) versions {
	if r.Watched {
		r.Read(s.From, s.To)
	}
	lines := map[uint64]*record.Record{}
	return func(yield func(*pastRow, error) bool) {
		for e, err := range entries(r.View, s, true) {
			list := []graven.Entry{e}
			if err == nil && (e.N > 1 || !e.Live) {
				list, err = p.all(r.View, e.Key)
			}
			if err == nil {
				err = p.session.tick()
			}
			if err != nil {
				yield(nil, err)
				return
			}
			for i := len(list) - 1; i >= 0; i-- {
				e, operation := list[i], "update"
				shown := e
				switch {
				case !e.Live:
					operation, shown = "delete", list[min(i+1, len(list)-1)]
				case i == len(list)-1 || !list[i+1].Live:
					operation = "insert"
				}
				at := slices.IndexFunc(eras, func(x era) bool { return x.since <= shown.Seq })
				if !yield(&pastRow{view: r.View, entry: shown, seq: e.Seq, era: eras[at], own: func(i int) (any, error) { return said(r.View, lines, e, operation, i) }}, nil) {
					return
				}
			}
		}
	}
}

// all are the versions of a key, the newest first.
func (p *pastRows) all(w View, key []byte) (list []graven.Entry, err error) {
	for v, err := range w.History(key) {
		if err != nil {
			return nil, tables.LedgerError(err)
		}
		if err := p.session.tick(); err != nil {
			return nil, err
		}
		list = append(list, v)
	}
	return list, nil
}

// said is a value of historyColumns. lines are records that were read.
func said(w View, lines map[uint64]*record.Record, e graven.Entry, operation string, i int) (any, error) {
	switch historyColumns[i].Name {
	case "version":
		return int64(e.N), nil
	case "seq":
		return int64(e.Seq), nil
	case "operation":
		return operation, nil
	}
	rec := lines[e.Seq]
	if rec == nil {
		var err error
		if rec, _, err = recordAt(w, e.Seq); err != nil {
			return nil, err
		}
		if tx, ok := rec.Body.(*record.Tx); ok { // the rest may be long
			rec = &record.Record{Time: rec.Time, Body: &record.Tx{Actor: tx.Actor}}
		}
		const most = 1 << 12
		if len(lines) == most {
			clear(lines)
		}
		lines[e.Seq] = rec
	}
	if historyColumns[i].Name == "time" {
		return types.Moment(rec.Time), nil
	}
	if tx, ok := rec.Body.(*record.Tx); ok {
		return tx.Actor, nil
	}
	return "", nil
}
