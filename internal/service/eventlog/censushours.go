package eventlog

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"graven"
	"graven/record/encryption"
	"graven/record/events"
	"graven/record/retention"
)

// effort is the work that a call of the census may still spend.
type effort struct{ keys, bytes int64 }

// newEffort allows a fraction of a second for keys, and as much for values.
func newEffort() *effort { return &effort{keys: 250_000, bytes: 64 << 20} }

const (
	// readCost is what opening a value costs, in bytes of reading.
	readCost = 8 << 10
	// Local times are at most so far behind and ahead of UTC.
	mostBehind, mostAhead = 12 * time.Hour, 14 * time.Hour
)

// hourCounts has the doubtful times of one stream by hour. It lists the keys from the last one down.
type hourCounts struct {
	mark
	// Every key from floor on that exists at the mark is in hours. floor is nil once all keys are.
	floor []byte
	hours map[int64]*hourCount // by their start in Unix seconds; an hour without doubts has no entry
}

type hourCount struct {
	counted events.Guesses // by the keys
	// uncounted are the batches whose keys have no count, as 0.3.0 writes them. Only their values tell.
	uncounted uint64
	// arrivedThen is set if one of them arrived in this hour. Otherwise all their events have a time.
	arrivedThen bool
	read        examination
}

// examination is how far the uncounted batches of an hour have been read, in the order of their keys.
type examination struct {
	last            []byte
	batches, failed uint64 // up to last; the second are among the first
	found           events.Guesses
}

// update counts the keys that were written since the mark, and then more of the earlier ones.
func (c *hourCounts) update(ctx context.Context, w *graven.View, stream string, left *effort) error {
	now, err := markOf(w, stream)
	if err != nil {
		return err
	}
	if !c.leadsTo(w) || now.batches < c.batches {
		_, end := (&events.Query{Stream: stream}).Keys()
		*c = hourCounts{mark: now, floor: end, hours: map[int64]*hourCount{}}
	}
	if now.batches > c.batches {
		known := keysOf(stream)
		known.From = c.floor
		if err := eachWrittenAfter(ctx, w, c.head.Size-1, known, c.add); err != nil {
			*c = hourCounts{} // some were added, and would be added again
			return err
		}
	}
	c.mark = now
	return c.lowerFloor(ctx, w, stream, left)
}

func (c *hourCounts) lowerFloor(ctx context.Context, w *graven.View, stream string, left *effort) error {
	if c.floor == nil {
		return nil
	}
	rest := keysOf(stream)
	rest.To, rest.Reverse = bytes.Clone(c.floor), true
	for e, err := range w.List(rest) {
		if err := cmp.Or(err, ctx.Err()); err != nil || left.keys <= 0 {
			return err
		}
		left.keys--
		c.add(&e)
		c.floor = append(c.floor[:0], e.Key...)
	}
	c.floor = nil
	return nil
}

// batchOfKey reads only the key, which is faster than reading the media type too.
func batchOfKey(key []byte) (b events.Batch, isBatch bool) {
	b, err := events.ParseBatch(key, events.MediaType)
	return b, err == nil
}

func (c *hourCounts) add(e *graven.Entry) {
	b, isBatch := batchOfKey(e.Key)
	tidy := b.Counted && b.Guesses == events.Guesses{}
	if !isBatch || tidy {
		return
	}
	h := c.hours[b.Hour.Unix()]
	if h == nil {
		h = &hourCount{}
		c.hours[b.Hour.Unix()] = h
	}
	if b.Counted {
		h.counted.Add(b.Guesses)
		return
	}
	h.uncounted++
	h.arrivedThen = h.arrivedThen || b.Arrived.Truncate(time.Hour).Equal(b.Hour)
	if bytes.Compare(e.Key, h.read.last) <= 0 {
		h.read = examination{}
	}
}

// overlaps reports whether the times of a query meet [from, before).
func overlaps(q *events.Query, from, before time.Time) bool {
	endsLater := q.Before.IsZero() || q.Before.After(from)
	return endsLater && q.From.Before(before)
}

// outside sums the hours that a query does not read.
func (c *hourCounts) outside(ctx context.Context, w *graven.View, q *events.Query, left *effort) (*events.Elsewhere, error) {
	unlisted, err := c.unlisted(w, q)
	if err != nil {
		return nil, err
	}
	sum := &events.Elsewhere{Unexamined: unlisted}
	for _, second := range slices.Backward(slices.Sorted(maps.Keys(c.hours))) {
		h, start, end := c.hours[second], time.Unix(second, 0), time.Unix(second+3600, 0)
		if overlaps(q, start, end) {
			continue
		}
		near := overlaps(q, start.Add(-mostAhead), end.Add(mostBehind))
		if near || h.arrivedThen {
			from, to := (&events.Query{Stream: q.Stream, From: start, Before: end}).Keys()
			if err := h.examine(ctx, w, laterKey(from, c.floor), to, left); err != nil {
				return nil, err
			}
			sum.Unexamined += h.uncounted - h.read.batches + h.read.failed
		}
		sum.Untimed += h.counted.Untimed + h.read.found.Untimed
		sum.Unsure += h.counted.Unsure + h.read.found.Unsure
		if near {
			sum.Zoneless += h.counted.Zoneless + h.read.found.Zoneless
		}
	}
	return sum, nil
}

func laterKey(a, b []byte) []byte { return slices.MaxFunc([][]byte{a, b}, bytes.Compare) }

// unlisted counts the keys below the floor that a query does not read.
func (c *hourCounts) unlisted(w *graven.View, q *events.Query) (n uint64, err error) {
	from, to := q.Keys()
	below := slices.MinFunc([][]byte{from, c.floor}, bytes.Compare)
	for _, part := range []graven.Query{{From: keysOf(q.Stream).Prefix, To: below}, {From: to, To: c.floor}} {
		if bytes.Compare(part.From, part.To) >= 0 {
			continue
		}
		keys, err := w.Estimate(part)
		if err != nil {
			return 0, err
		}
		n += keys
	}
	return n, nil
}

// examine reads more of the hour's uncounted batches, whose keys are in [from, to).
func (h *hourCount) examine(ctx context.Context, w *graven.View, from, to []byte, left *effort) error {
	done := func() bool { return h.read.batches == h.uncounted || left.bytes <= 0 }
	if done() {
		return nil
	}
	for e, err := range w.List(graven.Query{From: laterKey(from, h.read.last), To: to}) {
		if err := cmp.Or(err, ctx.Err()); err != nil || done() {
			return err
		}
		if b, isBatch := batchOfKey(e.Key); !isBatch || b.Counted || bytes.Equal(e.Key, h.read.last) {
			continue
		}
		left.bytes -= readCost
		h.read.last = bytes.Clone(e.Key)
		h.read.batches++
		if !countTimes(w, e, &h.read.found, left) {
			h.read.failed++
		}
	}
	return nil
}

// countTimes adds the guessed times of a batch to found, and reports whether it could. It fetches nothing from an archive. A batch
// that cannot be read must not fail the search of another hour.
func countTimes(w *graven.View, e graven.Entry, found *events.Guesses, left *effort) bool {
	where, err := w.Locate(e)
	if err != nil || where.State != retention.Readable {
		return where.By != nil // an erased batch has no events left
	}
	b, err := events.ParseBatch(e.Key, e.Type)
	if err != nil || e.Size > events.MaxBatch+encryption.Overhead {
		return false
	}
	value, err := w.Value(e)
	if err != nil {
		return false
	}
	left.bytes -= int64(e.Size)
	lines, err := value.Bytes()
	if err != nil {
		return false
	}
	return b.Each(lines, func(event *events.Event) error {
		found.Count(event)
		return nil
	}) == nil
}
