package restoring

import (
	"context"
	"fmt"

	"graven/internal/copy/backup"
	"graven/internal/copy/backupset"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/notice"
)

// ErrRemoved means that a vault was removed from its store after its last backup.
var ErrRemoved = fmt.Errorf("%w: the vault was removed from its store, so it is restored only if --vault names it", base.ErrNoVault)

// wasRemoved ignores the removal of a test copy whose original has grown past that record.
func (r *Run) wasRemoved(ctx context.Context, name string, info backup.Info) bool {
	saved, _ := r.Keys.find(info.ID)
	noted, _ := r.notedRemoval(ctx, name) // findRemoval reports the error
	return saved.Removed != 0 && saved.Removed >= info.Size || noted != nil && noted.ID == info.ID && (noted.Seq == 0 || noted.Seq >= info.Size)
}

// findRemoval finds out whether a restored vault was removed, or may have been.
func (r *Run) findRemoval(ctx context.Context, v *vault.Vault, f *Findings) {
	name, id := v.Name(), v.ID().String()
	saved, _ := r.Keys.find(id)
	noted, err := r.notedRemoval(ctx, name)
	policy, _ := v.Policy()
	var warning string
	switch {
	case v.Removed(), saved.Removed != 0 && mayEndAt(v, saved.Removed), noted != nil && noted.ID == id && mayEndAt(v, noted.Seq):
		f.Removed, warning = true, "the vault was REMOVED from its store, and this restore has brought it back; unless that is intended, remove it again"
	case err != nil:
		warning = "it is unknown whether the vault was removed: " + err.Error()
	case policy.Closed():
		warning = "the vault is closed, and may have been removed since this backup"
	default:
		return
	}
	if r.Drill != nil {
		f.Lines = append(f.Lines, notice.Of(warning))
	} else {
		f.Warnings = append(f.Warnings, notice.Backup.Of("vault "+name+": "+warning))
	}
}

// mayEndAt reports whether a later record can be the removal of this history, and not only that of a test copy. seq is 0
// if it is unknown.
func mayEndAt(v *vault.Vault, seq uint64) bool {
	const closing = 2 // records, with the commit line
	earliest := v.View().Size()
	if policy, _ := v.Policy(); !policy.Closed() {
		earliest += closing
	}
	return seq == 0 || seq >= earliest
}

func (r *Run) notedRemoval(ctx context.Context, name string) (*backupset.Removal, error) {
	switch {
	case r.Archive != nil:
		return r.Archive.Removal(ctx, name)
	case len(r.List) == 0, !isDirectory(r.Source):
		return nil, nil
	}
	folder, err := backupset.Open(r.Source)
	if err != nil {
		return nil, err
	}
	defer folder.Close()
	return folder.Removal(name)
}
