package target

import (
	"context"

	"graven/cmd/graven/internal/cli"
	"graven/internal/events/eventlog"
	"graven/internal/events/eventsearch"
	"graven/internal/format/record/events"
)

// OpenStream returns how the events of a stream must be filed, and creates a new one. Unless set is nil, the stream gets its
// settings and rules.
func OpenStream(ctx context.Context, a *cli.App, v Ledger, name string, set *events.Stream) (*events.Stream, error) {
	if r, remote := v.(*Remote); remote {
		if _, err := r.Begin("", Filing{}); err != nil { // it checks --actor and --sign
			return nil, err
		}
		if set != nil {
			return answeredResult(r.Client.SetEventStream(ctx, name, set.Settings, set.Rules))
		}
		return answeredResult(r.Client.OpenEventStream(ctx, name))
	}
	by, err := a.Change("")
	if err != nil {
		return nil, err
	}
	vault := v.(Stored).Vault
	change := eventlog.Create
	if set != nil {
		change = func(s *events.Stream, isNew bool) {
			eventlog.Create(s, isNew)
			s.Settings, s.Rules = set.Settings, set.Rules
		}
	}
	s, err := eventlog.Open(ctx, vault, name, change, by)
	if err != nil {
		return nil, err
	}
	described := []events.Stream{*s}
	return &described[0], eventlog.AddClasses(ctx, vault, described)
}

// PeekStream returns how the events of a store's stream would be filed, and writes nothing. It returns nil for a server's.
func PeekStream(v Ledger, name string) (*events.Stream, error) {
	stored, is := v.(Stored)
	if !is {
		return nil, nil
	}
	return eventlog.Peek(stored.Vault, name)
}

// EventSource returns a view, which must be the newest one of its ledger, for searching events.
func EventSource(w View) (eventsearch.Source, error) {
	if r, remote := w.(*remoteView); remote {
		return r.Client.EventSource(r.pos), nil
	}
	return eventlog.Local(w.(StoredView).View)
}
