package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"graven/internal/format/record/retention"
)

// Shredder can erase the entries of one data subject.
type Shredder interface {
	Store
	// CommitFor is Commit with a subject for each entry.
	CommitFor(ctx context.Context, entries []Entry, subject func(i int) uint64) error
	// Shred erases a subject's entries durably, and returns how many they were.
	Shred(ctx context.Context, subject uint64) (uint64, error)
}

// shreds measures the erasure of one subject. Each subject has ten entries, spread evenly over the log, so a larger
// store has more subjects.
func shreds(ctx context.Context, t task) ([]metric, error) {
	return withPeer(ctx, t, func(p Shredder) ([]metric, error) {
		const each, most = 10, 41
		subjects := max(1, t.N/each)
		err := eachPiece(1, subjects*each, batchSize, func(from, to uint64) error {
			return p.CommitFor(ctx, batch(loadedKeys, from, to), func(i int) uint64 { return (from + uint64(i)) % subjects })
		})
		if err != nil {
			return nil, err
		}
		var took []time.Duration
		for subject := uint64(0); subject < subjects; subject += max(1, subjects/most) {
			began := time.Now()
			erased, err := p.Shred(ctx, subject)
			took = append(took, time.Since(began))
			if err != nil || erased != each {
				return nil, errors.Join(err, fmt.Errorf("subject %d: %d entries were erased, expected %d", subject, erased, each))
			}
			if _, err := p.Get(ctx, keyOf(loadedKeys, subject)); !errors.Is(err, retention.ErrErased) {
				return nil, fmt.Errorf("subject %d: after the shred a read gives %v", subject, err)
			}
		}
		slices.Sort(took)
		return []metric{less("one subject, p50", "ms", quantile(took, 0.50).Seconds()*1000)}, nil
	})
}
