package sql

import (
	"bytes"
	"database/sql/driver"
	"fmt"
	"hash/maphash"
	"strings"

	"graven/internal/engine/ledger"
	"graven/internal/sql/bind"
	"graven/internal/sql/engine"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// source lets the engine read a table: its rows, by the primary key or an index.
type source struct {
	session *Session
	table   *tables.Table
	slot    int // of the session's readers: the present, or an older position
	size    rowCount
	sorted  []int // see sortable
}

// Scan implements [engine.Table].
func (s *source) Scan(plan string, args []driver.Value) (engine.Cursor, error) {
	a, r := parseAccess(plan), s.session.readers[s.slot]
	if a.index == byRowKey {
		c := &cursor{source: s, reader: r, next: noItems, stop: func() {}}
		if key, _ := args[0].(string); strings.HasPrefix(key, string(s.table.RowPrefix(0))) && len(key) <= tables.MaxKey {
			return c.single([]byte(key))
		}
		return c, nil
	}
	if a.equal == 0 && a.high == "<" && a.low == ">=" && args[1] == bind.AfterAllText && !a.ordered {
		a = access{inChunks: a.inChunks, columns: a.columns} // a pattern without a prefix: the table is faster to read than all of an index
	}
	s.countSearch(a)
	columns := s.table.ColumnsOf(a.index)
	c := &cursor{source: s, reader: r, index: a.index, skip: len(columns)}
	equal, keys, err := keySpan(s.table, a, args)
	if err != nil {
		return nil, err
	}
	from, to := keys.From, keys.To
	if bytes.Compare(from, to) >= 0 {
		c.next, c.stop = noItems, func() {}
		return c, nil
	}
	if a.single(s.table, args) {
		return c.single(equal)
	}
	c.next, c.stop = r.Walk(from, to, a.reverse, c.announce())
	switch {
	case !a.inChunks:
		return c, nil
	case a.index == 0 && !a.bounded() && !a.reverse:
		return s.inChunks(c, keys, a.columns), nil
	}
	return &wideCursor{cursor: c, access: a, keys: keys}, nil
}

func noItems() (tables.Item, error, bool) { return tables.Item{}, nil, false }

// cursor is a way through the rows. A row's document is read when a column is asked for.
type cursor struct {
	source *source
	reader *tables.Reader
	index  int
	skip   int    // how many values of an index's key stand before the row's id
	rows   []byte // what the keys of rows begin with; nil: nobody has asked
	next   func() (tables.Item, error, bool)
	stop   func()

	at      tables.Item
	loaded  bool
	members []tables.Member // of the row, if it is loaded

	// A scan of the table itself reads rows ahead. Each slice begins with the row after at.
	coming []ledger.Entry
	ahead  [][]tables.Member
	early  []tables.Member // of at, if it was read ahead
	loads  int             // rows that were loaded so far
}

// single finds one row, or one entry of a unique index, without a scan: so nobody who writes beside it is in the way.
func (c *cursor) single(key []byte) (engine.Cursor, error) {
	it, there, err := c.reader.Get(key)
	if err != nil {
		return nil, err
	}
	c.stop = func() {}
	c.next = func() (tables.Item, error, bool) {
		found := there
		there = false
		return it, nil, found
	}
	return c, nil
}

// Next implements [engine.Cursor].
func (c *cursor) Next() (bool, error) {
	if c.source.table.Encrypted() {
		return c.nextReadable()
	}
	return c.advance()
}

// advance moves to the next key.
func (c *cursor) advance() (bool, error) {
	it, err, ok := c.next()
	if err != nil || !ok {
		return false, err
	}
	if err := c.source.session.tick(); err != nil {
		return false, err
	}
	c.at, c.loaded, c.early = it, false, nil
	if len(c.coming) == 0 || it.Own != nil || !bytes.Equal(c.coming[0].Key, it.Key) {
		c.coming, c.ahead = nil, nil
		return true, nil
	}
	c.coming = c.coming[1:]
	if len(c.ahead) > 0 {
		c.early, c.ahead = c.ahead[0], c.ahead[1:]
	}
	return true, nil
}

const (
	aheadFrom      = 8       // rows after which a scan reads ahead, by as many rows as it has loaded
	rememberedRows = 1 << 17 // rows after which a scan would only push its own first rows out of the cache
)

// load reads the row that the cursor is at.
func (c *cursor) load() error {
	if c.loaded {
		return nil
	}
	if c.loads++; c.early != nil {
		c.members, c.loaded = c.early, true
		return nil
	}
	if c.loads >= aheadFrom && len(c.coming) > 0 {
		if c.members, c.loaded = c.source.table.Remembered(&c.at); c.loaded {
			return nil
		}
		c.ahead = c.reader.RowsAhead(c.source.table, c.coming[:min(len(c.coming), c.loads)], c.loads < rememberedRows)
	}
	it, err := c.row()
	if err == nil {
		c.members, err = c.reader.Row(c.source.table, it)
	}
	c.loaded = err == nil
	return err
}

// row finds the row that the cursor is at.
func (c *cursor) row() (tables.Item, error) {
	if c.index == 0 {
		return c.at, nil
	}
	key, err := c.rowKey(c.at)
	if err != nil {
		return c.at, err
	}
	it, there, err := c.reader.Get(key)
	if err != nil || !there {
		return it, fmt.Errorf("index entry %q refers to row %q, which does not exist: %w", c.at.Key, key, err)
	}
	return it, nil
}

// announce tells a view that is far away which rows the entries of an index name. In a scan of the table itself it
// notes the rows that come next.
func (c *cursor) announce() func([]ledger.Entry) error {
	if c.index == 0 {
		return func(list []ledger.Entry) error { c.coming = list; return nil }
	}
	far, ok := c.reader.View.(tables.Remote)
	if !ok {
		return nil
	}
	return func(list []ledger.Entry) error {
		keys := make([][]byte, len(list))
		for i, e := range list {
			var err error
			if keys[i], err = c.rowKey(tables.Item{Key: e.Key, Entry: e}); err != nil {
				return err
			}
		}
		far.Ahead(keys)
		return nil
	}
}

// rowKey is the key of the row that an entry is of.
func (c *cursor) rowKey(it tables.Item) ([]byte, error) {
	if c.index == 0 {
		return it.Key, nil
	}
	if c.rows == nil {
		c.rows = c.source.table.RowPrefix(0)
	}
	id := it.Key
	for range c.skip + 2 {
		_, id, _ = bytes.Cut(id, []byte(" "))
	}
	if len(id) == 0 { // it is unique: the id is its value
		var err error
		if id, err = c.reader.Text(it); err != nil {
			return nil, err
		}
	}
	return append(append(make([]byte, 0, len(c.rows)+len(id)), c.rows...), id...), nil
}

// Column implements [engine.Cursor]. Behind the columns of the table stands the key of the row.
func (c *cursor) Column(i int) (driver.Value, error) {
	if i == len(c.source.table.Columns) {
		key, err := c.rowKey(c.at)
		return string(key), err
	}
	if hidden := i - len(c.source.table.Columns) - 2; hidden == -1 { // bind.SeekColumn
		return greatest, nil
	} else if hidden >= 0 {
		v, err := c.Column(c.source.sorted[hidden])
		if v == nil {
			v = greatest
		}
		return v, err
	}
	if !c.loaded {
		if err := c.load(); err != nil {
			return nil, err
		}
	}
	return engineValue(c.source.table.Columns[i].Typ, c.members[i])
}

// greatest comes after every number, text and UUID in the engine's order.
var greatest = bytes.Repeat([]byte{0xff}, len(types.UUID{})+1)

// ids is the seed for the hashes by which other tables identify their rows.
var ids = maphash.MakeSeed()

// ID implements [engine.Cursor].
func (c *cursor) ID() (int64, error) {
	key, err := c.rowKey(c.at)
	return tables.KeyID(key), err
}

// Close implements [engine.Cursor].
func (c *cursor) Close() { c.stop() }

// fixed is a table whose rows are in memory: of the catalogue, or new ones that are looked at before they are written.
type fixed struct {
	types []types.Type
	rows  func() ([][]any, error)
}

// Choose implements [engine.Table].
func (f *fixed) Choose(engine.Question) engine.Choice { return engine.Choice{Rows: 100, Cost: 100} }

// Scan implements [engine.Table].
func (f *fixed) Scan(string, []driver.Value) (engine.Cursor, error) {
	rows, err := f.rows()
	return &fixedCursor{fixed: f, rows: rows, at: -1}, err
}

type fixedCursor struct {
	fixed *fixed
	rows  [][]any
	at    int
}

func (c *fixedCursor) Next() (bool, error) { c.at++; return c.at < len(c.rows), nil }
func (c *fixedCursor) Column(i int) (driver.Value, error) {
	return bind.ToEngine(c.fixed.types[i], c.rows[c.at][i]), nil
}
func (c *fixedCursor) ID() (int64, error) { return int64(c.at), nil }
func (c *fixedCursor) Close()             {}
