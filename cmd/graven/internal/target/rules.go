package target

import (
	"context"
	"errors"

	"graven"
	"graven/internal/service/filing"
)

// Rules returns the classes and bindings of a vault, or of a lane's home. A server of release 0.1.0 has none.
func Rules(ctx context.Context, v Ledger) (filing.Rules, error) {
	r, remote := v.(*Remote)
	if !remote {
		return filing.Read(ctx, v.Retention())
	}
	rules, err := filing.Read(ctx, r.Client.Retention())
	if err = Answered(err); errors.Is(err, graven.ErrUnsupported) {
		err = nil
	}
	return rules, err
}
