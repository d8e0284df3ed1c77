package cluster

import (
	"graven"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
)

// Replication works below the public API. These functions give the engine's side of a store and of a vault.

func storeEngine(s *graven.Store) *store.Store { return (*store.Store)(s) }

func engine(v *graven.Vault) *vault.Vault { return (*vault.Vault)(v) }

// draftVault prepares a vault without creating it.
func draftVault(s *graven.Store, c graven.CreateOptions) (*vault.Founding, error) {
	return storeEngine(s).Draft(base.CreateOptions{Vault: c.Vault, Origin: c.Origin, Region: c.Region})
}
