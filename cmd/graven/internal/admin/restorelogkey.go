package admin

// This file applies the user's verifier keys to the vaults of a backup.

import (
	"slices"

	"graven/internal/copy/backup"
)

// demandedKey returns the keys of which the first vault must have one, or "".
func (r *restoreRun) demandedKey() string {
	if r.key == nil {
		return ""
	}
	return r.key.Text()
}

// applyKey makes each key bind the other vault that has its origin.
func (r *restoreRun) applyKey(o *backup.RestoreOptions) {
	if o.VKey == "" {
		o.VKey, o.OtherOrigins = r.demandedKey(), true
	}
}

// noteCoverage records whether a key has vouched for the vault that was restored last.
func (r *restoreRun) noteCoverage(v *backup.RestoreReport) {
	if r.key == nil {
		return
	}
	covered := r.key.Match(v.Vault, v.Origin)
	r.items[len(r.items)-1]["key_verified"] = covered
	if !covered {
		r.uncovered = append(r.uncovered, v.Vault)
	}
}

// concludeKey returns an error if a trusted log is missing, and another has its place.
func (r *restoreRun) concludeKey() error {
	if len(r.uncovered) == 0 {
		return nil
	}
	r.key.NoteUncovered(r.uncovered...)
	if len(r.errs) > 0 || len(r.key.Keys) == 1 { // the first vault has used a single key
		return nil
	}
	return r.key.Conclude(slices.DeleteFunc(slices.Clone(r.restored), func(name string) bool { return slices.Contains(r.uncovered, name) }), r.uncovered)
}
