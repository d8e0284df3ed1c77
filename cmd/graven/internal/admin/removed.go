package admin

import (
	"context"
	"errors"

	"graven"
	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/service/backupset"
	"graven/record/retention"
)

// noteRemovals lets the target note which of its vaults were removed, unless it belongs to another copy of the store.
func (b *backupRun) noteRemovals(ctx context.Context, note func(present []string, tombstone backupset.Tombstones) error) {
	if len(b.keyed)+len(b.keyless) == 0 || errors.Is(errors.Join(b.errs...), graven.ErrConflict) {
		return
	}
	tombstone := func(name string) (*retention.End, error) { return target.Tombstone(ctx, b.a, name) }
	if b.keys != nil {
		tombstone = b.keys.noteRemovals(ctx, tombstone)
	}
	if err := note(b.all, tombstone); err != nil {
		b.a.Talk("warning: a restore from this backup may not know of removed vaults: %s", cli.OneLine(err.Error()))
	}
}
