package target

import (
	"graven/internal/server"
	"graven/internal/server/ruleadvice"
)

// PrefixWarnings says if the prefix of a new grant misses the vault's keys only by case. A server says that by itself.
func PrefixWarnings(v Ledger, prefix string) []string {
	if _, remote := v.(*Remote); remote {
		return nil
	}
	return ruleadvice.Prefix(v.View().List, prefix)
}

// ReplacedGrant warns if a credential has a grant, which a new one would replace. A server says that by itself.
func ReplacedGrant(v Ledger, credential string) []string {
	if stored, local := v.(Stored); local {
		if old, err := server.GrantTo(stored.Vault, credential); err == nil {
			return []string{ruleadvice.Replaced(old.Seq, old.Actor, old.Roles, old.Prefix)}
		}
	}
	return nil
}

// UnverifiedGrants is [Ledger.Grants] without a proof from a server. It serves only for advice.
func UnverifiedGrants(v Ledger) ([]server.Grant, error) {
	if r, remote := v.(*Remote); remote {
		return r.claimedGrants()
	}
	return v.Grants()
}
