package eventlog

import (
	"context"
	"sync"
	"time"

	"graven/internal/engine/ledger"
	"graven/internal/format/proof"
	"graven/internal/format/record/events"
)

// Census knows the last arrival of streams, in any number of vaults. It derives that from the ledger and stores nothing.
//
// The zero value is ready, and safe for concurrent use. Methods take a function such as [vault.Vault.View], which they call
// under their lock, so that a stream's position never goes back.
type Census struct {
	streams sync.Map // streamID → *streamCensus
}

type streamID struct{ origin, name string }

type streamCensus struct {
	watching sync.Mutex
	seen     mark      // guarded by watching
	arrival  time.Time // guarded by watching: the last one up to seen
}

// mark is the position up to which a stream is known. The zero value knows nothing.
type mark struct {
	head    proof.Checkpoint
	batches uint64 // keys are write-once, so the same number means the same batches
}

func markOf(w *ledger.View, stream string) (mark, error) {
	n, err := w.Estimate(keysOf(stream))
	return mark{w.Head(), n}, err
}

// leadsTo reports whether a view continues the marked history. A restored or recreated vault may not.
func (m mark) leadsTo(w *ledger.View) bool {
	head, err := w.HeadAt(m.head.Size)
	return err == nil && head == m.head
}

func keysOf(stream string) ledger.Query {
	return ledger.Query{Prefix: []byte(events.KeyPrefix(stream))}
}

// of returns nil for a stream without batches, so that made-up names take no memory.
func (c *Census) of(w *ledger.View, stream string) (*streamCensus, error) {
	m, err := markOf(w, stream)
	if err != nil || m.batches == 0 {
		return nil, err
	}
	s, _ := c.streams.LoadOrStore(streamID{m.head.Origin, stream}, &streamCensus{})
	return s.(*streamCensus), nil
}

// Activities adds their last arrivals to streams.
func (c *Census) Activities(ctx context.Context, newest func() *ledger.View, streams []events.Stream) ([]events.Activity, error) {
	list := make([]events.Activity, len(streams))
	for i, s := range streams {
		last, err := c.LastArrival(ctx, newest, s.Name)
		if err != nil {
			return nil, err
		}
		list[i] = events.Activity{Stream: s, LastArrival: last}
	}
	return list, nil
}

// LastArrival returns the time of the record that wrote a stream's newest batch, or zero. The arrival in the batch's key would
// depend on the clock of its writer.
func (c *Census) LastArrival(ctx context.Context, newest func() *ledger.View, stream string) (time.Time, error) {
	s, err := c.of(newest(), stream)
	if s == nil {
		return time.Time{}, err
	}
	s.watching.Lock()
	defer s.watching.Unlock()
	w := newest()
	now, err := markOf(w, stream)
	if err != nil {
		return time.Time{}, err
	}
	var after uint64
	if s.seen.leadsTo(w) && now.batches >= s.seen.batches {
		if now.batches == s.seen.batches {
			s.seen = now
			return s.arrival, nil
		}
		after = s.seen.head.Size - 1
	}
	last, err := lastWrite(ctx, w, stream, after)
	if err != nil {
		return time.Time{}, err
	}
	at, err := last.Time()
	if err != nil {
		return time.Time{}, err
	}
	s.seen, s.arrival = now, at.UTC()
	return s.arrival, nil
}

// lastWrite returns the view of the last record that wrote to a stream, which is known to come after the record seq. The last
// batch up to the present hour is usually the newest, so only what was written after that one is listed.
func lastWrite(ctx context.Context, w *ledger.View, stream string, seq uint64) (*ledger.View, error) {
	now, err := w.Time()
	if err != nil {
		return nil, err
	}
	from, to := (&events.Query{Stream: stream, Before: now}).Keys()
	for e, err := range w.List(ledger.Query{From: from, To: to, Reverse: true, Limit: 1}) {
		if err != nil {
			return nil, err
		}
		seq = max(seq, e.Seq)
	}
	err = eachWrittenAfter(ctx, w, seq, keysOf(stream), func(e *ledger.Entry) { seq = max(seq, e.Seq) })
	if err != nil {
		return nil, err
	}
	return w.At(seq)
}

func eachWrittenAfter(ctx context.Context, w *ledger.View, seq uint64, q ledger.Query, fn func(*ledger.Entry)) error {
	then, err := w.At(seq)
	if err != nil {
		return err
	}
	for e, err := range w.ListChanged(then, q) {
		if err != nil {
			return err
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		fn(&e)
	}
	return nil
}
