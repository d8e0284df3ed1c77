package eventsearch

import (
	"context"
	"slices"

	"graven/internal/format/proof"
	"graven/internal/format/record/events"
)

// jobMatches is how many matches a job keeps. A match takes far more memory than the shortest event.
const jobMatches = 8 << 10

// matchList is the [result] that passes each match to a function.
type matchList struct {
	search  *events.Search
	found   func(*Match) error
	matches []Match
	crowded []crowdedBatch // their matches follow those in matches
}

// crowdedBatch is a checked batch whose matches its job had no room for. They are found again when they are delivered.
type crowdedBatch struct {
	*proof.Present
	value []byte
}

func matchesFor(s *events.Search, found func(*Match) error) func() result {
	return func() result { return &matchList{search: s, found: found} }
}

func (l *matchList) take(ctx context.Context, by *Scanner, p *proof.Present, value []byte, t *events.Tally) error {
	before, crowded := len(l.matches), len(l.crowded) > 0
	err := by.Scan(ctx, p.Key, p.Type, value, t, func(number int, e *events.Event) error {
		crowded = crowded || len(l.matches) == jobMatches
		if !crowded {
			if len(l.matches) == cap(l.matches) { // append would grow it in many small steps
				l.matches = slices.Grow(l.matches, len(l.matches))
			}
			m := newMatch(e, p, number)
			l.matches = append(l.matches, m.clone())
		}
		return nil
	})
	if crowded {
		l.matches, l.crowded = l.matches[:before], append(l.crowded, crowdedBatch{p, value})
	}
	return err
}

func (l *matchList) deliver(ctx context.Context) error {
	var m Match // a copy, so that the list does not keep what found makes the event remember
	for _, m = range l.matches {
		if err := l.found(&m); err != nil {
			return err
		}
	}
	by := NewScanner(l.search)
	defer by.Close()
	for _, b := range l.crowded {
		err := by.Scan(ctx, b.Key, b.Type, b.value, &events.Tally{}, func(number int, e *events.Event) error {
			m = newMatch(e, b.Present, number)
			return l.found(&m)
		})
		if err != nil {
			return err
		}
	}
	return nil
}
