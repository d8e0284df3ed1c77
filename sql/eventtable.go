package sql

import (
	"cmp"
	"errors"
	"hash/maphash"
	"iter"
	"time"

	"graven"
	"graven/internal/service/eventlog"
	"graven/record"
	"graven/record/events"
	"graven/sql/engine"
	"graven/sql/internal/tables"
	"graven/sql/types"
)

// eventTable is graven.events. It reads only the stream and the hours that a query names.
var eventTable = &ledgerTable{need: ToRead, groups: eventRows, id: -1, columns: []Column{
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

// eventRows yields the events of one stream, or of all if stream is nil, in the hours between two times.
func eventRows(s *Session, r *tables.Reader, stream, from, to any) iter.Seq2[[]cell, error] {
	q := events.Query{From: eventBound(from, 0), Before: eventBound(to, time.Microsecond)}
	w := r.View.In(record.SpaceUser)
	return func(yield func([]cell, error) bool) {
		if _, named := stream.(string); !named && r.Watched {
			r.Users = append(r.Users, tables.Span{From: []byte(events.Prefix), To: []byte("events0")})
		}
		for name, err := range streamNames(w, stream) {
			if q.Stream = name; err == nil {
				err = streamRows(s, r, w, &q, yield)
			}
			if err != nil {
				if !errors.Is(err, errNoMoreRows) {
					yield(nil, tables.LedgerError(eventlog.Classify(err)))
				}
				return
			}
		}
	}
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

// streamNames yields the stream that a query names, or each name under the prefix of events.
func streamNames(w tables.View, stream any) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		if name, named := stream.(string); named {
			if events.CheckName(name) == nil {
				yield(name, nil)
			}
			return
		}
		for from := []byte(events.Prefix); from != nil; {
			q := graven.Query{Prefix: []byte(events.Prefix), From: from, Limit: 1}
			from = nil
			for e, err := range w.List(q) {
				if err != nil {
					yield("", err)
					return
				}
				name := events.StreamOf(e.Key)
				if from, _ = record.KeyBehind(e.Key); events.CheckName(name) != nil {
					continue
				}
				if _, from = (&events.Query{Stream: name}).Keys(); !yield(name, nil) {
					return
				}
			}
		}
	}
}

var errNoMoreRows = errors.New("the reader takes no more rows")

func streamRows(s *Session, r *tables.Reader, w tables.View, q *events.Query, yield func([]cell, error) bool) error {
	from, to := q.Keys()
	if r.Watched {
		r.Users = append(r.Users, tables.Span{From: from, To: to})
	}
	if string(from) >= string(to) {
		return nil
	}
	scan := beginEventScan(s, q)
	for e, err := range w.List(graven.Query{From: from, To: to, Deleted: true}) {
		if err != nil {
			return err
		}
		b, err := events.ParseBatch(e.Key, e.Type)
		if errors.Is(err, events.ErrMisfiled) {
			if isStream, err := hasBatches(w, e.Key); err != nil || !isStream { // other data may use the prefix
				return err
			}
		}
		if err = cmp.Or(events.CheckVersion(e.Key, e.N, e.Live), err); err != nil {
			return err
		}
		if err := yieldBatch(s, w, e, &b, scan, yield); err != nil {
			return err
		}
	}
	return nil
}

// batchMemory bounds the memory of a value and its lines.
func batchMemory(b *events.Batch, size int64) int64 {
	if b.Compress {
		return size + min(events.MaxRatio*size, events.MaxBatch)
	}
	return size
}

// takeMemory counts n bytes against the memory of all statements, until release is called.
func takeMemory(room *engine.Room, n int64) (release func(), err error) {
	if n < engine.CountedBy {
		return func() {}, nil
	}
	if !room.Change(0, n) {
		return nil, engineError(engine.ErrMemory, "")
	}
	return func() { room.Change(n, 0) }, nil
}

func yieldBatch(s *Session, w tables.View, e graven.Entry, b *events.Batch, scan *eventScan, yield func([]cell, error) bool) error {
	room := &s.db.engine.Memory
	release, err := takeMemory(room, batchMemory(b, int64(e.Size)))
	if err != nil {
		return err
	}
	defer release()
	value, err := w.Bytes(e)
	if by := tables.Erasure(err); by != nil {
		s.noteErased(eventsTable, e.Key, by)
		return nil
	}
	if err != nil {
		return err
	}
	stream, seq, key, number := is(b.Stream), is(int64(e.Seq)), is(string(e.Key)), int64(0)
	return b.Each(value, func(event *events.Event) error {
		number++
		if !yield(scan.count(event, eventRow(s, event, stream, seq, key, number)), nil) {
			return errNoMoreRows
		}
		return nil
	})
}

// hasBatches reports whether the prefix of a key that is not a batch belongs to a stream: whether it once was a batch, or the first
// or the last key there is one.
func hasBatches(w tables.View, key []byte) (bool, error) {
	prefix := []byte(events.KeyPrefix(events.StreamOf(key)))
	for _, versions := range []iter.Seq2[graven.Entry, error]{
		w.History(key), w.List(graven.Query{Prefix: prefix, Limit: 1}), w.List(graven.Query{Prefix: prefix, Limit: 1, Reverse: true}),
	} {
		for e, err := range versions {
			if _, notBatch := events.ParseBatch(e.Key, e.Type); err != nil || notBatch == nil {
				return err == nil, err
			}
		}
	}
	return false, nil
}

func eventRow(s *Session, e *events.Event, stream, seq, key cell, number int64) []cell {
	line, isJSON := e.Line, e.IsJSON()
	return []cell{
		is(types.Moment(e.Time.Truncate(time.Microsecond))), stream,
		func() (any, error) {
			if !isJSON {
				return nil, nil
			}
			return eventDocument(s, line)
		},
		func() (any, error) { return eventText(line), nil }, seq, key, is(number), is(line),
	}
}

// eventID tells the rows of the table apart, by their batches and their numbers in them.
func eventID(row []cell) int64 {
	batch, _ := row[5]() // neither can fail
	number, _ := row[6]()
	return int64(maphash.Comparable(ids, [2]any{batch, number}))
}
