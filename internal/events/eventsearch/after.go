package eventsearch

import (
	"bytes"
	"cmp"
	"context"
	"iter"
	"math"
	"slices"

	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/record/events"
	"graven/internal/util/syncx"
)

// Span selects the batches that were written after a record.
type Span struct {
	After uint64
	// Keys has all of them that the search needs.
	Keys events.KeyRange
	// Batches is their number in Keys, or 0 if that is unknown. Then all those keys are listed.
	Batches uint64
	// Stop ends the search between two records when it is closed. It may be nil.
	Stop <-chan struct{}
}

// SearchAfter is [Search] for a span, by record and then by key. So a match shows that all those of earlier records were
// delivered. If the search was stopped, next is the first record that it has left out, and otherwise 0.
func SearchAfter(ctx context.Context, from Source, s *events.Search, span Span, found func(*Match) error) (tally events.Tally, next uint64, err error) {
	parts, err := span.parts(ctx, from, subjectOf(s.Stream, span.Keys))
	if err != nil {
		return tally, 0, err
	}
	tally, err = scan(ctx, from, s, func(ctx context.Context) iter.Seq2[*proof.Present, error] {
		return func(yield func(*proof.Present, error) bool) {
			var last uint64
			for p, err := range span.merge(ctx, from, parts) {
				if err == nil && !isNeeded(&s.Query, p) {
					continue
				}
				if err == nil && p.Seq > last && span.stopped() {
					next = p.Seq
					return
				}
				if !yield(p, err) || err != nil {
					return
				}
				last = p.Seq
			}
		}
	}, matchesFor(s, found))
	return tally, next, err
}

func (s Span) stopped() bool { return syncx.Closed(s.Stop) }

// spanPart is a range of keys with batches of a span.
type spanPart struct {
	keys    record.RangeSubject
	first   uint64           // the lowest record among them
	batches []*proof.Present // nil if they must be listed again
}

// parts lists the keys backwards until it has seen all batches of the span. Only the first part that it finds keeps its batches,
// so that a long span takes little memory. The result is sorted by record.
func (s Span) parts(ctx context.Context, from Source, keys record.RangeSubject) (parts []spanPart, _ error) {
	backwards := keys
	backwards.Limit, backwards.Reverse = min(cmp.Or(s.Batches, pageKeys), pageKeys), true
	keys.Limit = pageKeys
	var seen uint64
	room := 0 // for keys in the last part
	for p, err := range keysOf(ctx, from, backwards) {
		if err != nil {
			return nil, err
		}
		room--
		if p.Seq <= s.After {
			continue
		}
		if room <= 0 {
			keys.To, _ = record.KeyBehind(p.Key) // there is one, because the key has the stream's prefix
			parts, room = append(parts, spanPart{keys: keys, first: p.Seq}), pageKeys-1
		}
		part := &parts[len(parts)-1]
		part.keys.From, part.first = p.Key, min(part.first, p.Seq)
		if len(parts) == 1 {
			part.batches = append(part.batches, p)
		}
		seen++
		if seen == s.Batches {
			break
		}
	}
	slices.SortFunc(parts, func(a, b spanPart) int { return cmp.Compare(a.first, b.first) })
	return parts, nil
}

// merge yields the batches of the parts by record. It keeps only those that a later part may precede.
func (s Span) merge(ctx context.Context, from Source, parts []spanPart) iter.Seq2[*proof.Present, error] {
	return func(yield func(*proof.Present, error) bool) {
		var waiting []*proof.Present
		for i, part := range parts {
			list, err := s.batchesOf(ctx, from, part)
			if err != nil {
				yield(nil, err)
				return
			}
			bound := uint64(math.MaxUint64)
			if i+1 < len(parts) {
				bound = parts[i+1].first
			}
			var ready []*proof.Present
			ready, waiting = splitAtRecord(append(waiting, list...), bound)
			for _, p := range ready {
				if !yield(p, nil) {
					return
				}
			}
		}
	}
}

// splitAtRecord returns the batches before a record in order, and the others. It reuses the list.
func splitAtRecord(list []*proof.Present, seq uint64) (before, rest []*proof.Present) {
	rest = list[:0]
	for _, p := range list {
		if p.Seq < seq {
			before = append(before, p)
		} else {
			rest = append(rest, p)
		}
	}
	slices.SortFunc(before, func(a, b *proof.Present) int { return cmp.Or(cmp.Compare(a.Seq, b.Seq), bytes.Compare(a.Key, b.Key)) })
	return before, rest
}

func (s Span) batchesOf(ctx context.Context, from Source, part spanPart) (list []*proof.Present, _ error) {
	if part.batches != nil {
		return part.batches, nil
	}
	for p, err := range keysOf(ctx, from, part.keys) {
		if err != nil {
			return nil, err
		}
		if p.Seq > s.After {
			list = append(list, new(*p)) // a copy, so that a late batch does not keep its whole page
		}
	}
	return list, nil
}
