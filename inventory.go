package graven

import (
	"context"

	"graven/internal/engine/vault"
	"graven/internal/format/record/retention"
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

// DecryptAll is [Retention.Inventory] with values. It also decrypts every readable value, and fails with [ErrDamaged] if
// one does not fit its key.
func (r *Retention) DecryptAll(ctx context.Context) (*retention.Inventory, error) {
	return publicResult(r.engine().DecryptAll(ctx))
}

// HoldsUnconfirmed reports whether the vault was adopted or is known to be rolled back, and
// [Retention.ConfirmHolds] has not been called since.
func (w *View) HoldsUnconfirmed() (bool, error) {
	return publicResult(vault.HoldsUnconfirmed(w.engine()))
}
