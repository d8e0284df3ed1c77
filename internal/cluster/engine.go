package cluster

import (
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
)

// Replication works below the public API. These functions give the engine's side of a store and of a vault.

func storeEngine(s *store.Store) *store.Store { return (*store.Store)(s) }

func engine(v *vault.Vault) *vault.Vault { return (*vault.Vault)(v) }

// draftVault prepares a vault without creating it.
func draftVault(s *store.Store, c base.CreateOptions) (*vault.Founding, error) {
	return storeEngine(s).Draft(base.CreateOptions{Vault: c.Vault, Origin: c.Origin, Region: c.Region})
}
