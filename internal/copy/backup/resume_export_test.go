package backup

import (
	"context"

	"graven/internal/storage/fsx"
)

// RunResuming is Run for a vault of any size that reads only what is new.
func RunResuming(ctx context.Context, s Store, name string, target fsx.Disk, o Options) (*Report, error) {
	o.SkipSample = true
	return runWith(ctx, s, name, target, o, 0, sampleBudget, nil)
}
