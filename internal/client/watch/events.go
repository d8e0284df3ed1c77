package watch

import (
	"context"

	"graven/internal/events/eventsearch"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/record/events"
)

// Event is an event that a watch has found. The caller may keep it.
type Event struct {
	events.Match
	// Position resumes the watch after this event.
	Position string
}

// Events is a watch of the batches of a stream.
type Events struct {
	*Watch
	search *events.Search
}

// NewEvents is [New] for the events that match a search.
func NewEvents(s *events.Search, after *string) (*Events, error) {
	w, err := start([]byte(events.KeyPrefix(s.Stream)), after, true)
	return &Events{w, s}, err
}

// Next calls found with the matches up to the commit of count, possibly in another goroutine, and reports whether the
// stream has grown. After an error it can be called again, and continues after the last match that found has accepted.
func (w *Events) Next(ctx context.Context, from Source, count Proof, found func(m *eventsearch.Match, position string) error) (grown bool, err error) {
	done, head := w.done, count.Checkpoint()
	changes, err := w.Watch.Next(ctx, from, count)
	if err != nil || len(changes) == 0 {
		return false, err
	}
	defer func() {
		if err != nil {
			w.done, w.known = done, nil
		}
	}()
	var batches []*proof.Present
	hours := eventsearch.AllHours(w.search.Stream)
	for _, c := range changes {
		if !(span{hours.From, hours.To}).has(c.Key) { // a pointer
			continue
		}
		if err := events.CheckVersion(c.Key, c.N, c.Live); err != nil {
			return true, err
		}
		batches = append(batches, &proof.Present{Space: record.SpaceUser, Key: c.Key, Value: c.Value, Size: c.Size, Type: c.Type, Enc: c.Enc, Seq: c.Seq, N: c.N, Created: c.Seq, Op: c.Op})
	}
	values, err := from.Events(head.Size - 1)
	if err != nil {
		return true, err
	}
	return true, eventsearch.SearchBatches(ctx, values, w.search, batches, func(m *eventsearch.Match) error {
		at := place{m.Seq, m.Key, uint64(m.Number)}
		if err := ctx.Err(); err != nil || at.compare(done) <= 0 {
			return err
		}
		if err := found(m, at.spell(w.prefix, head.Size, head.Root)); err != nil {
			return err
		}
		done = at
		return nil
	})
}
