package eventsearch

// A search with dates also reads the batches of other hours whose events may be of those dates (docs/format.md §54.9).

import (
	"context"
	"iter"
	"slices"

	"graven/internal/format/proof"
	"graven/internal/format/record/events"
)

// DeclarationSubject returns the subject of the proof that says whether a stream has pointers.
func DeclarationSubject(stream string) string { return "space:00:" + events.Prefix + stream }

// AllHours returns the range that has every batch of a stream.
func AllHours(stream string) (keys events.KeyRange) {
	keys.From, keys.To = (&events.Query{Stream: stream}).Keys()
	return keys
}

// Ranges returns the ranges of keys that have every batch which a query needs, in order.
func Ranges(ctx context.Context, from Source, q *events.Query) ([]events.KeyRange, error) {
	all := []events.KeyRange{AllHours(q.Stream)}
	if !q.Dated() {
		return all, nil
	}
	claim, err := from.Declaration(ctx, q.Stream)
	if declared, _ := claim.(proof.Present); err != nil || !events.HasPointers(declared.Type) {
		return all, err
	}
	hours := events.NewHours(q)
	if n, err := count(ctx, from, q.Stream, events.AllPointers(q.Stream)); err != nil || n == 0 {
		return hours.Keys(), err
	}
	for _, keys := range q.PointerKeys() {
		subject := subjectOf(q.Stream, keys)
		subject.Limit = pageKeys
		for p, err := range keysOf(ctx, from, subject) {
			if err == nil {
				_, err = hours.Add(p.Key, p.Type)
			}
			if err != nil {
				return nil, err
			}
		}
	}
	return hours.Keys(), nil
}

// needed yields the batches of some ranges that a query needs. The first request for a range asks for at most so many keys.
func needed(ctx context.Context, from Source, q *events.Query, ranges []events.KeyRange, first uint64, reverse bool) iter.Seq2[*proof.Present, error] {
	inOrder := slices.All(ranges)
	if reverse {
		inOrder = slices.Backward(ranges)
	}
	return func(yield func(*proof.Present, error) bool) {
		for _, keys := range inOrder {
			subject := subjectOf(q.Stream, keys)
			subject.Limit, subject.Reverse = first, reverse
			for p, err := range keysOf(ctx, from, subject) {
				if err == nil && !isNeeded(q, p) {
					continue
				}
				if !yield(p, err) || err != nil {
					return
				}
			}
		}
	}
}

// isNeeded leaves it to the scan to report a key that is no batch.
func isNeeded(q *events.Query, p *proof.Present) bool {
	if !q.Dated() {
		return true
	}
	needs, err := q.Needs(p.Key, p.Type)
	return needs || err != nil
}
