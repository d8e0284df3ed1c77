package anchors

import (
	"context"

	"graven/internal/format/proof"
	"graven/internal/format/record/anchoring"
)

// Try checks that a log answers under its key, and accepts the access token for reading. It submits and records nothing.
func (a *Anchorer) Try(ctx context.Context, log anchoring.Log) error {
	return a.ask(ctx, log, func(ctx context.Context, other otherLog, _ proof.VKey) error { return other.try(ctx) })
}
