package graven

import (
	"context"

	"graven/record/retention"
)

// Rebind is [Retention.Bind] that accepts [Retention.Misfits]. It is for tables whose present binding forbids the change
// that the new one requires. They take no rows until they are altered to fit, which sql.Bind does.
func (r *Retention) Rebind(ctx context.Context, b retention.Binding, by retention.Change) (uint64, error) {
	return publicResult(r.engine().Rebind(ctx, b, by))
}
