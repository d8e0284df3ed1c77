package admin

// This file applies the user's verifier key to the vaults of a backup.

import "graven"

// demandedKey returns the key on the command line, which the first vault must have, or "".
func (r *restoreRun) demandedKey() string {
	if r.key == nil || !r.key.IsDemanded() {
		return ""
	}
	return r.key.Text
}

// applyKey makes the key bind every other vault that has its origin.
func (r *restoreRun) applyKey(o *graven.RestoreOptions) {
	if r.key != nil && !r.key.IsDemanded() {
		o.VKey, o.OtherOrigins = r.key.Text, true
	}
}

// noteCoverage records whether the key has vouched for the vault that was restored last, with the options o.
func (r *restoreRun) noteCoverage(v *graven.RestoreReport, o graven.RestoreOptions) {
	if r.key == nil {
		return
	}
	covered := o.VKey != "" && (!o.OtherOrigins || v.Origin == r.key.Origin)
	r.items[len(r.items)-1]["key_verified"] = covered
	if !covered {
		r.uncovered = append(r.uncovered, v.Vault)
	}
}

// concludeKey names the vaults that a key from the settings does not cover.
func (r *restoreRun) concludeKey() error {
	switch {
	case len(r.uncovered) == 0 || r.key.IsDemanded():
		return nil
	case len(r.uncovered) == len(r.restored) && len(r.errs) == 0:
		return r.key.NoneCovered(r.uncovered...)
	}
	r.key.WarnUncovered(r.uncovered...)
	return nil
}
