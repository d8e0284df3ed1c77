package admin

// This file applies the user's verifier key to the vaults of a backup.

import (
	"slices"

	"graven"
)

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
		return
	}
	// As in a check, a mirror does not vouch for a backup in which another vault has its original name.
	original := r.store.Describe(v.Vault).Name
	r.vouched = r.vouched || original == v.Vault || !slices.Contains(r.List, original)
}

// concludeKey names the vaults that a key from the settings does not cover. It returns an error if it covers none.
func (r *restoreRun) concludeKey() error {
	if len(r.uncovered) == 0 || r.key.IsDemanded() {
		return nil
	}
	// The key may be for a vault that has failed, or for the first one, if --vault leaves that out.
	skipsFirst := len(r.List) > 0 && !slices.Contains(r.restored, r.List[0])
	if r.vouched || skipsFirst || len(r.errs) > 0 {
		r.key.WarnUncovered(r.uncovered...)
		return nil
	}
	err := r.key.NoneCovered(r.uncovered...)
	if err != nil {
		r.distrustAll()
	}
	return err
}
