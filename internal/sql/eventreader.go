package sql

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"iter"
	"maps"
	"slices"

	"graven/internal/engine/ledger"
	"graven/internal/events/eventsearch"
	"graven/internal/format/record"
	"graven/internal/format/record/events"
	"graven/internal/sql/engine"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/tables"
)

// eventReader reads the batches of one scan of graven.events. It works in the statement's goroutine, within its memory.
type eventReader struct {
	session *Session
	reader  *tables.Reader
	stream  any // its name, or nil for all streams
	bounds  eventBounds
	filter  events.Filter

	view    tables.View
	scanner *eventsearch.Scanner
	// encrypted has the keys of the encrypted batches whose events the cursor may still get. A sort holds events back.
	encrypted map[string]bool
	sorts     bool
}

// each calls found with the events, by stream and key or by descending time.
func (r *eventReader) each(newestFirst bool, found func(*eventsearch.Match) error) error {
	r.view = r.reader.View.In(record.SpaceUser)
	if r.stream == nil {
		r.watch(events.KeyRange{From: []byte(events.Prefix), To: []byte("events0")})
	}
	r.scanner = eventsearch.NewScanner(r.filter)
	defer r.scanner.Close()
	r.encrypted, r.sorts = map[string]bool{}, newestFirst
	if newestFirst {
		var reserved int64
		memory := &r.session.db.engine.Memory
		defer func() { memory.Change(reserved, 0) }()
		return eventsearch.Sort(r.session.ctx, r, eventsearch.SortOptions{Reserve: func(bytes int) error {
			if !memory.Change(reserved, int64(bytes)) {
				return engineError(engine.ErrMemory, "")
			}
			reserved = int64(bytes)
			return nil
		}}, found)
	}
	for name, err := range streamNames(r.view, r.stream) {
		if err == nil {
			err = r.Scan(r.session.ctx, r.batches(name, false), false, func(_ *ledger.Entry, m *eventsearch.Match) error { return found(m) })
		}
		if err != nil {
			return err
		}
	}
	return nil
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
			q := ledger.Query{Prefix: []byte(events.Prefix), From: from, Limit: 1}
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
				if from = events.AllPointers(name).To; !yield(name, nil) {
					return
				}
			}
		}
	}
}

// batches yields those of one stream that can have an event within the reader's bounds.
func (r *eventReader) batches(stream string, reverse bool) iter.Seq2[*ledger.Entry, error] {
	return func(yield func(*ledger.Entry, error) bool) {
		ranges, err := r.ranges(stream)
		if err != nil {
			yield(nil, err)
			return
		}
		if reverse {
			slices.Reverse(ranges)
		}
		dates, empty := queryOf(stream, r.bounds.touched).Dates(), true
		for _, keys := range ranges {
			for e, err := range r.view.List(ledger.Query{From: keys.From, To: keys.To, Deleted: true, Reverse: reverse}) {
				var b *events.Batch
				if empty = false; err == nil {
					b, err = r.batchOf(&e)
				}
				switch {
				case err != nil:
					yield(nil, err)
					return
				case b == nil, mayTouch(b, dates) && !yield(&e, nil):
					return
				}
			}
		}
		if empty && r.isEmpty(eventsearch.AllHours(stream)) {
			r.session.leftOutOf(eventsTable).absent.add(stream)
		}
	}
}

// batchOf returns the batch of an entry, or nil if its prefix is not that of a stream. Other data may use the prefix.
func (r *eventReader) batchOf(e *ledger.Entry) (*events.Batch, error) {
	b, err := events.ParseBatch(e.Key, e.Type)
	if errors.Is(err, events.ErrMisfiled) {
		if isStream, err := hasBatches(r.view, e.Key); err != nil || !isStream {
			return nil, err
		}
	}
	return &b, cmp.Or(events.CheckVersion(e.Key, e.N, e.Live), err, r.session.ctx.Err())
}

// absentStreams are those without events that a statement has named. Their names may be mistyped.
type absentStreams map[string]bool

func (a *absentStreams) add(stream string) {
	if *a == nil {
		*a = absentStreams{}
	}
	(*a)[stream] = true
}

func (a absentStreams) tell(s *Session) {
	for _, stream := range slices.Sorted(maps.Keys(a)) {
		s.tell("NOTICE", sqlstate.New(sqlstate.Success, "the stream %q does not exist, or has no events", stream))
	}
}

// hasBatches reports whether the prefix of a key that is not a batch belongs to a stream: whether it once was a batch, or the first
// or the last key there is one.
func hasBatches(w tables.View, key []byte) (bool, error) {
	all := eventsearch.AllHours(events.StreamOf(key))
	for _, versions := range []iter.Seq2[ledger.Entry, error]{
		w.History(key), w.List(ledger.Query{From: all.From, To: all.To, Limit: 1}), w.List(ledger.Query{From: all.From, To: all.To, Limit: 1, Reverse: true}),
	} {
		for e, err := range versions {
			if _, notBatch := events.ParseBatch(e.Key, e.Type); err != nil || notBatch == nil {
				return err == nil, err
			}
		}
	}
	return false, nil
}

// Key implements [eventsearch.Reader].
func (*eventReader) Key(e *ledger.Entry) []byte { return e.Key }

// Backwards implements [eventsearch.Reader]. It merges the streams.
func (r *eventReader) Backwards(context.Context) iter.Seq2[*ledger.Entry, error] {
	type head struct {
		entry *ledger.Entry
		next  func() (*ledger.Entry, error, bool)
	}
	return func(yield func(*ledger.Entry, error) bool) {
		var heads []head // by ascending hour
		advance := func(next func() (*ledger.Entry, error, bool)) error {
			e, err, more := next()
			if more && err == nil {
				at, _ := slices.BinarySearchFunc(heads, eventsearch.HourOf(e.Key), func(h head, hour []byte) int {
					return bytes.Compare(eventsearch.HourOf(h.entry.Key), hour)
				})
				heads = slices.Insert(heads, at, head{e, next})
			}
			return err
		}
		for name, err := range streamNames(r.view, r.stream) {
			if err == nil {
				next, stop := iter.Pull2(r.batches(name, true))
				defer stop()
				err = advance(next)
			}
			if err != nil {
				yield(nil, err)
				return
			}
		}
		for len(heads) > 0 {
			newest := heads[len(heads)-1]
			heads = heads[:len(heads)-1]
			if !yield(newest.entry, nil) {
				return
			}
			if err := advance(newest.next); err != nil {
				yield(nil, err)
				return
			}
		}
	}
}

// Scan implements [eventsearch.Reader].
func (r *eventReader) Scan(ctx context.Context, list iter.Seq2[*ledger.Entry, error], _ bool, found func(*ledger.Entry, *eventsearch.Match) error) error {
	for e, err := range list {
		if err == nil {
			err = r.scanBatch(ctx, e, found)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (r *eventReader) scanBatch(ctx context.Context, e *ledger.Entry, found func(*ledger.Entry, *eventsearch.Match) error) error {
	release, err := takeMemory(&r.session.db.engine.Memory, batchMemory(e))
	if err != nil {
		return err
	}
	defer release()
	value, err := r.view.Bytes(*e)
	if by := tables.Erasure(err); by != nil {
		r.session.noteErased(eventsTable, e.Key, by)
		return nil
	}
	if err != nil {
		return err
	}
	if !r.sorts {
		clear(r.encrypted)
	}
	if wasEncrypted(e, value) {
		r.encrypted[string(e.Key)] = true
	}
	m := eventsearch.Match{Seq: e.Seq, Key: e.Key}
	var tally events.Tally
	defer func() { // also if the statement has enough rows
		if tally.Erased > 0 {
			r.session.leftOutOf(eventsTable).lines.add(e.Key, tally.Erased)
		}
	}()
	return r.scanner.Scan(ctx, e.Key, e.Type, value, &tally, func(number int, event *events.Event) error {
		if !r.bounds.admit(event) {
			return r.bounds.check(e.Key, number, event)
		}
		m.Event, m.Number = *event, number
		return found(e, &m)
	})
}

// batchMemory bounds the memory of a value and its lines.
func batchMemory(e *ledger.Entry) int64 {
	size := int64(e.Size)
	if _, rules, _ := events.ParseRules(e.Type); rules.Compress { // its type was checked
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
