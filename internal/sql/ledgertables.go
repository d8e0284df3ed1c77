package sql

import (
	"bytes"
	"cmp"
	"database/sql/driver"
	"hash/maphash"
	"iter"
	"slices"
	"strings"
	"unicode/utf8"

	"graven/internal/engine/ledger"
	"graven/internal/format/record"
	"graven/internal/sql/bind"
	"graven/internal/sql/engine"
	"graven/internal/sql/fastpath"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// ledgerTable shows a part of the ledger that SQL did not write. It can be read at any position, and not be written.
type ledgerTable struct {
	columns []Column
	need    Need
	// rows yields the rows whose first column lies between two values, in the order of that column; nil: no bound.
	rows func(r *tables.Reader, from, to any, reverse bool) iter.Seq2[[]cell, error]
	// timed: the first column is a record's seq, and the second its time, so that a time gives a bound on the first.
	timed bool
	id    int // the place of a column in which no two rows are the same; events have none
}

// cell is a value of such a row, which is read when somebody asks for it.
type cell func() (any, error)

// decrypted is what a cell returns for the content of an encrypted value.
type decrypted struct{ value any }

func is(v any) cell { return func() (any, error) { return v, nil } }

// ledgerTables are in the schema graven.
var ledgerTables = map[string]*ledgerTable{
	"events": eventTable,
	"keys": {need: ToRead, rows: userKeys, id: 6, columns: []Column{
		{Name: "key", Type: types.Of(types.Text)},
		{Name: "value", Type: types.Of(types.Text)},
		{Name: "type", Type: types.Of(types.Text)},
		{Name: "size", Type: types.Of(types.Int8)},
		{Name: "version", Type: types.Of(types.Int8)},
		{Name: "seq", Type: types.Of(types.Int8)},
		{Name: "key_bytes", Type: types.Of(types.Bytea)},
		{Name: "value_bytes", Type: types.Of(types.Bytea)},
	}},
	"log": {need: ToAudit, rows: logLines, timed: true, columns: []Column{
		{Name: "seq", Type: types.Of(types.Int8)},
		{Name: "time", Type: types.Of(types.TimestampTZ)},
		{Name: "kind", Type: types.Of(types.Text)},
		{Name: "actor", Type: types.Of(types.Text)},
		{Name: "id", Type: types.Of(types.Text)},
		{Name: "line", Type: types.Of(types.JSON)},
	}},
}

// asText is what bytes are as a text; NULL if they are none.
func asText(b []byte) any {
	if !utf8.Valid(b) || bytes.IndexByte(b, 0) >= 0 {
		return nil
	}
	return string(b)
}

// userKeys are the keys that programs write without SQL.
func userKeys(r *tables.Reader, from, to any, reverse bool) iter.Seq2[[]cell, error] {
	q := ledger.Query{Reverse: reverse}
	if text, ok := from.(string); ok {
		q.From = tables.KeyBound([]byte(text))
	}
	if text, ok := to.(string); ok {
		q.To = tables.KeyBound(append([]byte(text), 0))
	}
	if r.Watched {
		r.Users = append(r.Users, tables.Span{From: q.From, To: q.To})
	}
	w := r.View.In(record.SpaceUser)
	return func(yield func([]cell, error) bool) {
		for e, err := range w.List(q) {
			if err != nil {
				yield(nil, tables.LedgerError(err))
				return
			}
			value := func(convert func([]byte) any) cell {
				return func() (any, error) {
					b, err := w.Bytes(e)
					if err == nil && wasEncrypted(&e, b) {
						return decrypted{convert(b)}, nil
					}
					return convert(b), tables.LedgerError(err)
				}
			}
			row := []cell{
				is(asText(e.Key)), value(asText), is(e.Type), is(int64(e.Size)), is(int64(e.N)), is(int64(e.Seq)),
				is(slices.Clone(e.Key)), value(func(b []byte) any { return b }),
			}
			if !yield(row, nil) {
				return
			}
		}
	}
}

// ledgerSource lets the engine read such a table.
type ledgerSource struct {
	session *Session
	table   *ledgerTable
	slot    int
	events  *bind.EventTable   // nil for other tables
	uses    *bind.KeyValueUses // only of graven.keys
}

// textColumns are the first columns of graven.keys. They are NULL for bytes that are not text.
var textColumns = []bind.Differences{bind.BytesKey, bind.BytesValue}

// notSearchable is the error for a key or a value that a search would skip in silence.
func notSearchable(column string, key []byte) error {
	what := "the value of key"
	if column == "key" {
		what = "the key"
	}
	err := sqlstate.New(sqlstate.BadBytes, "%s %.200q is not UTF-8 text, so it cannot be searched or computed with", what, key)
	err.Hint = "To leave such rows out, add AND " + column + " IS NOT NULL. The column " + column + "_bytes has their bytes."
	return err
}

// Choose implements [engine.Table].
func (s *ledgerSource) Choose(q engine.Question) engine.Choice {
	c, planOf := engine.Choice{Rows: guess}, s.plan
	if s.events != nil {
		planOf = s.eventPlan
	}
	plan := planOf(&c, q)
	if plan != nil && !s.session.db.fast.Take(fastpath.LedgerSearch) {
		plan, c = nil, engine.Choice{Rows: guess}
	}
	c.Plan, c.Cost = strings.Join(plan, " "), 4*float64(c.Rows)
	return c
}

// plan returns the words from, to, one, actor and back, and limits such as time>=.
func (s *ledgerSource) plan(c *engine.Choice, q engine.Question) (plan []string) {
	for _, x := range []struct {
		word string
		ops  []string
	}{{"one", []string{"="}}, {"from", []string{">", ">="}}, {"to", []string{"<", "<="}}} {
		i := slices.IndexFunc(q.Limits, func(l engine.Limit) bool { return l.Column == 0 && slices.Contains(x.ops, l.Op) })
		if i < 0 {
			continue
		}
		plan, c.Uses, c.Rows = append(plan, x.word), append(c.Uses, i), c.Rows/16
		if x.word == "one" {
			c.Rows = 1
			break
		}
	}
	if s.table.timed && !slices.Contains(plan, "one") {
		plan = append(plan, s.timeLimits(c, q)...)
		plan = append(plan, s.actorLimit(c, q)...)
	}
	number := s.table.columns[0].Type.IsInteger() // a key that is no text is NULL, and stands where it stands
	if len(q.Order) == 1 && q.Order[0].Column == 0 && number {
		if c.Ordered = true; q.Order[0].Desc {
			plan = append(plan, "back")
		}
	}
	return plan
}

// Scan implements [engine.Table].
func (s *ledgerSource) Scan(plan string, args []driver.Value) (engine.Cursor, error) {
	if err := s.session.allowed(s.table.need); err != nil {
		return nil, err
	}
	if slices.ContainsFunc(args, func(v driver.Value) bool { return v == nil }) { // nothing is equal to NULL, or less or greater
		return &ledgerCursor{next: func() ([]cell, error, bool) { return nil, nil, false }, stop: func() {}}, nil
	}
	if s.events != nil {
		return s.scanEvents(strings.Fields(plan), args)
	}
	var actor, from, to any
	var times []positionBound
	reverse := false
	for _, word := range strings.Fields(plan) {
		if word == "back" {
			reverse = true
			continue
		}
		v := args[0]
		args = args[1:]
		if column, op := splitPosition(word); column == "time" {
			times = append(times, positionBound{column, op, v})
			continue
		}
		switch word {
		case "actor":
			actor = v
		case "from":
			from = v
		case "one":
			from, to = v, v
		default:
			to = v
		}
	}
	r := s.session.readers[s.slot]
	if times != nil {
		var err error
		if from, to, err = withinTimes(r.View, from, to, times); err != nil {
			return nil, err
		}
	}
	c := &ledgerCursor{source: s}
	if name, byActor := actor.(string); byActor {
		c.next, c.stop = iter.Pull2(logLinesBy(s.session.ctx, r, name, from, to, reverse))
	} else {
		c.next, c.stop = iter.Pull2(s.table.rows(r, from, to, reverse))
	}
	return c, nil
}

type ledgerCursor struct {
	source *ledgerSource
	next   func() ([]cell, error, bool)
	stop   func()
	row    []cell
}

// Next implements [engine.Cursor].
func (c *ledgerCursor) Next() (there bool, err error) {
	if c.row, err, there = c.next(); err != nil || !there {
		return false, err
	}
	return true, c.source.session.tick()
}

// cell reads one value of the row, unless the statement could store it without its encryption.
func (c *ledgerCursor) cell(i int) (any, error) {
	v, err := c.row[i]()
	if content, is := v.(decrypted); is {
		return content.value, c.source.session.content.admit()
	}
	return v, err
}

// Column implements [engine.Cursor].
func (c *ledgerCursor) Column(i int) (driver.Value, error) {
	v, err := c.cell(i)
	if by := tables.Erasure(err); by != nil {
		id, err := c.row[c.source.table.id]()
		key, _ := id.([]byte)
		c.source.session.noteErased(keysTable, key, by)
		return nil, err
	}
	if uses := c.source.uses; uses != nil && i < len(textColumns) && v == nil && err == nil {
		if uses.Searched&^uses.NullTested&textColumns[i] != 0 {
			id, _ := c.row[c.source.table.id]() // it is in memory
			return nil, notSearchable(c.source.table.columns[i].Name, id.([]byte))
		}
		if textColumns[i] == bind.BytesKey {
			return nil, nil
		}
		id, err := c.ID()
		c.source.session.leftOutOf(keysTable).notText.add(id)
		return nil, err
	}
	return bind.ToEngine(c.source.table.columns[i].Type, v), err
}

// ID implements [engine.Cursor].
func (c *ledgerCursor) ID() (int64, error) {
	v, err := c.row[c.source.table.id]()
	if key, is := v.([]byte); is {
		return int64(maphash.Bytes(ids, key)), err
	}
	n, _ := v.(int64)
	return n, err
}

// Close implements [engine.Cursor].
func (c *ledgerCursor) Close() { c.stop() }

// shownTable is how the engine names a table of the schema graven.
func (b *planner) shownTable(source *ledgerSource) (text string, columns []*bind.Attribute, err error) {
	t := source.table
	var names []string
	var kinds []types.Type
	for i, c := range t.columns {
		names, kinds = append(names, "c"+itoa(i+1)), append(kinds, c.Type)
		columns = append(columns, &bind.Attribute{Name: c.Name, Typ: c.Type, Text: names[i], NotNull: i == 0 && c.Type.Kind != types.Text})
		if t == ledgerTables["keys"] && i < len(textColumns) {
			b.KeyValues = cmp.Or(b.KeyValues, &bind.KeyValueUses{})
			columns[i].Differs, source.uses = textColumns[i], b.KeyValues
			columns[i].Indexed = i == 0 // a search for a prefix must not meet other keys
		}
	}
	if t == eventTable {
		columns[eventEarliest].Hidden, columns[eventLatest].Hidden = true, true // SELECT * keeps the columns of earlier releases
		names = append(names, spanName, unreadName, needlesName)
	}
	text, err = b.readAt(source, source.slot, strings.Join(names, ","), kinds)
	return text, columns, err
}
