package target

import (
	"context"

	"graven/internal/maintenance/filing"
)

// Rules returns the classes and bindings of a vault, or of a lane's home.
func Rules(ctx context.Context, v Ledger) (filing.Rules, error) {
	rules, err := filing.Read(ctx, v.Retention())
	return rules, Answered(err)
}
