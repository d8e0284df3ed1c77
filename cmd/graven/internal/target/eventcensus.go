package target

import (
	"context"
	"fmt"
	"slices"

	"graven"
	"graven/internal/service/eventlog"
	"graven/record"
	"graven/record/events"
	"graven/record/retention"
)

// Streams lists the event streams with their last arrivals.
func Streams(ctx context.Context, v Ledger) ([]events.Activity, error) {
	if r, remote := v.(*Remote); remote {
		census, err := r.Client.EventCensus(ctx, nil)
		if err != nil {
			return nil, Answered(err)
		}
		return census.Streams, nil
	}
	vault := v.(Stored).Vault
	streams, err := eventlog.List(ctx, vault)
	if err != nil {
		return nil, err
	}
	return new(eventlog.Census).Activities(ctx, vault.View, streams)
}

// ListField returns the member that a stream's writers unwrap, as far as the vault says. The answer is unverified, and empty if
// there is none or the vault does not say.
func ListField(ctx context.Context, w View, stream string) string {
	if r, remote := w.(*remoteView); remote {
		streams, _ := r.Client.EventStreams(ctx)
		if i := slices.IndexFunc(streams, func(s events.Stream) bool { return s.Name == stream }); i >= 0 {
			return streams[i].List
		}
		return ""
	}
	key, _ := eventlog.Declaration(stream)
	declared, _ := w.(StoredView).View.In(record.SpaceSystem).Get([]byte(key))
	_, rules, _ := events.ParseRules(declared.Type)
	return rules.List
}

// EventsElsewhere counts the events of other hours that may belong to the hours of a query. The view must be the newest one of
// its ledger. The count is nil if a server gives none.
func EventsElsewhere(ctx context.Context, w View, q *events.Query) (*events.Elsewhere, error) {
	if !q.Dated() {
		return &events.Elsewhere{}, nil
	}
	if r, remote := w.(*remoteView); remote {
		census, err := r.Client.EventCensus(ctx, q)
		if err != nil {
			return nil, Answered(err)
		}
		return census.Elsewhere, nil
	}
	return new(eventlog.Census).Elsewhere(ctx, func() *graven.View { return w.(StoredView).View }, q)
}

// PlaceHold places a legal hold, and says which events it may fail to keep.
func PlaceHold(ctx context.Context, v Ledger, matter string, s retention.Scope, by retention.Change) (seq uint64, warnings []string, err error) {
	manager := v.Retention()
	if r, remote := manager.(remoteRetention); remote {
		seq, warnings, err = r.remote.PlaceHoldWithWarnings(ctx, matter, s, by)
		if seq != 0 && len(warnings) == 0 && eventlog.HasDates(s) {
			warnings = uncountedByServer(ctx, v.(*Remote), s)
		}
		return seq, warnings, Answered(err)
	}
	if seq, err = manager.PlaceHold(ctx, matter, s, by); seq == 0 {
		return seq, nil, err
	}
	return seq, new(eventlog.Census).HoldWarnings(ctx, v.(Stored).Vault, s), nil
}

// uncountedByServer warns if a hold on dates reaches a stream, and the server is known to have no census.
func uncountedByServer(ctx context.Context, r *Remote, s retention.Scope) []string {
	streams, _ := r.Client.EventStreams(ctx) // the hold is placed, and a server before 0.3.0 has no streams
	i := slices.IndexFunc(streams, func(stream events.Stream) bool { return eventlog.Reaches(s, &stream) })
	if i < 0 {
		return nil
	}
	census, err := r.Client.EventCensus(ctx, &events.Query{Stream: streams[i].Name})
	if err != nil || census.Elsewhere != nil {
		return nil
	}
	return []string{fmt.Sprintf("NOT COUNTED: events that may belong to these dates but are not held, such as those without a time of their own; "+
		"that requires a server of release 0.4.0. To keep them, hold the prefix of each stream without dates, such as %s", events.KeyPrefix(streams[i].Name))}
}
