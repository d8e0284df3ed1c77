package sql

import (
	"context"

	"graven/internal/format/record/retention"
)

// Dispose shreds with [Shred] first. The expired rows are then deleted, and no longer keep their blocks.
func (r tableRetention) Dispose(ctx context.Context, request retention.DisposeRequest) (*retention.DisposeReport, error) {
	return r.DisposeWith(ctx, request, r.Shred)
}
