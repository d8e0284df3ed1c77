package sql

import (
	"database/sql/driver"
	"iter"
	"slices"

	"graven/internal/engine/ledger"
	"graven/internal/sql/fastpath"
	"graven/internal/sql/tables"
)

// wideRange reads a range of the primary key or of a plain index from the chunks of the table, without a lookup for
// each row. It gives the rows that the index gives, in the same order, and a transaction depends on the same keys.
type wideRange struct {
	tables.Range
	session *Session
	reader  *tables.Reader
	view    *ledger.View
	notes   bool // the transaction depends on each row that it reads
	rowKeys int  // the place of the keys of the rows, which are read if notes is true

	rows  int  // about how many the range has
	pays  bool // see [tables.Columns.Pays]
	after int
}

// wide prepares to read some columns of a range from chunks. It returns nil if the range is narrow, or if chunks cannot
// serve the reader. For a partial or expression index, the result has all rows of the table.
func (s *source) wide(r *tables.Reader, a access, keys tables.Span, places []int, anyOrder bool) *wideRange {
	t, db := s.table, s.session.db
	view, local := r.Local(keys)
	if !local || t.Encrypted() { // kept columns would outlive an erasure
		return nil
	}
	rows, err := view.Estimate(ledger.Query{From: keys.From, To: keys.To})
	if err != nil || int(rows) <= db.fast.Threshold(rowsBeforeKeptChunks) {
		return nil
	}
	const leastShare = 512 // of the table, because a range costs a search in every chunk
	prefix := t.RowPrefix(0)
	total, known := tables.CountRows(r.View, t)
	all := tables.Span{From: prefix, To: tables.After(prefix)}
	_, local = r.Local(all)
	if !known || !local || int64(rows) < total/leastShare {
		return nil
	}
	w := &wideRange{session: s.session, reader: r, view: view, rows: int(rows), rowKeys: tables.KeyPlace(t, 0)}
	lookups := a.index != 0
	if lookups && len(t.ColumnsOf(a.index)) == 0 {
		a, keys = access{}, all
	}
	w.notes = lookups && r.Watched && !s.session.neverChecksReads()
	places = append(slices.Clone(places), tables.KeyPlace(t, a.index))
	if w.notes {
		places = append(places, w.rowKeys)
	}
	inRowOrder := a.index == 0 || a.equal == len(t.ColumnsOf(a.index))
	needsMerge := a.reverse || !inRowOrder
	w.Range = tables.Range{Table: t, Index: a.index, Keys: keys, Places: places, Lookups: lookups, Reverse: a.reverse, Unmerged: anyOrder || !needsMerge}
	w.after, w.pays = db.memo.Columns.Pays(view, &w.Range, w.rows, int(total))
	w.after = db.fast.Threshold(max(w.after, int(total/leastShare)))
	return w
}

// neverChecksReads reports whether the transaction is certain to commit nothing. Returning to a savepoint may allow
// writes again, and the session of a cursor or of a proof notes its reads for another one.
func (s *Session) neverChecksReads() bool {
	t := s.txn
	return t != nil && t.readOnly && t.asked && !s.lockless && len(t.savepoints) == 0 && t.reader.Changes == 0
}

// take asks the switches.
func (w *wideRange) take() bool {
	fast := w.session.db.fast
	return fast.Take(fastpath.Chunks) && fast.Take(fastpath.WideRange)
}

func (w *wideRange) batches() iter.Seq2[[]tables.ChunkRow, error] {
	return w.session.db.memo.Columns.Rows(w.session.ctx, w.view, &w.Range)
}

// note makes the transaction depend on a row, as a lookup does.
func (w *wideRange) note(row tables.ChunkRow) {
	key, seq := row.Chunk.Vectors[w.rowKeys].Version(row.At)
	w.reader.Depend([]byte(key), seq)
}

// wideCursor is a cursor over a range that continues in chunks once the range has proved to be wide.
type wideCursor struct {
	*cursor
	access access
	keys   tables.Span
	wide   *wideRange // nil: not yet known, or not possible
	given  int        // rows so far
	walked int        // those of them that came from the cursor

	next  func() ([]tables.ChunkRow, error, bool) // nil: rows come from the cursor
	stop  func()
	batch []tables.ChunkRow // begins with the present row
	noted bool              // the transaction depends on the present row
}

// Next implements [engine.Cursor].
func (c *wideCursor) Next() (there bool, err error) {
	if c.next == nil {
		c.tryChunks()
	}
	c.given++
	if c.next != nil {
		there, err = c.forward(1)
		if there {
			return true, c.source.session.tick()
		}
		if err == nil {
			return false, nil
		}
		c.leaveChunks()
	}
	for ; c.walked < c.given-1; c.walked++ { // the rows that came from chunks
		if _, err, there = c.cursor.next(); err != nil || !there {
			return false, err
		}
	}
	c.walked++
	return c.cursor.Next()
}

// tryChunks moves to the present row in the chunks, if it is time for that.
func (c *wideCursor) tryChunks() {
	s, fast := c.source, c.source.session.db.fast
	if c.given == fast.Threshold(rowsBeforeKeptChunks) {
		c.wide = s.wide(c.reader, c.access, c.keys, s.placesOf(c.access.columns), false)
	}
	due := c.wide != nil && c.wide.pays && c.given >= c.wide.after
	if !due || !c.wide.take() {
		return
	}
	id, err := c.cursor.ID()
	c.next, c.stop = iter.Pull2(c.wide.batches())
	there, _ := c.forward(c.given - 1) // the cursor will report an error of a row in the range
	if err != nil || !there || c.batch[0].Chunk.ID(c.batch[0].At) != id {
		c.leaveChunks()
	}
}

// forward drops n rows of the chunks, and reports whether another one follows.
func (c *wideCursor) forward(n int) (there bool, err error) {
	for n >= len(c.batch) {
		n -= len(c.batch)
		if c.batch, err, there = c.next(); err != nil || !there {
			return false, err
		}
	}
	c.batch, c.noted = c.batch[n:], false
	return true, nil
}

func (c *wideCursor) leaveChunks() {
	c.stop()
	c.next, c.wide = nil, nil
}

// Column implements [engine.Cursor].
func (c *wideCursor) Column(i int) (driver.Value, error) {
	if c.next == nil {
		return c.cursor.Column(i)
	}
	if c.wide.notes && !c.noted {
		c.wide.note(c.batch[0])
		c.noted = true
	}
	return c.source.chunkValue(c.batch[0].Chunk, c.batch[0].At, i)
}

// ID implements [engine.Cursor].
func (c *wideCursor) ID() (int64, error) {
	if c.next == nil {
		return c.cursor.ID()
	}
	return c.batch[0].Chunk.ID(c.batch[0].At), nil
}

// Close implements [engine.Cursor].
func (c *wideCursor) Close() {
	if c.next != nil {
		c.stop()
	} else if c.wide != nil {
		c.source.session.db.memo.Columns.Missed(&c.wide.Range, c.given)
	}
	c.cursor.Close()
}
