package cli

import (
	"context"
	"time"

	"graven/internal/storage/fsx/machine"
)

// Now returns the time by the clock that the stores of a context have.
func Now(ctx context.Context) time.Time {
	if m := machine.Of(ctx); m != nil && m.Now != nil {
		return m.Now()
	}
	return time.Now()
}
