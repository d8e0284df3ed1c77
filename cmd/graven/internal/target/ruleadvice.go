package target

import (
	"graven/internal/service/ruleadvice"
	"graven/server"
)

// PrefixWarnings says if the prefix of a new grant misses the vault's keys only by case. A server says that by itself.
func PrefixWarnings(v Ledger, prefix string) []string {
	if _, remote := v.(*Remote); remote {
		return nil
	}
	return ruleadvice.Prefix(v.View().List, prefix)
}

// UnverifiedGrants is [Ledger.Grants] without a proof from a server. It serves only for advice.
func UnverifiedGrants(v Ledger) ([]server.Grant, error) {
	if r, remote := v.(*Remote); remote {
		return r.claimedGrants()
	}
	return v.Grants()
}
