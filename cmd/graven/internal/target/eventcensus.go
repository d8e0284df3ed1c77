package target

import (
	"context"

	"graven/internal/events/eventlog"
	"graven/internal/format/record/events"
)

// Streams lists the event streams with their last arrivals.
func Streams(ctx context.Context, v Ledger) ([]events.Activity, error) {
	if r, remote := v.(*Remote); remote {
		streams, err := r.Client.EventActivities(ctx)
		return streams, Answered(err)
	}
	vault := v.(Stored).Vault
	streams, err := eventlog.List(ctx, vault)
	if err != nil {
		return nil, err
	}
	return new(eventlog.Census).Activities(ctx, vault.View, streams)
}
