package server

import (
	"context"
	"slices"

	"connectrpc.com/connect"

	"graven"
	"graven/internal/service/retentionwire"
	"graven/record/retention"
	"graven/server/ledgerpb"
)

func (l *retentionService) Dispose(ctx context.Context, r *connect.Request[ledgerpb.DisposeRequest]) (*connect.Response[ledgerpb.DisposeReport], error) {
	m := r.Msg
	v, by, err := l.author(ctx, m)
	if err != nil {
		return nil, err
	}
	if m.DryRun { // as for a shred
		_, done, err := l.longRead(ctx, m.Vault, nil)
		if err != nil {
			return nil, err
		}
		defer done()
	}
	warnings := l.s.stampFirst(ctx, v, m.DryRun)
	report, err := l.dispose(ctx, v, retention.DisposeRequest{Class: m.Class, DryRun: m.DryRun, Change: by})
	l.s.position(ctx, v.View().Size())
	if err != nil {
		return nil, &changeError{error: err}
	}
	report.Shred.Warnings = slices.Concat(report.Shred.Warnings, warnings, l.awaitErasure(ctx, v, m.DryRun))
	return connect.NewResponse(retentionwire.DisposeReport(report)), nil
}

// dispose shreds with [Options.Shred] first, which may delete the expired rows of tables.
func (l *retentionService) dispose(ctx context.Context, v *graven.Vault, r retention.DisposeRequest) (*retention.DisposeReport, error) {
	return v.Retention().DisposeWith(ctx, r, func(ctx context.Context, s retention.ShredRequest) (*retention.Report, error) {
		return l.s.opts.Shred(ctx, v, s)
	})
}
