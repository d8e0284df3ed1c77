package eventcalls

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"graven/internal/service/eventlog/eventsearch"
	"graven/record/events"
)

// Searched is a vault at one record.
type Searched struct {
	eventsearch.Source
	Position uint64
	// Elsewhere returns the vault's own count of other hours for a dated query.
	Elsewhere func(context.Context, *events.Query) (*events.Elsewhere, error)
}

var errLimit = errors.New("the search has reached its limit")

// Search runs a library's search. found may be nil.
func Search(ctx context.Context, from Searched, s *events.Search, o events.SearchOptions, found func(*events.Match) error) (*events.Result, error) {
	after, err := cursorOf(o, s.Stream)
	if err != nil {
		return nil, err
	}
	batches, err := eventsearch.CountBatches(ctx, from, &events.Query{Stream: s.Stream})
	if err != nil {
		return nil, err
	}
	if batches == 0 {
		return nil, fmt.Errorf("stream %q: %w", s.Stream, events.ErrNoEvents)
	}
	var delivered uint64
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
		if delivered++; delivered == o.Limit && !o.NewestFirst {
			return errLimit
		}
		return nil
	}
	r := &events.Result{Position: from.Position}
	if o.NewestFirst {
		r.Tally, err = eventsearch.Newest(ctx, from, s, after, o.Limit, deliver)
	} else {
		r.Tally, err = eventsearch.Search(ctx, from, s, deliver)
	}
	if err != nil && !errors.Is(err, errLimit) {
		return nil, err
	}
	if s.Dated() {
		r.Elsewhere, _ = from.Elsewhere(ctx, &s.Query) // the result is verified all the same, and its verdict says NOT COUNTED
	}
	r.Matches, r.Limited = delivered, o.Limit > 0 && delivered == o.Limit
	switch {
	case !r.Limited:
		r.Verdict = s.Verdict(&r.Tally, r.Position, r.Elsewhere)
	case o.NewestFirst:
		r.Verdict = s.VerdictOfNewest(&r.Tally, delivered, r.Position)
		r.NextCursor = last.String()
	default:
		r.Verdict = s.Verdict(&r.Tally, r.Position, r.Elsewhere)
		limit := fmt.Sprintf("%d matches", delivered)
		if delivered == 1 {
			limit = "1 match"
		}
		r.Verdict[0] = fmt.Sprintf("The search stopped at its limit of %s. These events are verified up to record %d, but more may match.", limit, r.Position)
	}
	if after != nil {
		r.Verdict[0] = events.PageSentence(delivered, r.Position, r.Limited)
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
