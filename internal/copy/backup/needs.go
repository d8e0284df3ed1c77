package backup

import (
	"context"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/engine/vaultdir"
	"graven/internal/storage/fsx"
)

// Store is what a backup or a restore needs of a store. [store.Store] implements it, and documents the methods.
type Store interface {
	CheckFree(name string) error
	Claim(name string) (end func(), err error)
	Describe(name string) vaultdir.VaultInfo
	Dir() fsx.Dir
	DiscardStage(name string) error
	Host() base.Host
	Identify(name string) vaultdir.VaultInfo
	InstallStage(name string) error
	Options() *base.Options
	ReaderOf(ctx context.Context, name string) (*vault.Vault, error)
	ReplaceByStage(name string) error
	ResumableStage(name string) (fsx.Disk, error)
	Stage(name string) (fsx.Disk, error)
	Unrecovered(name string) string
	VaultDir(name string) fsx.Dir
}

// Vault is what a backup or a restore needs of an open vault. [vault.Vault] implements it, and documents the methods.
type Vault interface {
	Close() error
	Ledger() *ledger.Ledger
	VKeys() []string
	View() *ledger.View
}
