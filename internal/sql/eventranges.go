package sql

// Bounds on the times of graven.events lead to the hours of a stream, and through its pointers to the batches of other hours whose
// events may have such times (docs/format.md §54.9). Unlike a search, SQL sees a span by its two ends, so it ignores gaps.

import (
	"cmp"
	"errors"
	"strings"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/events/eventsearch"
	"graven/internal/format/record"
	"graven/internal/format/record/events"
	"graven/internal/format/record/retention"
	"graven/internal/sql/bind"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// eventBounds are the comparisons of time, earliest and latest that the engine has passed to a scan.
type eventBounds struct {
	all     []eventBound
	filed   bind.Times // the time of each row is among them
	touched bind.Times // the ends of each row's span do not rule them out
	// guarded are the bounds on time that the binder has not seen, because they are those of an outer query. The scan fails at an
	// event that they leave out, although its span touches them.
	guarded bind.Times
}

type eventBound struct {
	column int
	op     string
	value  int64
}

func noEventBounds() eventBounds {
	return eventBounds{filed: bind.AllTimes(), touched: bind.AllTimes(), guarded: bind.AllTimes()}
}

func (b *eventBounds) add(column int, op string, value int64) {
	b.all = append(b.all, eventBound{column, op, value})
	switch isLower, isUpper := op[0] == '>', op[0] == '<'; {
	case column == eventTime && op != "=":
		b.guarded.Narrow(op, value)
		b.touched.Narrow(op, value)
	case column == eventTime, column == eventEarliest && isLower, column == eventLatest && isUpper:
		b.filed.Narrow(op, value)
	default:
		b.touched.Narrow(op, value)
	}
}

// admit reports whether an event meets all the bounds.
func (b *eventBounds) admit(e *events.Event) bool {
	for _, bound := range b.all {
		if strings.IndexByte(bound.op, "<=>"[1+cmp.Compare(timeColumn(e, bound.column), bound.value)]) < 0 {
			return false
		}
	}
	return true
}

// check refuses an event that only the guarded bounds leave out.
func (b *eventBounds) check(key []byte, number int, e *events.Event) error {
	if b.guarded == bind.AllTimes() || !e.Doubtful() || b.guarded.Has(momentOf(e.Time)) || !b.guarded.Touches(bind.EncodeSpan(e.Span())) {
		return nil
	}
	return b.guarded.Refusal(string(key), int64(number))
}

func momentOf(t time.Time) int64 { return types.Moment(t.Truncate(time.Microsecond)) }

// queryOf returns the search for some times, moved into the years that events can have. If they end before they begin, it has only
// the first, which each span contains that reaches both.
func queryOf(stream string, t bind.Times) *events.Query {
	first, last := types.Moment(time.Unix(0, 0)), types.Moment(time.Date(2262, 1, 1, 0, 0, 0, 0, time.UTC))
	timeOf := func(micros int64) time.Time { return time.UnixMicro(min(max(micros, first), last) - first) }
	q := &events.Query{Stream: stream}
	if t.First != types.InfinitePast {
		q.From = timeOf(t.First)
	}
	if t.Last != types.InfiniteFuture {
		q.Before = timeOf(max(t.First, t.Last)).Add(time.Microsecond)
	}
	return q
}

// mayTouch reports whether a batch can have an event whose span's ends do not rule out some dates.
func mayTouch(b *events.Batch, d retention.Dates) bool {
	return !b.Counted || b.Span().Hull().Overlaps(d)
}

// ranges returns the keys of a stream that have every batch within the reader's bounds, in order.
func (r *eventReader) ranges(stream string) (ranges []events.KeyRange, _ error) {
	touched, err := r.touchedRanges(queryOf(stream, r.bounds.touched))
	first, end := queryOf(stream, r.bounds.filed).Keys()
	for _, keys := range touched {
		from, to := max(string(keys.From), string(first)), min(string(keys.To), string(end))
		if from < to {
			ranges = append(ranges, events.KeyRange{From: []byte(from), To: []byte(to)})
		}
	}
	r.watch(ranges...)
	return ranges, err
}

func (r *eventReader) touchedRanges(q *events.Query) ([]events.KeyRange, error) {
	all := []events.KeyRange{eventsearch.AllHours(q.Stream)}
	if !q.Dated() {
		return all, nil
	}
	declared, err := r.view.In(record.SpaceSystem).Get([]byte(events.Prefix + q.Stream))
	if errors.Is(err, base.ErrNotFound) || errors.Is(err, base.ErrDenied) || err == nil && !events.HasPointers(declared.Type) {
		return all, nil
	}
	if err != nil {
		return nil, err
	}
	hours, pointers := events.NewHours(q), q.PointerKeys()
	if r.watch(pointers...); r.isEmpty(events.AllPointers(q.Stream)) {
		return hours.Keys(), nil
	}
	for _, keys := range pointers {
		for e, err := range r.view.List(ledger.Query{From: keys.From, To: keys.To, Deleted: true}) {
			if err == nil {
				err = cmp.Or(r.session.ctx.Err(), follow(hours, &e))
			}
			if err != nil {
				return nil, err
			}
		}
	}
	return hours.Keys(), nil
}

// follow adds the hour of a pointer, as if its span had no gaps.
func follow(hours *events.Hours, e *ledger.Entry) error {
	p, err := events.ParsePointer(e.Key, e.Type)
	if err = cmp.Or(events.CheckVersion(e.Key, e.N, e.Live), err); err != nil {
		return err
	}
	p.Span = events.Span{p.Span.Hull()}
	_, err = hours.Add(p.Key(""), e.Type)
	return err
}

// isEmpty reports whether a range is known to have no key.
func (r *eventReader) isEmpty(keys events.KeyRange) bool {
	for range r.view.List(ledger.Query{From: keys.From, To: keys.To, Deleted: true, Limit: 1}) {
		return false
	}
	return true
}

// watch makes a serializable transaction depend on some ranges.
func (r *eventReader) watch(ranges ...events.KeyRange) {
	for i := 0; r.reader.Watched && i < len(ranges); i++ {
		r.reader.Users = append(r.reader.Users, tables.Span{From: ranges[i].From, To: ranges[i].To})
	}
}
