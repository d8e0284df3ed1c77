package target

import (
	"context"
	"slices"

	"graven"
	"graven/internal/service/eventlog"
	"graven/record"
	"graven/record/events"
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
