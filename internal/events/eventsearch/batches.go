package eventsearch

import (
	"context"
	"iter"

	"graven/internal/format/proof"
	"graven/internal/format/record/events"
)

// SearchBatches is [Search] for batches that the caller has listed, in their order.
func SearchBatches(ctx context.Context, from Source, s *events.Search, batches []*proof.Present, found func(*Match) error) error {
	_, err := scan(ctx, from, s, func(context.Context) iter.Seq2[*proof.Present, error] {
		return func(yield func(*proof.Present, error) bool) {
			for _, p := range batches {
				if isNeeded(&s.Query, p) && !yield(p, nil) {
					return
				}
			}
		}
	}, matchesFor(s, found))
	return err
}
