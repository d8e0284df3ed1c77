package server

import (
	"context"

	"connectrpc.com/connect"

	"graven/internal/format/record/retention"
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
		report, err = l.s.opts.Retention(v).Dispose(ctx, retentionwire.FromDisposeRequest(m, by))
		return err == nil, err
	})
	if err != nil {
		return nil, &changeError{error: err}
	}
	report.Shred.Warnings = append(report.Shred.Warnings, warnings...)
	return connect.NewResponse(retentionwire.DisposeReport(report)), nil
}
