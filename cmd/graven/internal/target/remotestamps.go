package target

import (
	"context"
	"errors"

	"graven/record"
	"graven/record/retention"
	"graven/record/stamping"
)

// Timestamps implements [Ledger].
func (r *Remote) Timestamps() stamping.Manager { return remoteStamps{} }

type remoteStamps struct{}

var errRemoteStamps = errors.New("time stamps cannot be administered through a server; use --store DIR")

func (remoteStamps) Status(context.Context) (*stamping.Status, error) { return nil, errRemoteStamps }
func (remoteStamps) Stamp(context.Context) (*stamping.Report, error)  { return nil, errRemoteStamps }

func (remoteStamps) Set(context.Context, stamping.Settings, retention.Change) (uint64, error) {
	return 0, errRemoteStamps
}

func (remoteStamps) Renew(context.Context, stamping.RenewRequest, func(stamping.Progress)) (*stamping.Report, error) {
	return nil, errRemoteStamps
}

func (remoteStamps) Evidence(context.Context, uint64, record.ID) ([]byte, error) {
	return nil, errRemoteStamps
}
