package admin

import (
	"context"
	"errors"

	"graven"
	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/service/backupset"
	"graven/internal/service/keybackup"
	"graven/record/retention"
)

// noteRemovals lets the target note which of its vaults were removed, unless it belongs to another copy of the store.
func (b *backupRun) noteRemovals(ctx context.Context, note func(present []string, tombstone backupset.Tombstones) error) {
	if len(b.keyed)+len(b.keyless) == 0 || errors.Is(errors.Join(b.errs...), graven.ErrConflict) {
		return
	}
	err := note(b.all, func(name string) (*retention.End, error) { return target.Tombstone(ctx, b.a, name) })
	if err != nil {
		b.a.Talk("warning: a restore from this backup may not know of removed vaults: %s", cli.OneLine(err.Error()))
	}
}

// tellRemoval says if a restored vault was removed, or may have been.
func (r *restoreRun) tellRemoval(ctx context.Context, v *graven.Vault, item map[string]any) {
	name, id := v.Name(), v.ID().String()
	saved, _ := r.keys.find(id)
	noted, err := r.notedRemoval(ctx, name)
	policy, _ := v.Policy()
	var warning string
	switch {
	case v.Removed(), saved.Removed != 0 && mayEndAt(v, saved.Removed), noted != nil && noted.ID == id && mayEndAt(v, noted.Seq):
		item["removed"], warning = true, keybackup.RemovalWarning
	case err != nil:
		warning = "it is unknown whether the vault was removed: " + err.Error()
	case policy.Closed():
		warning = "the vault is closed, and may have been removed since this backup"
	default:
		return
	}
	if r.drill != nil {
		r.describe(name, warning)
	} else {
		r.warnings = append(r.warnings, "vault "+name+": "+warning)
	}
}

// mayEndAt reports whether a later record can be the removal of this history, and not only that of a test copy. seq is 0
// if it is unknown.
func mayEndAt(v *graven.Vault, seq uint64) bool {
	const closing = 2 // records, with the commit line
	earliest := v.View().Size()
	if policy, _ := v.Policy(); !policy.Closed() {
		earliest += closing
	}
	return seq == 0 || seq >= earliest
}

func (r *restoreRun) notedRemoval(ctx context.Context, name string) (*backupset.Removal, error) {
	switch {
	case r.saved != nil:
		return r.saved.Removal(ctx, name)
	case len(r.list) == 0, !cli.IsDirectory(r.source):
		return nil, nil
	}
	folder, err := backupset.Open(r.source)
	if err != nil {
		return nil, err
	}
	defer folder.Close()
	return folder.Removal(name)
}
