package sql

import (
	"database/sql/driver"
	"encoding/json"
	"errors"
	"hash/maphash"
	"iter"
	"slices"
	"strings"
	"time"

	"graven/internal/service/eventlog"
	"graven/internal/service/eventlog/eventsearch"
	"graven/record/events"
	"graven/sql/engine"
	"graven/sql/internal/bind"
	"graven/sql/internal/fastpath"
	"graven/sql/internal/tables"
	"graven/sql/types"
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
}}

// eventsTable stands for graven.events among the names of tables, none of which has a zero byte.
const eventsTable = "\x00events"

// The places of its columns. Only the engine has the last one, see [bind.EventTable].
const (
	eventTime = iota
	eventStream
	eventObject
	eventLine
	eventSeq
	eventBatch
	eventNumber
	eventBytes
	eventNeedles
)

const needlesName = "needles"

// describeEvents marks a relation as graven.events.
func describeEvents(r *bind.Relation) *bind.EventTable {
	relation, _, _ := strings.Cut(r.Columns[eventTime].Text, ".")
	r.Events = &bind.EventTable{Event: r.Columns[eventObject], Line: r.Columns[eventLine], Needles: relation + "." + needlesName}
	return r.Events
}

// eventPlan returns the words of a plan that only graven.events knows.
func (s *ledgerSource) eventPlan(c *engine.Choice, q engine.Question) (plan []string) {
	if i := slices.IndexFunc(q.Limits, func(l engine.Limit) bool { return l.Column == eventNeedles }); i >= 0 {
		plan, c.Uses, c.Rows = append(plan, "needles"), append(c.Uses, i), max(c.Rows/2, 1)
	}
	newestFirst := slices.Equal(q.Order, []engine.Order{{Column: eventTime, Desc: true}})
	if newestFirst && s.events.Limited && s.session.db.fast.Take(fastpath.EventsNewestFirst) {
		plan, c.Ordered = append(plan, "back"), true
	}
	return plan
}

// eventLimits has the engine's values for a plan. Those that the plan lacks are nil.
type eventLimits struct {
	stream, from, to, needles any
	newestFirst               bool
}

var errNoMoreRows = errors.New("the reader takes no more rows")

// scanEvents returns the events of the hours between two times, and may leave out those without the needles.
func (s *ledgerSource) scanEvents(r *tables.Reader, l eventLimits) (engine.Cursor, error) {
	hours := events.Query{From: eventBound(l.from, 0), Before: eventBound(l.to, time.Microsecond)}
	filter := events.Filter{Caseless: s.events.Caseless, Dated: hours.Dated()}
	if text, is := l.needles.(string); is {
		if err := json.Unmarshal([]byte(text), &filter.Needles); err != nil {
			return nil, err
		}
	}
	reader := &eventReader{session: s.session, reader: r, stream: l.stream, hours: hours, filter: filter}
	c := &eventCursor{reader: reader, members: s.events.Members}
	c.next, c.stop = iter.Pull2(func(yield func(*eventsearch.Match, error) bool) {
		err := reader.each(l.newestFirst, func(m *eventsearch.Match) error {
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

// eventBound returns the time of an engine's value, moved into the years that events can have.
func eventBound(value any, later time.Duration) time.Time {
	micros, is := value.(int64)
	if !is {
		return time.Time{}
	}
	first, last := types.Moment(time.Unix(0, 0)), types.Moment(time.Date(2262, 1, 1, 0, 0, 0, 0, time.UTC))
	return time.UnixMicro(min(max(micros, first), last) - first).Add(later)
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
	switch m := c.row; i {
	case eventTime:
		return types.Moment(m.Time.Truncate(time.Microsecond)), nil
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
	}
	return []byte{0}, nil // the engine puts bytes after all texts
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
