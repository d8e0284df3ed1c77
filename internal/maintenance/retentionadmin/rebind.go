package retentionadmin

import (
	"context"

	"graven/record/retention"
)

// Rebind is [Admin.Bind] for a caller that makes the existing tables fit afterwards.
func (a *Admin) Rebind(ctx context.Context, b retention.Binding, by retention.Change) (uint64, error) {
	if err := a.CheckBinding(b, by); err != nil {
		return 0, err
	}
	return a.commit(ctx, a.bindingFacts(a.vault.View(), b, by))
}
