package sql

import (
	"database/sql/driver"
	"fmt"
	"iter"
	"math/bits"

	"graven/internal/sql/bind"
	"graven/internal/sql/engine"
	"graven/internal/sql/fastpath"
	"graven/internal/sql/tables"
)

// A scan of a whole table begins row by row, because it may end soon. After so many rows it continues with the table's
// columns in chunks, which are several times faster to read, and are kept for the next scan.
const (
	rowsBeforeKeptChunks = 256
	rowsBeforeNewChunks  = 8192
)

// inChunks returns a cursor that continues a scan of all rows in chunks, or c itself if it cannot. columns is as in
// [engine.Question].
func (s *source) inChunks(c *cursor, keys tables.Span, columns uint64) engine.Cursor {
	w, local := c.reader.Local(keys)
	if !local || s.table.Encrypted() { // kept columns would outlive an erasure
		return c
	}
	places := s.placesOf(columns)
	kept := &s.session.db.memo.Columns
	scan := &chunkCursor{cursor: c, chunks: kept.Chunks(w, s.table, keys, places), from: rowsBeforeNewChunks}
	if kept.Has(s.table, places) {
		scan.from = rowsBeforeKeptChunks
	}
	scan.from = s.session.db.fast.Threshold(scan.from)
	return scan
}

// chunksHave reports whether chunks can serve the columns of an [engine.Question]. Of the hidden ones they serve only
// [bind.SeekColumn], which is a constant.
func (s *source) chunksHave(columns uint64) bool {
	n := len(s.table.Columns)
	return bits.Len64(columns) <= 63 && bits.Len64(columns&^(1<<(n+1))) <= n
}

// placesOf returns what the engine needs of a chunk to read such columns.
func (s *source) placesOf(columns uint64) []int {
	places := []int{tables.IDPlace(s.table)}
	for i := range s.table.Columns {
		if columns>>i&1 == 1 {
			places = append(places, i)
		}
	}
	return places
}

// chunkCursor is a cursor whose rows after the first ones come from chunks.
type chunkCursor struct {
	*cursor
	chunks iter.Seq2[*tables.Chunk, error]
	from   int // rows that come from the cursor
	given  int // rows so far

	next  func() (*tables.Chunk, error, bool) // nil: rows come from the cursor
	stop  func()
	chunk *tables.Chunk
	at    int
}

// Next implements [engine.Cursor].
func (c *chunkCursor) Next() (bool, error) {
	c.given++
	if c.given == c.from+1 && c.source.session.db.fast.Take(fastpath.Chunks) {
		c.next, c.stop = iter.Pull2(c.chunks)
		c.chunk, c.at = &tables.Chunk{}, c.from-1
	}
	if c.next == nil {
		return c.cursor.Next()
	}
	for c.at++; c.at >= c.chunk.Rows; {
		chunk, err, there := c.next()
		if err != nil {
			return c.resumeByRows()
		}
		if !there {
			return false, nil
		}
		c.chunk, c.at = chunk, c.at-c.chunk.Rows
	}
	return true, c.source.session.tick()
}

// resumeByRows continues after a chunk could not be read. The query may end before the row that is the cause.
func (c *chunkCursor) resumeByRows() (there bool, err error) {
	c.stop()
	c.next = nil
	c.source.session.rows -= int64(c.given - c.from - 1) // the cursor counts the rows of the chunks again
	for range c.given - c.from {
		if there, err = c.cursor.Next(); err != nil || !there {
			break
		}
	}
	return there, err
}

// Column implements [engine.Cursor].
func (c *chunkCursor) Column(i int) (driver.Value, error) {
	if c.next == nil {
		return c.cursor.Column(i)
	}
	return c.source.chunkValue(c.chunk, c.at, i)
}

// chunkValue returns column i of a row of a chunk.
func (s *source) chunkValue(chunk *tables.Chunk, row, i int) (driver.Value, error) {
	columns := s.table.Columns
	if i == len(columns)+1 { // bind.SeekColumn
		return greatest, nil
	}
	if i >= len(columns) || chunk.Vectors[i] == nil {
		return nil, fmt.Errorf("the engine reads column %d of table %q, which it has not announced", i+1, s.table.Name)
	}
	number, m := chunk.Vectors[i].At(row)
	if number != nil {
		return bind.ToEngine(columns[i].Typ, number), nil
	}
	return engineValue(columns[i].Typ, m)
}

// ID implements [engine.Cursor].
func (c *chunkCursor) ID() (int64, error) {
	if c.next == nil {
		return c.cursor.ID()
	}
	return c.chunk.ID(c.at), nil
}

// Close implements [engine.Cursor].
func (c *chunkCursor) Close() {
	if c.next != nil {
		c.stop()
	}
	c.cursor.Close()
}
