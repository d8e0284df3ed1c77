package eventfiling

import "graven/internal/format/record/events"

// Recount returns the counts of a batch that another program has filed, and that the stream has taken.
func Recount(stream events.Stream, batch Batch) (Counts, error) {
	b, err := events.ParseBatch(batch.Key, batch.Type)
	if err != nil {
		return Counts{}, err
	}
	b.List = stream.List // a batch of version 1 does not repeat it
	stream.Settings, stream.Rules, stream.Takes = b.Settings, b.Rules, b.Version
	stream.Version = min(b.Version, events.Version)
	f := NewFiler(&stream, b.Arrived)
	f.lead = b.Lead
	err = b.Each(batch.Value, func(e *events.Event) error {
		f.read(e.Line)
		t := timing{e.Time, e.Others}
		if b.Version != events.StoredTimes {
			t = ruled(e)
		}
		f.count(t, e.CertainSubject(stream.SubjectField))
		return nil
	})
	return f.Counts, err
}
