package sql

import (
	"database/sql/driver"
	"hash/maphash"
	"iter"
	"slices"

	"graven/internal/format/record"
	"graven/internal/sql/bind"
	"graven/internal/sql/engine"
	"graven/internal/sql/fastpath"
	"graven/internal/sql/lineage"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// pastRows lets the engine read what the rows of a table were: one after the other, and of those whose keys are not
// wanted none.
type pastRows struct {
	table *tables.Table
	own   []Column // what is said of a version
	last  bool     // that stands behind the columns of the table, and not before them
	keyed bool     // all versions have the keys that the table's primary key gives them
	rows  func(tables.Span) (versions, describer)
	// written is rows for at least the versions within some bounds on historyColumns. It is nil except for a history.
	written func(tables.Span, []positionBound) (versions, describer, error)
	// newest is rows in the descending order of version or seq. It is nil except for a history.
	newest func(tables.Span, lineage.Descending) (versions, describer)

	session *Session
	types   []types.Type // of all columns, in the engine's order
	size    rowCount
}

type versions = iter.Seq2[*lineage.Version, error]

// describer returns the value of one of the ledger's own columns for a version.
type describer func(v *lineage.Version, column int) (any, error)

// Choose implements [engine.Table].
func (p *pastRows) Choose(q engine.Question) engine.Choice {
	rows := 4 * p.size.of(p.session, p.table) // each row has some versions
	if !p.keyed {
		return engine.Choice{Rows: rows, Cost: 4 * float64(rows)}
	}
	if !p.last {
		q.Limits = slices.Clone(q.Limits)
		for i := range q.Limits {
			q.Limits[i].Column -= len(p.own)
		}
	}
	order := q.Order
	q.Order = nil
	a, c := accessFor(p.table, 0, p.table.Primary, true, q)
	if c.Uses != nil && !p.session.db.fast.Take(fastpath.PastByKey) {
		a, c = access{}, engine.Choice{Rows: guess}
	}
	if p.written != nil && a.equal == 0 {
		a.positions = p.positionLimits(&c, q)
	}
	if p.newest != nil && a.equal > 0 && a.equal == len(p.table.Primary) {
		a.descending = p.descending(order, q.Columns)
	}
	rows = max(scaled(c.Rows, rows), 4)
	return engine.Choice{Plan: a.String(), Uses: c.Uses, Ordered: a.descending != 0, Rows: rows, Cost: 4 * float64(rows)}
}

// descending returns the way in which the history of one row can give an order, or 0. used is [engine.Question.Columns].
func (p *pastRows) descending(order []engine.Order, used uint64) lineage.Descending {
	version := len(p.table.Columns) // the place of the first of historyColumns; seq is the second
	if len(order) != 1 || !order[0].Desc || order[0].Column != version && order[0].Column != version+1 {
		return 0
	}
	switch {
	case !p.session.db.fast.Take(fastpath.PastNewestFirst):
		return 0
	case order[0].Column == version:
		return lineage.ByNumber
	case used&(1<<min(version, 63)) != 0:
		return lineage.BySeq
	}
	return lineage.BySeqUnnumbered
}

// Scan implements [engine.Table].
func (p *pastRows) Scan(plan string, args []driver.Value) (engine.Cursor, error) {
	a := parseAccess(plan)
	_, s, err := keySpan(p.table, a, args)
	if err != nil {
		return nil, err
	}
	var rows versions
	var own describer
	if a.descending != 0 {
		rows, own = p.newest(s, a.descending)
	} else if a.positions == nil {
		rows, own = p.rows(s)
	} else if rows, own, err = p.written(s, positionBounds(a.positions, args)); err != nil {
		return nil, err
	}
	c := &pastCursor{of: p, own: own}
	c.next, c.stop = iter.Pull2(rows)
	return c, nil
}

type pastCursor struct {
	of   *pastRows
	own  describer
	next func() (*lineage.Version, error, bool)
	stop func()
	at   *lineage.Version
	id   versionID // of at as it was listed: reading one of the ledger's columns may complete it
}

// versionID tells the versions with one key apart. Both sides of a difference can have the same entry.
type versionID struct {
	seq       uint64
	operation lineage.Operation
}

// Next implements [engine.Cursor].
func (c *pastCursor) Next() (there bool, err error) {
	for {
		if c.at, err, there = c.next(); err != nil || !there {
			return false, err
		}
		by := c.at.Erased()
		if by == nil {
			c.id = versionID{c.at.Seq, c.at.Operation}
			return true, nil
		}
		if err := c.of.session.leaveOut(c.of.table, &c.at.Entry, by); err != nil {
			return false, err
		}
	}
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
		v, err := c.own(c.at, own)
		return bind.ToEngine(p.own[own].Type, v), err
	}
	v, err := c.at.Value(&p.table.Columns[i])
	return bind.ToEngine(p.table.Columns[i].Typ, v), err
}

// ID implements [engine.Cursor].
func (c *pastCursor) ID() (int64, error) {
	return int64(maphash.Bytes(ids, c.at.Entry.Key) + maphash.Comparable(ids, c.id)), nil
}

// Close implements [engine.Cursor].
func (c *pastCursor) Close() { c.stop() }

// said is a value of historyColumns. lines are records that were read.
func said(w tables.View, lines map[uint64]*record.Record, e *lineage.Version, i int) (any, error) {
	switch historyColumns[i].Name {
	case "version":
		return int64(e.N), nil
	case "seq":
		return int64(e.Seq), nil
	case "operation":
		return string(e.Operation), nil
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
