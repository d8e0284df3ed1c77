package graven

import (
	"context"

	"graven/record/retention"
)

var _ retention.Recoverer = (*Retention)(nil)

// Inventory implements [retention.Recoverer]. Writes continue while it runs, and its memory is bounded. In a cluster, it
// fetches the keys that only other nodes have.
func (r *Retention) Inventory(ctx context.Context, values bool) (*retention.Inventory, error) {
	return publicResult(r.engine().Inventory(ctx, values))
}

// ConfirmHolds implements [retention.Recoverer]. It does not switch retention on.
func (r *Retention) ConfirmHolds(ctx context.Context, by retention.Change) (uint64, error) {
	return publicResult(r.engine().ConfirmHolds(ctx, by))
}
