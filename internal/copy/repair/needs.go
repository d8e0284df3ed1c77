package repair

import (
	"context"

	"graven/internal/engine/base"
	"graven/internal/engine/damage"
	"graven/internal/engine/vault"
)

// Store is what a repair needs of a store. [store.Store] implements it, and documents the methods.
type Store interface {
	CheckVault(ctx context.Context, name string) error
	Claim(name string) (end func(), err error)
	CloseVault(name string) (err error)
	Damage(name string) *damage.Register
	Host() base.Host
	Opened(name string) *vault.Vault
	Options() *base.Options
}
