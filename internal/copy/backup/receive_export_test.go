package backup

import (
	"context"

	"graven/internal/storage/fsx"
)

// ReceiveResuming is Receive for a vault of any size that reads only what is new.
func ReceiveResuming(ctx context.Context, from Source, target fsx.Disk, o Options) (*Report, error) {
	o.SkipSample = true
	return receiveWith(ctx, from, target, "a test", o, 0, sampleBudget)
}
