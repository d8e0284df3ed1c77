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

	"graven/internal/format/record/events"
)

const (
	sortBytes    = 24 << 20 // the default of [SortOptions.Room]
	reserveBytes = 1 << 20  // the step of [SortOptions.Reserve]
	matchBytes   = 256      // about what a match takes besides its line
)

// Reader has the batches of a search. B stands for one of them.
type Reader[B comparable] interface {
	Key(batch B) []byte
	// Backwards yields the batches by descending hour.
	Backwards(ctx context.Context) iter.Seq2[B, error]
	// Scan calls found with the matches of some batches, in their order. again says that they were scanned before. It may consume
	// the list in another goroutine.
	Scan(ctx context.Context, list iter.Seq2[B, error], again bool, found func(B, *Match) error) error
}

// SortOptions are those of [Sort].
type SortOptions struct {
	Limit uint64 // of the matches; 0 is none
	// Room bounds the bytes of the matches that are sorted at once. An hour with more is read in several passes.
	Room int
	// Reserve is called with those bytes whenever they have grown much. Its error ends the search. It may be nil.
	Reserve func(bytes int) error
}

// errLimit ends a search that has delivered enough.
var errLimit = errors.New("the limit is reached")

// Sort calls found with the matches by descending time, and of equal times by descending key and line. If it stops early, it has
// read the hours that it needed, and at most about as many batches again.
func Sort[B comparable](ctx context.Context, r Reader[B], options SortOptions, found func(*Match) error) error {
	o := &sorter[B]{reader: r, SortOptions: options, left: cmp.Or(options.Limit, math.MaxUint64), found: found}
	o.Room = cmp.Or(o.Room, sortBytes)
	if err := o.run(ctx); !errors.Is(err, errLimit) {
		return err
	}
	return nil
}

// sorter takes matches by descending hour, and delivers them by descending time.
type sorter[B comparable] struct {
	SortOptions
	reader Reader[B]
	left   uint64 // how many matches it may still deliver
	found  func(*Match) error

	spans          []span[B] // of the present hour
	kept           []Match   // the newest of that hour that are not delivered
	size, reserved int       // of kept, in bytes
	floor          *Match    // unless it is nil, older matches were dropped from kept
	// floorNanos is its time, or 0, for the goroutine that lists batches.
	floorNanos atomic.Int64
}

// span has the times of the matches in a batch.
type span[B any] struct {
	batch          B
	newest, oldest int64
}

func newerFirst(a, b *Match) int {
	if order := b.Time.Compare(a.Time); order != 0 {
		return order
	}
	return cmp.Or(bytes.Compare(b.Key, a.Key), cmp.Compare(b.Number, a.Number))
}

// run searches in rounds of whole hours. Each round has more batches than all before it.
func (o *sorter[B]) run(ctx context.Context) error {
	next, stop := iter.Pull2(o.reader.Backwards(ctx))
	defer stop()
	batch, listErr, more := next()
	for read := 0; more; {
		round := func(yield func(B, error) bool) {
			var hour []byte
			for end := 2*read + 1; more; read++ {
				if listErr != nil {
					yield(batch, listErr)
					return
				}
				own := HourOf(o.reader.Key(batch))
				if read >= end && !bytes.Equal(own, hour) || !yield(batch, nil) {
					return
				}
				hour = own
				batch, listErr, more = next()
			}
		}
		if err := o.reader.Scan(ctx, round, false, func(b B, m *Match) error { return o.add(ctx, b, m) }); err != nil {
			return err
		}
		if err := o.endHour(ctx); err != nil {
			return err
		}
	}
	return nil
}

// HourOf returns the hour in the key of a batch. Hours sort as their bytes do.
func HourOf(key []byte) []byte {
	rest := key[min(len(events.KeyPrefix(events.StreamOf(key))), len(key)):]
	hour, _, _ := bytes.Cut(rest, []byte("/"))
	return hour
}

// add takes a match of the first pass.
func (o *sorter[B]) add(ctx context.Context, batch B, m *Match) error {
	nanos := m.Time.UnixNano()
	if n := len(o.spans); n == 0 || o.spans[n-1].batch != batch {
		if n > 0 && !bytes.Equal(HourOf(o.reader.Key(o.spans[0].batch)), HourOf(m.Key)) {
			if err := o.endHour(ctx); err != nil {
				return err
			}
		}
		o.spans = append(o.spans, span[B]{batch, nanos, nanos})
	}
	s := &o.spans[len(o.spans)-1]
	s.newest, s.oldest = max(s.newest, nanos), min(s.oldest, nanos)
	return o.keep(m)
}

func (o *sorter[B]) keep(m *Match) error {
	if o.floor != nil && newerFirst(m, o.floor) > 0 {
		return nil
	}
	o.kept, o.size = append(o.kept, m.clone()), o.size+len(m.Line)+matchBytes
	if o.size > o.Room || uint64(len(o.kept))/2 > o.left {
		o.dropOlder()
	}
	if o.Reserve == nil || o.size < o.reserved+reserveBytes {
		return nil
	}
	o.reserved = o.size
	return o.Reserve(o.reserved)
}

// dropOlder keeps the newer half, but no more matches than can be delivered, and at least one.
func (o *sorter[B]) dropOlder() {
	o.sort()
	count := 1
	for o.size = len(o.kept[0].Line) + matchBytes; count < len(o.kept) && uint64(count) < o.left && o.size < o.Room/2; count++ {
		o.size += len(o.kept[count].Line) + matchBytes
	}
	o.kept = slices.Delete(o.kept, count, len(o.kept))
	o.floor = new(o.kept[count-1])
	o.floorNanos.Store(o.floor.Time.UnixNano())
}

func (o *sorter[B]) sort() {
	slices.SortFunc(o.kept, func(a, b Match) int { return newerFirst(&a, &b) })
}

// endHour delivers the matches of the present hour, and reads again for those that were dropped.
func (o *sorter[B]) endHour(ctx context.Context) error {
	slices.SortFunc(o.spans, func(a, b span[B]) int { return cmp.Compare(b.newest, a.newest) })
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
func (o *sorter[B]) readAfter(ctx context.Context, last *Match) error {
	o.spans = slices.DeleteFunc(o.spans, func(s span[B]) bool { return s.oldest > last.Time.UnixNano() })
	list := func(yield func(B, error) bool) {
		for _, s := range o.spans {
			if s.newest < o.floorNanos.Load() || !yield(s.batch, nil) {
				return
			}
		}
	}
	return o.reader.Scan(ctx, list, true, func(_ B, m *Match) error {
		if newerFirst(m, last) <= 0 {
			return nil
		}
		return o.keep(m)
	})
}
