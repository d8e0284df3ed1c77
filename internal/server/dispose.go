package server

import (
	"context"

	"connectrpc.com/connect"

	"graven/internal/engine/vault"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/disposal"
	"graven/internal/wire/ledgerpb"
	"graven/internal/wire/retentionwire"
)

func (l *retentionService) Dispose(ctx context.Context, r *connect.Request[ledgerpb.DisposeRequest]) (*connect.Response[ledgerpb.DisposeReport], error) {
	m := r.Msg
	v, by, err := l.author(ctx, m)
	if err != nil {
		return nil, err
	}
	var report *retention.DisposeReport
	warnings, err := l.erase(ctx, v, m.DryRun, func() (_ bool, err error) {
		report, err = l.dispose(ctx, v, retentionwire.FromDisposeRequest(m, by))
		return err == nil, err
	})
	if err != nil {
		return nil, &changeError{error: err}
	}
	report.Shred.Warnings = append(report.Shred.Warnings, warnings...)
	return connect.NewResponse(retentionwire.DisposeReport(report)), nil
}

// dispose shreds with [Options.Shred] first, which may delete the expired rows of tables.
func (l *retentionService) dispose(ctx context.Context, v *vault.Vault, r retention.DisposeRequest) (*retention.DisposeReport, error) {
	return disposal.RetentionOf(v).DisposeWith(ctx, r, func(ctx context.Context, s retention.ShredRequest) (*retention.Report, error) {
		return l.s.opts.Shred(ctx, v, s)
	})
}
