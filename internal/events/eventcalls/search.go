package eventcalls

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"graven/internal/events/eventsearch"
	"graven/internal/format/record/events"
)

var errLimit = errors.New("the search has reached its limit")

// Search runs a library's search in a vault at the record position. found may be nil.
func Search(ctx context.Context, from eventsearch.Source, position uint64, s *events.Search, o events.SearchOptions, found func(*events.Match) error) (*events.Result, error) {
	after, err := cursorOf(o, s.Stream)
	if err != nil {
		return nil, err
	}
	batches, err := eventsearch.CountBatches(ctx, from, s.Stream)
	if err != nil {
		return nil, err
	}
	if batches == 0 {
		return nil, fmt.Errorf("stream %q: %w", s.Stream, events.ErrNoEvents)
	}
	var delivered events.Tally
	var last events.Cursor
	deliver := func(m *eventsearch.Match) error {
		if found != nil {
			own := &events.Match{Event: m.Clone(), Seq: m.Seq}
			own.Line = bytes.Clone(own.Line) // so that it does not keep its whole batch
			if err := found(own); err != nil {
				return err
			}
		}
		last = m.Cursor()
		if delivered.Match(&m.Event); delivered.Matches == o.Limit && !o.NewestFirst {
			return errLimit
		}
		return nil
	}
	r := &events.Result{Position: position}
	if o.NewestFirst {
		r.Tally, err = eventsearch.Newest(ctx, from, s, after, o.Limit, deliver)
	} else {
		r.Tally, err = eventsearch.Search(ctx, from, s, deliver)
	}
	if err != nil && !errors.Is(err, errLimit) {
		return nil, err
	}
	r.Matches, r.Possible, r.Limited = delivered.Matches, delivered.Possible, o.Limit > 0 && delivered.Matches == o.Limit
	r.Verdict = s.Verdict(&r.Tally, r.Position, events.Extent{Newest: o.NewestFirst, Paged: after != nil, Limited: r.Limited})
	if r.Limited && o.NewestFirst {
		r.NextCursor = last.String()
	}
	return r, nil
}

// cursorOf returns nil for a search from the start.
func cursorOf(o events.SearchOptions, stream string) (after *events.Cursor, err error) {
	switch {
	case o.Cursor == "":
	case o.NewestFirst:
		after, err = events.ParseCursor(o.Cursor, stream)
	default:
		err = fmt.Errorf("%w: it requires NewestFirst", events.ErrCursor)
	}
	return after, err
}
