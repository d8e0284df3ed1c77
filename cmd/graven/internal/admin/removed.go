package admin

import (
	"context"
	"errors"

	"graven/cmd/graven/internal/target"
	"graven/internal/copy/backupset"
	"graven/internal/copy/keybackup"
	"graven/internal/engine/base"
	"graven/internal/format/record/retention"
)

// mayNoteRemovals is false if the target belongs to another copy of the store.
func (b *backupRun) mayNoteRemovals() bool {
	return len(b.copied) > 0 && (b.keyFlags.takeOver || !errors.Is(errors.Join(b.errs...), base.ErrConflict))
}

// noteRemovals lets the target note which of its vaults were removed. One that has no tombstone either is damage.
func (b *backupRun) noteRemovals(ctx context.Context, note func(present []string, tombstone backupset.Tombstones) error) {
	if !b.mayNoteRemovals() {
		return
	}
	var lost []string
	err := note(b.all, func(name string) (*retention.End, error) {
		end, err := target.Tombstone(ctx, b.a, name)
		if end == nil && err == nil && b.listed.Warning == "" && !b.a.Conf.VaultGiven {
			lost = append(lost, name)
		}
		return end, err
	})
	if b.gap == nil {
		b.gap = lostVaults(lost...)
	}
	b.gap = errors.Join(b.gap, err)
	b.missed = b.gap
}

// dropRemovedKeys destroys the keys that a folder has of removed vaults.
func (b *backupRun) dropRemovedKeys(ctx context.Context) {
	if b.keys == nil || !b.mayNoteRemovals() {
		return
	}
	claim := keybackup.Claim{Sole: true, TakeOver: b.keyFlags.takeOver}
	for _, result := range b.keys.results {
		claim.Sole = claim.Sole && result.Sole
	}
	b.gap = errors.Join(b.gap, target.DropRemovedKeys(ctx, b.a, b.keys.place, claim))
	b.missed = b.gap
}
