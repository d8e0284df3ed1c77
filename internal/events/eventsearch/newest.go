package eventsearch

import (
	"bytes"
	"context"
	"errors"
	"iter"
	"slices"
	"time"

	"graven/internal/format/proof"
	"graven/internal/format/record/events"
)

// firstKeys is the length of the first list, which most searches for the newest do not exhaust.
const firstKeys = 64

// Newest is [Search] in the order of [Sort]. It stops after limit matches unless that is 0. The tally is that of the batches that
// it has read, and may count matches that it has not delivered. Unless after is nil, only what follows it matches.
func Newest(ctx context.Context, from Source, s *events.Search, after *events.Cursor, limit uint64, found func(*Match) error) (events.Tally, error) {
	ranges, err := Ranges(ctx, from, &s.Query)
	if err != nil {
		return events.Tally{}, err
	}
	r := &provenReader{from: from, search: s, ranges: ranges, after: after}
	err = Sort(ctx, r, SortOptions{Limit: limit}, found)
	if err == nil && (limit == 0 || r.tally.Matches < limit) {
		err = s.CheckMet(&r.tally)
	}
	return r.tally, err
}

// provenReader is the [Reader] of a source.
type provenReader struct {
	from   Source
	search *events.Search
	ranges []events.KeyRange
	after  *events.Cursor
	tally  events.Tally
}

func (*provenReader) Key(p *proof.Present) []byte { return p.Key }

func (r *provenReader) Backwards(ctx context.Context) iter.Seq2[*proof.Present, error] {
	ranges := r.ranges
	if r.after != nil {
		_, end := (&events.Query{Stream: r.search.Stream, Before: r.after.Time.Add(time.Nanosecond)}).Keys()
		ranges = slices.DeleteFunc(ranges, func(keys events.KeyRange) bool { return bytes.Compare(keys.From, end) >= 0 })
		if last := len(ranges) - 1; last >= 0 && bytes.Compare(end, ranges[last].To) < 0 {
			ranges[last].To = end
		}
	}
	return needed(ctx, r.from, &r.search.Query, ranges, firstKeys, true)
}

func (r *provenReader) Scan(ctx context.Context, list iter.Seq2[*proof.Present, error], again bool, found func(*proof.Present, *Match) error) error {
	var earlier events.Tally // matches of earlier pages
	results := matchesFor(r.search, func(m *Match) error {
		if place := m.Cursor(); r.after != nil && !r.after.Precedes(&place) {
			earlier.Match(&m.Event)
			return nil
		}
		return found(m.batch, m)
	})
	tally, err := scan(ctx, r.from, r.search, func(context.Context) iter.Seq2[*proof.Present, error] { return list }, results)
	if !again {
		tally.Matches, tally.Possible = tally.Matches-earlier.Matches, tally.Possible-earlier.Possible
		r.tally.Add(tally)
	} else if err == nil && tally.Erased > 0 {
		return errors.New("a batch was erased during the search; search again")
	}
	return err
}
