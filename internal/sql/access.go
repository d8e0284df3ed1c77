package sql

import (
	"bytes"
	"database/sql/driver"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"graven/internal/sql/bind"
	"graven/internal/sql/engine"
	"graven/internal/sql/fastpath"
	"graven/internal/sql/lineage"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// access is a way to the rows: an index, how many of its columns are known, and what is known of the next one.
type access struct {
	index   int // number; 0: the rows themselves
	equal   int
	low     string // > or >=, or empty
	high    string // < or <=, or notNull
	reverse bool
	ordered bool // the query needs the order of the index
	seek    bool // the last argument is that of [bind.SeekColumn]
	// inChunks is true for a scan by the engine that may continue in chunks of these columns; see [engine.Question].
	inChunks bool
	columns  uint64
	// positions are the limits on the position of a history's versions, such as seq>=. Their values come last.
	positions []string
	// descending is the order in which the versions of one row are needed, or 0.
	descending lineage.Descending
}

// notNull is an upper bound that only leaves out NULL.
const notNull = "!"

// bounded reports whether the access reads only some keys of its index.
func (a access) bounded() bool { return a.equal > 0 || a.low != "" || a.high != "" }

// single reports whether the access names one key. Entries with NULL have longer keys, also in a unique index.
func (a access) single(t *tables.Table, args []driver.Value) bool {
	if a.equal == 0 || a.equal < len(t.ColumnsOf(a.index)) {
		return false
	}
	if a.index == 0 {
		return true
	}
	return t.Unique(a.index) && !slices.Contains(args[:a.equal], nil)
}

func (a access) String() string {
	return fmt.Sprintf("%d %d %s. %s. %v %v %v %s. %v %d %d", a.index, a.equal, a.low, a.high, a.reverse, a.ordered, a.seek, strings.Join(a.positions, ","), a.inChunks, a.columns, a.descending)
}

func parseAccess(text string) (a access) {
	var f [11]string
	for i := range f {
		f[i], text, _ = strings.Cut(text, " ")
	}
	if positions := strings.TrimSuffix(f[7], "."); positions != "" {
		a.positions = strings.Split(positions, ",")
	}
	a.ordered, a.seek, a.inChunks = f[5] == "true", f[6] == "true", f[8] == "true"
	if a.inChunks {
		a.columns, _ = strconv.ParseUint(f[9], 10, 64)
	}
	descending, _ := strconv.Atoi(f[10])
	a.descending = lineage.Descending(descending)
	a.index, _ = strconv.Atoi(f[0])
	a.equal, _ = strconv.Atoi(f[1])
	a.low, a.high, a.reverse = strings.TrimSuffix(f[2], "."), strings.TrimSuffix(f[3], "."), f[4] == "true"
	return a
}

// byRowKey stands in place of an index for a lookup by the hidden last column, which is the key of the row.
const byRowKey = -1

// guess is the size of table for which indexes are compared, and the size of one whose rows cannot be counted.
const guess = 1 << 20

// Choose implements [engine.Table].
func (s *source) Choose(q engine.Question) engine.Choice {
	if i := slices.Index(q.Limits, engine.Limit{Column: len(s.table.Columns), Op: "="}); i >= 0 {
		return engine.Choice{Plan: access{index: byRowKey}.String(), Uses: []int{i}, Unique: true, Rows: 1, Cost: 1}
	}
	scanOnly := !s.maySearch()
	if scanOnly {
		q.Limits, q.Order = nil, nil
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
	if a := parseAccess(best.Plan); !best.Unique && s.chunksHave(q.Columns) {
		a.inChunks, a.columns = true, q.Columns
		best.Plan = a.String()
	}
	best.Ordered = best.Ordered && !scanOnly
	if !best.Unique {
		rows := scaled(best.Rows, s.size.of(s.session, s.table))
		best.Rows, best.Cost = rows, best.Cost*float64(rows)/float64(best.Rows)
	}
	return best
}

// maySearch reports whether a plan may use keys and their order. Only a plan that runs counts as taken.
func (s *source) maySearch() bool {
	fast := s.session.db.fast
	return fast == nil || !fast.Off[fastpath.IndexSearch]
}

// countSearch counts a scan that uses keys or their order.
func (s *source) countSearch(a access) {
	if a.bounded() || a.ordered {
		s.session.db.fast.Take(fastpath.IndexSearch)
	}
}

func (s *source) choose(index int, columns []int, unique bool, q engine.Question) engine.Choice {
	a, c := accessFor(s.table, index, columns, unique, q)
	if missesNulls(s.table, index, c, q) {
		return engine.Choice{Cost: math.MaxFloat64}
	}
	if i := slices.Index(q.Limits, engine.Limit{Column: len(s.table.Columns) + 1, Op: ">="}); i >= 0 && (a.low != "" || a.high != "") {
		a.seek, c.Uses = true, append(c.Uses, i)
	}
	c.Ordered, a.reverse = s.ordered(columns, a.equal, a.low != "" || a.high != "", q.Order)
	c.Cost = float64(c.Rows) * 4
	if index != 0 {
		c.Cost *= 2 // each row is looked up besides
	}
	a.ordered = c.Ordered && len(q.Order) > 0
	if !c.Ordered && len(q.Order) > 0 {
		c.Cost *= 1.5
		if q.Order[0].Column > len(s.table.Columns) { // there is a LIMIT, which saves nothing if all rows are sorted
			c.Cost *= 3
		}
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
		if i := limit(next, "is not null"); i >= 0 && a.high == "" && len(q.Order) > 0 && q.Order[0].Column == sortedColumn(t, next) {
			a.high, c.Uses = notNull, append(c.Uses, i)
		}
	}
	return a, c
}

// ordered reports whether an index gives rows in an order. NULL is the greatest value there, and the least one for
// who asks, so a column that can be NULL is in no order; the one behind the equal ones cannot if it has a bound.
func (s *source) ordered(columns []int, equal int, bound bool, order []engine.Order) (ordered, reverse bool) {
	for i, o := range order {
		at := equal + i
		if at >= len(columns) || i > 0 && o.Desc != reverse {
			return false, false
		}
		place := s.table.Place(columns[at])
		plain := place == o.Column && s.table.Columns[place].Typ.Kind != types.Enum && (s.table.Columns[place].NotNull || i == 0 && bound)
		if !plain && o.Column != sortedColumn(s.table, place) {
			return false, false
		}
		reverse = o.Desc
	}
	return true, reverse
}

// hasIndex reports whether the primary key or a plain index has a column.
func hasIndex(t *tables.Table, c *tables.Column) bool {
	return slices.Contains(t.Primary, c.Number) ||
		slices.ContainsFunc(t.Indexes, func(x tables.Index) bool { return !x.Computed() && slices.Contains(x.Columns, c.Number) })
}

// sortable returns the places of the columns that have a [bind.Attribute.Sorted]. In the engine these hidden columns
// follow the key of the row and [bind.SeekColumn].
func sortable(t *tables.Table) (places []int) {
	const most = 64
	for i := range t.Columns {
		if c := &t.Columns[i]; hasIndex(t, c) && c.Typ.Kind != types.Bytea && c.Typ.Kind != types.Enum && len(places) < most {
			places = append(places, i)
		}
	}
	return places
}

// sortedColumn returns the engine's number of the sorted form of a column, or -1.
func sortedColumn(t *tables.Table, place int) int {
	if i := slices.Index(sortable(t), place); i >= 0 {
		return len(t.Columns) + 2 + i
	}
	return -1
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
		case x.op == notNull: // NULL is the last key
		case args[0] == nil: // nothing is above or below NULL
			key = equal
		case x.op == ">" || x.op == "<=":
			key = tables.After(key)
		}
		*x.to, args = key, args[1:]
	}
	if a.seek {
		s, err = seek(t, columns[a.equal:], equal, s, args[0].(string))
	}
	return equal, tables.Span{From: tables.KeyBound(s.From), To: tables.KeyBound(s.To)}, err
}

// seek narrows a span by a comparison of rows, as far as that names the next columns of the index in their order.
func seek(t *tables.Table, columns []int, equal []byte, s tables.Span, text string) (_ tables.Span, err error) {
	op, places, values := bind.Seek(text)
	key := slices.Clone(equal)
	for i := range min(len(columns), len(places)) {
		typ := t.ByNumber(columns[i]).Typ
		if t.Place(columns[i]) != places[i] || values[i] == nil || typ.Kind == types.Enum {
			break
		}
		if key, err = types.AppendKey(key, typ, bind.FromEngine(typ, values[i])); err != nil {
			return s, err
		}
	}
	if op == ">=" && bytes.Compare(key, s.From) > 0 {
		s.From = key
	} else if after := tables.After(key); op == "<=" && bytes.Compare(after, s.To) < 0 {
		s.To = after
	}
	return s, nil
}
