package eventsearch

import (
	"bytes"
	"context"
	"errors"
	"iter"
	"time"

	"graven/proof"
	"graven/record/events"
)

// firstKeys is the length of the first list, which most searches for the newest do not exhaust.
const firstKeys = 64

// Newest is [Search] in the order of [Sort]. It stops after limit matches unless that is 0. The tally is that of the batches that
// it has read, so use [events.Search.VerdictOfNewest] if the limit was reached. Unless after is nil, only what follows it matches.
func Newest(ctx context.Context, from Source, s *events.Search, after *events.Cursor, limit uint64, found func(*Match) error) (events.Tally, error) {
	r := &provenReader{from: from, search: s, after: after}
	err := Sort(ctx, r, SortOptions{Limit: limit}, found)
	if err == nil && (limit == 0 || r.tally.Matches < limit) {
		err = s.CheckMet(&r.tally)
	}
	return r.tally, err
}

// provenReader is the [Reader] of a source.
type provenReader struct {
	from   Source
	search *events.Search
	after  *events.Cursor
	tally  events.Tally
}

func (*provenReader) Key(p *proof.Present) []byte { return p.Key }

func (r *provenReader) Backwards(ctx context.Context) iter.Seq2[*proof.Present, error] {
	keys := rangeOf(&r.search.Query)
	keys.Limit, keys.Reverse = firstKeys, true
	if r.after != nil {
		_, end := (&events.Query{Stream: r.search.Stream, Before: r.after.Time.Add(time.Nanosecond)}).Keys()
		if bytes.Compare(end, keys.From) <= 0 {
			return func(func(*proof.Present, error) bool) {}
		}
		if bytes.Compare(end, keys.To) < 0 {
			keys.To = end
		}
	}
	return batches(ctx, r.from, keys)
}

func (r *provenReader) Scan(ctx context.Context, list iter.Seq2[*proof.Present, error], again bool, found func(*proof.Present, *Match) error) error {
	var earlier uint64 // matches of earlier pages
	results := matchesFor(r.search, func(m *Match) error {
		if place := m.Cursor(); r.after != nil && !r.after.Precedes(&place) {
			earlier++
			return nil
		}
		return found(m.batch, m)
	})
	tally, err := scan(ctx, r.from, r.search, func(context.Context) iter.Seq2[*proof.Present, error] { return list }, results)
	if !again {
		tally.Matches -= earlier
		r.tally.Add(tally)
	} else if err == nil && tally.Erased > 0 {
		return errors.New("a batch was erased during the search; search again")
	}
	return err
}
