package sql

import (
	"database/sql/driver"
	"encoding/json"
	"errors"
	"fmt"
	"hash/maphash"
	"iter"
	"slices"
	"strings"
	"unicode/utf8"

	"graven/internal/events/eventlog"
	"graven/internal/events/eventsearch"
	"graven/internal/format/record/events"
	"graven/internal/sql/bind"
	"graven/internal/sql/engine"
	"graven/internal/sql/fastpath"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// eventTable is graven.events. It reads only the stream and the hours that a query names.
var eventTable = &ledgerTable{need: ToRead, columns: []Column{
	{Name: "time", Type: types.Of(types.TimestampTZ)},
	{Name: "stream", Type: types.Of(types.Text)},
	{Name: "event", Type: types.Of(types.JSONB)},
	{Name: "line", Type: types.Of(types.Text)},
	{Name: "seq", Type: types.Of(types.Int8)},
	{Name: "batch", Type: types.Of(types.Text)},
	{Name: "number", Type: types.Of(types.Int8)},
	{Name: "line_bytes", Type: types.Of(types.Bytea)},
	{Name: "earliest", Type: types.Of(types.TimestampTZ)},
	{Name: "latest", Type: types.Of(types.TimestampTZ)},
}}

// eventsTable stands for graven.events among the names of tables, none of which has a zero byte.
const eventsTable = "\x00events"

// The places of its columns. Only the engine has the last three, see [bind.EventTable].
const (
	eventTime = iota
	eventStream
	eventObject
	eventLine
	eventSeq
	eventBatch
	eventNumber
	eventBytes
	eventEarliest
	eventLatest
	eventSpan
	eventUnread
	eventNeedles
)

const spanName, unreadName, needlesName = "span", "unread", "needles"

// describeEvents marks a relation as graven.events.
func describeEvents(r *bind.Relation) *bind.EventTable {
	relation, _, _ := strings.Cut(r.Columns[eventTime].Text, ".")
	c, bytea := r.Columns, types.Of(types.Bytea)
	r.Events = &bind.EventTable{
		Time: c[eventTime], Earliest: c[eventEarliest], Latest: c[eventLatest], Event: c[eventObject], Line: c[eventLine], Batch: c[eventBatch], Number: c[eventNumber],
		Span: r.EngineColumn(relation+"."+spanName, bytea), Unread: r.EngineColumn(relation+"."+unreadName, bytea), Needles: relation + "." + needlesName,
	}
	return r.Events
}

// eventTimeColumns are those that a plan can bound.
var eventTimeColumns = map[string]int{"time": eventTime, "earliest": eventEarliest, "latest": eventLatest}

// eventPlan returns the words stream, needles and back, and bounds such as latest>=.
func (s *ledgerSource) eventPlan(c *engine.Choice, q engine.Question) (plan []string) {
	sides := map[byte]bool{}
	for _, column := range []int{eventEarliest, eventLatest, eventTime} {
		for i, l := range q.Limits {
			if l.Column != column || !strings.ContainsAny(l.Op, "<=>") {
				continue
			}
			plan, c.Uses = append(plan, eventTable.columns[column].Name+l.Op), append(c.Uses, i)
			if !sides[l.Op[0]] {
				sides[l.Op[0]], c.Rows = true, max(c.Rows/16, 1)
			}
		}
	}
	exact := len(c.Uses) // the scan tests these, which costs less than giving the engine their columns
	if i := slices.IndexFunc(q.Limits, func(l engine.Limit) bool { return l.Column == eventStream && l.Op == "=" }); i >= 0 {
		plan, c.Uses, c.Rows = append(plan, "stream"), append(c.Uses, i), max(c.Rows/4, 1)
	}
	if i := slices.IndexFunc(q.Limits, func(l engine.Limit) bool { return l.Column == eventNeedles }); i >= 0 {
		plan, c.Uses, c.Rows = append(plan, "needles"), append(c.Uses, i), max(c.Rows/2, 1)
	}
	c.Exact, c.Inexact = exact > 0, len(c.Uses)-exact
	newestFirst := slices.Equal(q.Order, []engine.Order{{Column: eventTime, Desc: true}})
	if newestFirst && s.events.Limited && s.session.db.fast.Take(fastpath.EventsNewestFirst) {
		plan, c.Ordered = append(plan, "back"), true
	}
	return plan
}

var errNoMoreRows = errors.New("the reader takes no more rows")

// scanEvents returns the events of the batches within a plan's bounds, and may leave out those without the needles.
func (s *ledgerSource) scanEvents(plan []string, args []driver.Value) (engine.Cursor, error) {
	reader := &eventReader{session: s.session, reader: s.session.readers[s.slot], bounds: noEventBounds()}
	for i, value := range args {
		column := strings.TrimRight(plan[i], "<=>")
		if column != plan[i] {
			micros, is := value.(int64)
			if !is {
				return nil, fmt.Errorf("the bound %s of graven.events has the type %T", plan[i], value)
			}
			reader.bounds.add(eventTimeColumns[column], plan[i][len(column):], micros)
		} else if column == "stream" {
			reader.stream = value
		} else if text, is := value.(string); is && column == "needles" {
			if err := json.Unmarshal([]byte(text), &reader.filter.Needles); err != nil {
				return nil, err
			}
		}
	}
	reader.filter.Caseless, reader.filter.Dated = s.events.Caseless, len(reader.bounds.all) > 0
	c := &eventCursor{reader: reader, members: s.events.Members}
	c.next, c.stop = iter.Pull2(func(yield func(*eventsearch.Match, error) bool) {
		err := reader.each(slices.Contains(plan, "back"), func(m *eventsearch.Match) error {
			if !yield(m, nil) {
				return errNoMoreRows
			}
			return nil
		})
		if err != nil && !errors.Is(err, errNoMoreRows) {
			yield(nil, tables.LedgerError(eventlog.Classify(err)))
		}
	})
	return c, nil
}

type eventCursor struct {
	reader  *eventReader
	members []string
	next    func() (*eventsearch.Match, error, bool)
	stop    func()

	row      *eventsearch.Match
	document any // of the row, once hasDocument is set
	// hasDocument saves building it for each of the query's expressions.
	hasDocument bool
}

// Next implements [engine.Cursor].
func (c *eventCursor) Next() (there bool, err error) {
	c.document, c.hasDocument = nil, false
	if c.row, err, there = c.next(); err != nil || !there {
		return false, err
	}
	return true, c.reader.session.tick()
}

// Column implements [engine.Cursor].
func (c *eventCursor) Column(i int) (driver.Value, error) {
	if (i == eventObject || i == eventLine || i == eventBytes) && c.reader.encrypted[string(c.row.Key)] {
		if err := c.reader.session.content.admit(); err != nil {
			return nil, err
		}
	}
	switch m := c.row; i {
	case eventTime, eventEarliest, eventLatest:
		return timeColumn(&m.Event, i), nil
	case eventStream:
		return events.StreamOf(m.Key), nil
	case eventObject:
		return c.object()
	case eventLine:
		return eventText(m.Line), nil
	case eventSeq:
		return int64(m.Seq), nil
	case eventBatch:
		return string(m.Key), nil
	case eventNumber:
		return int64(m.Number), nil
	case eventBytes:
		return slices.Clone(m.Line), nil
	case eventSpan:
		if m.Doubtful() {
			return bind.EncodeSpan(m.Span()), nil
		}
	case eventUnread:
		if !m.IsJSON() || !utf8.Valid(m.Line) {
			return slices.Clone(m.Line), nil
		}
	case eventNeedles:
		return []byte{0}, nil // the engine puts bytes after all texts
	}
	return nil, nil
}

// timeColumn returns the column time, earliest or latest.
func timeColumn(e *events.Event, column int) int64 {
	if column == eventTime || !e.Doubtful() {
		return momentOf(e.Time)
	}
	earliest, latest := bind.SpanEnds(e.Span().Hull())
	if column == eventEarliest {
		return earliest
	}
	return latest
}

func (c *eventCursor) object() (_ driver.Value, err error) {
	if c.hasDocument {
		return c.document, nil
	}
	if c.row.IsJSON() {
		c.document, err = eventDocument(c.reader.session, onlyMembers(&c.row.Event, c.members))
	}
	c.hasDocument = err == nil
	return c.document, err
}

// ID implements [engine.Cursor].
func (c *eventCursor) ID() (int64, error) {
	return int64(maphash.Comparable(ids, [2]uint64{maphash.Bytes(ids, c.row.Key), uint64(c.row.Number)})), nil
}

// Close implements [engine.Cursor].
func (c *eventCursor) Close() { c.stop() }
