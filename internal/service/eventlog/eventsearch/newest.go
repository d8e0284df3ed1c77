package eventsearch

// Keys order batches by hour, but the events of one hour can be in any of its batches. So a search for the newest reads whole
// hours backwards, and sorts the matches of each.

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"iter"
	"math"
	"slices"
	"sync/atomic"

	"graven/proof"
	"graven/record/events"
)

const (
	firstKeys = 64 // in the first list, which most searches for the newest do not exhaust
	// sortBytes bounds the matches that are sorted at once. An hour with more is read in several passes.
	sortBytes = 32 << 20
	// matchBytes is about what a match takes besides its line.
	matchBytes = 256
)

// errLimit ends a search that has delivered enough.
var errLimit = errors.New("the limit is reached")

// Newest is [Search] by descending time, and of equal times by descending key and line. It stops after limit matches unless that
// is 0, and reads at most about twice the batches that it needs. The tally is that of the batches that it has read, so use
// [events.Search.VerdictOfNewest] if the limit was reached.
func Newest(ctx context.Context, from Source, s *events.Search, limit uint64, found func(*Match) error) (events.Tally, error) {
	return (&sorter{from: from, search: s, left: cmp.Or(limit, math.MaxUint64), room: sortBytes, found: found}).run(ctx)
}

// sorter takes matches by descending hour, and delivers them by descending time.
type sorter struct {
	from   Source
	search *events.Search
	left   uint64 // how many matches it may still deliver
	room   int    // in bytes
	found  func(*Match) error

	spans []span  // of the present hour
	kept  []Match // the newest of that hour that are not delivered
	size  int     // of kept, in bytes
	floor *Match  // unless it is nil, older matches were dropped from kept
	// floorNanos is its time, or 0, for the goroutine that lists batches.
	floorNanos atomic.Int64
}

// span has the times of the matches in a batch.
type span struct {
	batch          *proof.Present
	newest, oldest int64
}

func newerFirst(a, b *Match) int {
	if order := b.Time.Compare(a.Time); order != 0 {
		return order
	}
	return cmp.Or(bytes.Compare(b.Key, a.Key), cmp.Compare(b.Number, a.Number))
}

// run searches in rounds of whole hours. Each round has at least as many batches as all before it.
func (o *sorter) run(ctx context.Context) (total events.Tally, _ error) {
	keys := rangeOf(&o.search.Query)
	keys.Limit, keys.Reverse = firstKeys, true
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	next, stop := iter.Pull2(batches(ctx, o.from, keys))
	defer stop()
	p, listErr, more := next()
	for read := 0; more && listErr == nil; {
		round := func(context.Context) iter.Seq2[*proof.Present, error] {
			return func(yield func(*proof.Present, error) bool) {
				var hour []byte
				for end := 2*read + 1; more && (listErr != nil || read < end || bytes.Equal(hourOf(p.Key), hour)); read++ {
					if !yield(p, listErr) || listErr != nil {
						return
					}
					hour = hourOf(p.Key)
					p, listErr, more = next()
				}
			}
		}
		tally, err := scan(ctx, o.from, o.search, round, matchesFor(o.search, func(m *Match) error { return o.add(ctx, m) }))
		total.Add(tally)
		if err == nil {
			err = o.endHour(ctx)
		}
		if errors.Is(err, errLimit) {
			return total, nil
		}
		if err != nil {
			return total, err
		}
	}
	return total, listErr
}

// hourOf returns the part of a batch's key up to its hour.
func hourOf(key []byte) []byte {
	end := len(events.KeyPrefix(events.StreamOf(key))) + len("2027-03-01T14")
	return key[:min(end, len(key))]
}

// add takes a match of the first pass.
func (o *sorter) add(ctx context.Context, m *Match) error {
	nanos := m.Time.UnixNano()
	if n := len(o.spans); n == 0 || o.spans[n-1].batch != m.batch {
		if n > 0 && !bytes.Equal(hourOf(o.spans[0].batch.Key), hourOf(m.Key)) {
			if err := o.endHour(ctx); err != nil {
				return err
			}
		}
		o.spans = append(o.spans, span{m.batch, nanos, nanos})
	}
	s := &o.spans[len(o.spans)-1]
	s.newest, s.oldest = max(s.newest, nanos), min(s.oldest, nanos)
	o.keep(m)
	return nil
}

func (o *sorter) keep(m *Match) {
	if o.floor != nil && newerFirst(m, o.floor) > 0 {
		return
	}
	o.kept, o.size = append(o.kept, m.clone()), o.size+len(m.Line)+matchBytes
	if o.size > o.room || uint64(len(o.kept))/2 > o.left {
		o.dropOlder()
	}
}

// dropOlder keeps the newer half, but no more matches than can be delivered, and at least one.
func (o *sorter) dropOlder() {
	o.sort()
	count := 1
	for o.size = len(o.kept[0].Line) + matchBytes; count < len(o.kept) && uint64(count) < o.left && o.size < o.room/2; count++ {
		o.size += len(o.kept[count].Line) + matchBytes
	}
	o.kept = slices.Delete(o.kept, count, len(o.kept))
	o.floor = new(o.kept[count-1])
	o.floorNanos.Store(o.floor.Time.UnixNano())
}

func (o *sorter) sort() { slices.SortFunc(o.kept, func(a, b Match) int { return newerFirst(&a, &b) }) }

// endHour delivers the matches of the present hour, and reads again for those that were dropped.
func (o *sorter) endHour(ctx context.Context) error {
	slices.SortFunc(o.spans, func(a, b span) int { return cmp.Compare(b.newest, a.newest) })
	for {
		o.sort()
		for _, m := range o.kept {
			if err := o.found(&m); err != nil {
				return err
			}
			if o.left--; o.left == 0 {
				return errLimit
			}
		}
		last := o.floor
		o.kept, o.size, o.floor = slices.Delete(o.kept, 0, len(o.kept)), 0, nil
		o.floorNanos.Store(0)
		if last == nil {
			o.spans = o.spans[:0]
			return nil
		}
		if err := o.readAfter(ctx, last); err != nil {
			return err
		}
	}
}

// readAfter keeps the matches that follow a delivered one. It reads only the batches that can have the newest of them.
func (o *sorter) readAfter(ctx context.Context, last *Match) error {
	o.spans = slices.DeleteFunc(o.spans, func(s span) bool { return s.oldest > last.Time.UnixNano() })
	list := func(context.Context) iter.Seq2[*proof.Present, error] {
		return func(yield func(*proof.Present, error) bool) {
			for _, s := range o.spans {
				if s.newest < o.floorNanos.Load() || !yield(s.batch, nil) {
					return
				}
			}
		}
	}
	tally, err := scan(ctx, o.from, o.search, list, matchesFor(o.search, func(m *Match) error {
		if newerFirst(m, last) > 0 {
			o.keep(m)
		}
		return nil
	}))
	if err == nil && tally.Erased > 0 {
		return errors.New("a batch was erased during the search; search again")
	}
	return err
}
