package sql

import (
	"context"

	"graven/record/retention"
)

// Dispose shreds with [Shred] first. The expired rows are then deleted, and no longer keep their blocks.
func (r tableRetention) Dispose(ctx context.Context, request retention.DisposeRequest) (*retention.DisposeReport, error) {
	if request.DryRun {
		return r.Retention.Dispose(ctx, request)
	}
	shred, err := r.Shred(ctx, retention.ShredRequest{Expired: true, Class: request.Class, Change: request.Change})
	if err != nil {
		return nil, err
	}
	report, err := r.Retention.Dispose(ctx, request)
	if report != nil {
		shred.Shredded = append(shred.Shredded, report.Shred.Shredded...) // they expired between the two
		report.Shred = shred
	}
	return report, err
}
