package restoring

import (
	"context"

	"graven"
	"graven/internal/service/backupset"
	"graven/internal/service/keybackup"
)

// findRemoval finds out whether a restored vault was removed, or may have been.
func (r *Run) findRemoval(ctx context.Context, v *graven.Vault, f *Findings) {
	name, id := v.Name(), v.ID().String()
	saved, _ := r.Keys.find(id)
	noted, err := r.notedRemoval(ctx, name)
	policy, _ := v.Policy()
	var warning string
	switch {
	case v.Removed(), saved.Removed != 0 && mayEndAt(v, saved.Removed), noted != nil && noted.ID == id && mayEndAt(v, noted.Seq):
		f.Removed, warning = true, keybackup.RemovalWarning
	case err != nil:
		warning = "it is unknown whether the vault was removed: " + err.Error()
	case policy.Closed():
		warning = "the vault is closed, and may have been removed since this backup"
	default:
		return
	}
	if r.Drill != nil {
		f.Lines = append(f.Lines, warning)
	} else {
		f.Warnings = append(f.Warnings, "vault "+name+": "+warning)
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
