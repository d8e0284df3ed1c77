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

// HasField reports whether some event of a query's hours has a field. It begins with the last hour, so that a field which a
// program has added recently does not cost the whole stream.
func HasField(ctx context.Context, from Source, q *events.Query, field string) (bool, error) {
	parts := slices.DeleteFunc(strings.Split(field, "."), func(part string) bool { return part == "" })
	s, err := events.NewVerbatimSearch(events.Query{Stream: q.Stream, From: q.From, Before: q.Before, Text: parts})
	if err != nil {
		return false, err
	}
	_, err = Newest(ctx, from, s, 0, func(m *Match) error {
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
