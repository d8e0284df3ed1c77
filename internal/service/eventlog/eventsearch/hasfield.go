package eventsearch

import (
	"context"
	"errors"
	"slices"
	"strings"

	"graven/record/events"
)

// errFound ends a search for a field.
var errFound = errors.New("an event has the field")

// HasField reports whether some event of a query's hours has a field. It stops at the first.
func HasField(ctx context.Context, from Source, q *events.Query, field string) (bool, error) {
	parts := slices.DeleteFunc(strings.Split(field, "."), func(part string) bool { return part == "" })
	s, err := events.NewVerbatimSearch(events.Query{Stream: q.Stream, From: q.From, Before: q.Before, Text: parts})
	if err != nil {
		return false, err
	}
	_, err = Search(ctx, from, s, func(m *Match) error {
		if m.Has(field) {
			return errFound
		}
		return nil
	})
	if errors.Is(err, errFound) {
		return true, nil
	}
	return false, err
}
