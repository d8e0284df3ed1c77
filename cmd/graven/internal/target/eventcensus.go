package target

import (
	"context"

	"graven"
	"graven/internal/service/eventlog"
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
