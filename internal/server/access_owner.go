package server

// The store's owner, who comes through the socket of package storesocket, has the rights of the server's own token. Its
// writes carry the name that it gives, as they do when it writes to the store's files. Its reads are recorded as the
// token's.

import (
	"graven/internal/engine/vault"
	"graven/internal/maintenance/retentionadmin"
)

// actor is the caller's name in the records that it writes, if it has the rights of the server's own token.
func (c caller) actor() string {
	if c.owner {
		return c.claim
	}
	return admin
}

// checkClaim keeps the owner from acting under an approver's name. No token allows that either; see approvers.go.
func (c caller) checkClaim(v *vault.Vault) error {
	if c.claim == "" {
		return nil
	}
	approvers, err := retentionadmin.New(v).Approvers()
	if err == nil && approvers.Has(c.claim) {
		return refusedForApprovals("a running server does not take --actor %q for the approver; add that approver's --sign FILE, or use their token with --server URL", c.claim)
	}
	return err
}
