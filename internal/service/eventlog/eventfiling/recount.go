package eventfiling

import (
	"bytes"

	"graven/record/events"
)

// Recount returns the counts of a batch that another program has filed, and that the stream has taken.
func Recount(stream events.Stream, batch Batch) (Counts, error) {
	b, err := events.ParseBatch(batch.Key, batch.Type)
	if err != nil {
		return Counts{}, err
	}
	lines, err := b.Lines(batch.Value)
	if err != nil {
		return Counts{}, err
	}
	b.List = stream.List // a batch of version 1 does not repeat it
	stream.Settings, stream.Rules, stream.Takes = b.Settings, b.Rules, b.Version
	stream.Version = min(b.Version, events.Version)
	f := NewFiler(&stream, b.Arrived)
	f.lead, f.Expected = b.Lead, len(lines)
	for line := range bytes.Lines(lines) {
		f.Add(line[:len(line)-1])
	}
	return f.Counts, nil
}
