package sql

import (
	"bytes"
	"database/sql/driver"
	"fmt"
	"hash/maphash"
	"math"
	"slices"
	"strconv"
	"strings"

	"graven"
	"graven/sql/engine"
	"graven/sql/internal/bind"
	"graven/sql/internal/tables"
	"graven/sql/types"
)

// source lets the engine read a table: its rows, by the primary key or an index.
type source struct {
	session *Session
	table   *tables.Table
	slot    int // of the session's readers: the present, or an older position
	hashed  *hashed
}

// access is a way to the rows: an index, how many of its columns are known, and what is known of the next one.
type access struct {
	index   int // number; 0: the rows themselves
	equal   int
	low     string // > or >=, or empty
	high    string // < or <=
	reverse bool
	hashes  []int // numbers of other columns whose values are known: see hashed
}

func (a access) String() string {
	text := fmt.Sprintf("%d %d %s. %s. %v", a.index, a.equal, a.low, a.high, a.reverse)
	for _, n := range a.hashes {
		text += " " + itoa(n)
	}
	return text
}

func parseAccess(text string) (a access) {
	f := strings.Fields(text)
	if len(f) < 5 {
		return a
	}
	for _, n := range f[5:] {
		if column, err := strconv.Atoi(n); err == nil { // EXPLAIN has words there
			a.hashes = append(a.hashes, column)
		}
	}
	a.index, _ = strconv.Atoi(f[0])
	a.equal, _ = strconv.Atoi(f[1])
	a.low, a.high, a.reverse = strings.TrimSuffix(f[2], "."), strings.TrimSuffix(f[3], "."), f[4] == "true"
	return a
}

// byRowKey stands in place of an index for a lookup by the hidden last column, which is the key of the row.
const byRowKey = -1

// guess is how many rows a table is thought to have: what matters is that an index is better than none.
const guess = 1 << 20

// Choose implements [engine.Table].
func (s *source) Choose(q engine.Question) engine.Choice {
	if i := slices.Index(q.Limits, engine.Limit{Column: len(s.table.Columns), Op: "="}); i >= 0 {
		return engine.Choice{Plan: access{index: byRowKey}.String(), Uses: []int{i}, Unique: true, Rows: 1, Cost: 1}
	}
	best := s.choose(0, s.table.Primary, true, q)
	for _, x := range s.table.Indexes {
		if x.Building || x.Computed() {
			continue
		}
		if c := s.choose(x.Number, x.Columns, x.Unique, q); c.Cost < best.Cost {
			best = c
		}
	}
	return best
}

func (s *source) choose(index int, columns []int, unique bool, q engine.Question) engine.Choice {
	a, c := accessFor(s.table, index, columns, unique, q)
	if missesNulls(s.table, index, c, q) {
		return engine.Choice{Cost: math.MaxFloat64}
	}
	read := c.Rows
	if !c.Unique {
		a.hashes = s.hashable(&c, q)
	}
	c.Ordered, a.reverse = s.ordered(columns, a.equal, a.low != "" || a.high != "", q.Order)
	c.Cost = float64(c.Rows) * 4
	if index != 0 {
		c.Cost *= 2 // each row is looked up besides
	}
	if len(a.hashes) > 0 { // the first time all are read
		c.Cost = c.Cost*3 + float64(read)/16
	}
	if !c.Ordered && len(q.Order) > 0 {
		c.Cost *= 1.5
	}
	c.Plan = a.String()
	return c
}

// accessFor is how an index finds rows of which something is known.
func accessFor(t *tables.Table, index int, columns []int, unique bool, q engine.Question) (a access, c engine.Choice) {
	a.index, c.Rows = index, guess
	limit := func(column int, ops ...string) int {
		return slices.IndexFunc(q.Limits, func(l engine.Limit) bool { return l.Column == column && slices.Contains(ops, l.Op) })
	}
	for _, n := range columns {
		i := limit(t.Place(n), "=", "is", "is null")
		if i < 0 {
			break
		}
		a.equal++
		c.Uses = append(c.Uses, i)
		c.Rows = max(c.Rows/64, 1)
	}
	switch {
	case a.equal == len(columns) && a.equal > 0 && unique:
		c.Rows, c.Unique = 1, !slices.ContainsFunc(c.Uses, func(i int) bool { return q.Limits[i].Op != "=" })
	case a.equal < len(columns) && t.ByNumber(columns[a.equal]).Typ.Kind != types.Enum: // keys have labels, in the order of text
		next := t.Place(columns[a.equal])
		for _, side := range []struct {
			to  *string
			ops []string
		}{{&a.low, []string{">", ">="}}, {&a.high, []string{"<", "<="}}} {
			if i := limit(next, side.ops...); i >= 0 {
				*side.to = q.Limits[i].Op
				c.Uses = append(c.Uses, i)
				c.Rows = max(c.Rows/8, 1)
			}
		}
	}
	return a, c
}

// ordered reports whether an index gives rows in an order. NULL is the greatest value there, and the least one for
// who asks, so a column that can be NULL is in no order; the one behind the equal ones cannot if it has a bound.
func (s *source) ordered(columns []int, equal int, bound bool, order []engine.Order) (ordered, reverse bool) {
	for i, o := range order {
		at := equal + i
		if at >= len(columns) || s.table.Place(columns[at]) != o.Column || s.table.Columns[o.Column].Typ.Kind == types.Enum || !s.table.Columns[o.Column].NotNull && (i > 0 || !bound) || i > 0 && o.Desc != reverse {
			return false, false
		}
		reverse = o.Desc
	}
	return true, reverse
}

// Scan implements [engine.Table].
func (s *source) Scan(plan string, args []driver.Value) (engine.Cursor, error) {
	a, r := parseAccess(plan), s.session.readers[s.slot]
	if a.index == byRowKey {
		c := &cursor{source: s, reader: r, next: inTurn(nil), stop: func() {}}
		if key, _ := args[0].(string); strings.HasPrefix(key, string(s.table.RowPrefix(0))) && len(key) <= tables.MaxKey {
			return c.single([]byte(key))
		}
		return c, nil
	}
	columns := s.table.ColumnsOf(a.index)
	c := &cursor{source: s, reader: r, index: a.index, skip: len(columns)}
	equal, keys, err := keySpan(s.table, a, args)
	if err != nil {
		return nil, err
	}
	from, to := keys.From, keys.To
	if bytes.Compare(from, to) >= 0 {
		c.next, c.stop = func() (tables.Item, error, bool) { return tables.Item{}, nil, false }, func() {}
		return c, nil
	}
	if a.equal == len(columns) && a.equal > 0 && (a.index == 0 || s.table.Unique(a.index)) {
		return c.single(equal)
	}
	known := args[len(args)-len(a.hashes):]
	if len(a.hashes) > 0 {
		here := *c // another cursor, which reads them all
		rows, ok, err := s.hash(&hashed{reader: r, changes: r.Changes, plan: plan, from: from, to: to}, a.hashes, known, func() *cursor {
			here.next, here.stop = r.Walk(from, to, a.reverse, here.announce())
			return &here
		})
		if ok || err != nil {
			c.next, c.stop = inTurn(rows), func() {}
			return c, err
		}
	}
	c.next, c.stop = r.Walk(from, to, a.reverse, c.announce())
	return c, nil
}

// keySpan is the range of keys that an access reads: they begin with equal, which is made of the values that are known.
func keySpan(t *tables.Table, a access, args []driver.Value) (equal []byte, s tables.Span, err error) {
	columns := t.ColumnsOf(a.index)
	equal = t.RowPrefix(a.index)
	add := func(key []byte, n int, arg driver.Value) ([]byte, error) {
		return types.AppendKey(key, t.ByNumber(n).Typ, bind.FromEngine(t.ByNumber(n).Typ, arg))
	}
	for i := range a.equal {
		if equal, err = add(equal, columns[i], args[i]); err != nil {
			return nil, s, err
		}
	}
	if len(equal) > tables.MaxKey { // no row has such a key
		return equal, tables.Span{From: equal, To: equal}, nil
	}
	s, args = tables.Span{From: equal, To: tables.After(equal)}, args[a.equal:]
	for _, x := range []struct {
		op string
		to *[]byte
	}{{a.low, &s.From}, {a.high, &s.To}} {
		if x.op == "" {
			continue
		}
		key, err := add(slices.Clone(equal), columns[a.equal], args[0])
		if err != nil {
			return nil, s, err
		}
		switch {
		case args[0] == nil: // nothing is above or below NULL
			key = equal
		case x.op == ">" || x.op == "<=":
			key = tables.After(key)
		}
		*x.to, args = key, args[1:]
	}
	return equal, s, nil
}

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
	coming []graven.Entry
	ahead  [][]tables.Member
	early  []tables.Member // of at, if it was read ahead
	loads  int             // rows that were loaded so far
}

// single finds one row, or one entry of a unique index, without a scan: so nobody who writes beside it is in the way.
// Entries with NULL have longer keys, and are found by one.
func (c *cursor) single(key []byte) (engine.Cursor, error) {
	it, there, err := c.reader.Get(key)
	if err != nil {
		return nil, err
	}
	if !there && c.index != 0 && bytes.Contains(key, []byte(" ~ ")) {
		c.next, c.stop = c.reader.Walk(key, tables.After(key), false, nil)
		return c, nil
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
func (c *cursor) announce() func([]graven.Entry) error {
	if c.index == 0 {
		return func(list []graven.Entry) error { c.coming = list; return nil }
	}
	far, ok := c.reader.View.(tables.Ahead)
	if !ok {
		return nil
	}
	return func(list []graven.Entry) error {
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
	if !c.loaded {
		if err := c.load(); err != nil {
			return nil, err
		}
	}
	return engineValue(c.source.table.Columns[i].Typ, c.members[i])
}

// engineValue is a member of a row as the engine has it.
func engineValue(t types.Type, m tables.Member) (driver.Value, error) {
	if !m.There {
		return nil, nil
	}
	if !t.Array && (t.IsText() || t.Kind == types.Numeric || t.Kind == types.JSONB || t.Kind == types.JSON) {
		return m.Text, nil
	}
	v, err := types.Parse(t, m.Text)
	if err != nil {
		return nil, err
	}
	return bind.ToEngine(t, v), nil
}

// ids makes numbers of keys. Two keys of one number would be taken for one row by an outer join: of a billion rows
// that happens once in tens of tables.
var ids = maphash.MakeSeed()

// ID implements [engine.Cursor].
func (c *cursor) ID() (int64, error) {
	key, err := c.rowKey(c.at)
	return int64(maphash.Bytes(ids, key)), err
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
