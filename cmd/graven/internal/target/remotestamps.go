package target

import (
	"context"

	"graven/internal/client"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/record/stamping"
	"graven/internal/format/stampkeys"
)

// Timestamps implements [Ledger].
func (r *Remote) Timestamps() stamping.Manager { return remoteStamps{r.Client.Timestamps()} }

// remoteStamps administers the time stamps of a server's vault, with the errors of a local store.
type remoteStamps struct{ remote *client.Timestamps }

func (r remoteStamps) Status(ctx context.Context) (*stamping.Status, error) {
	return answeredResult(r.remote.Status(ctx))
}

func (r remoteStamps) Set(ctx context.Context, s stamping.Settings, by retention.Change) (uint64, error) {
	ctx = expectSettings(ctx, stampkeys.Settings, struct {
		V int `json:"v"`
		stamping.Settings
		Reason string `json:"reason,omitempty"`
	}{1, s, by.Reason}, len(s.Authorities) == 0)
	return answeredResult(r.remote.Set(ctx, s, by))
}

func (r remoteStamps) Stamp(ctx context.Context) (*stamping.Report, error) {
	return answeredResult(r.remote.Stamp(ctx))
}

func (r remoteStamps) Renew(ctx context.Context, request stamping.RenewRequest, progress func(stamping.Progress)) (*stamping.Report, error) {
	return answeredResult(r.remote.Renew(ctx, request, progress))
}

func (r remoteStamps) Evidence(ctx context.Context, seq uint64, value record.ID) ([]byte, error) {
	return answeredResult(r.remote.Evidence(ctx, seq, value))
}
