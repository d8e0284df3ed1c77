package check

import (
	"context"

	"graven/internal/engine/base"
	"graven/internal/engine/damage"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/engine/vaultdir"
	"graven/internal/storage/fsx"
)

// Store is what a check needs of a store. [store.Store] implements it, and documents the methods.
type Store interface {
	BeginCheck() (end func())
	CheckVault(ctx context.Context, name string) error
	Claim(name string) (end func(), err error)
	CloseVault(name string) (err error)
	Damage(name string) *damage.Register
	Describe(name string) vaultdir.VaultInfo
	ExcludeChecks() (end func())
	HoldsLock() bool
	Host() base.Host
	InCluster() bool
	IsClosed() bool
	OpenClaimed(ctx context.Context, name string) (*vault.Vault, error)
	OpenVault(ctx context.Context, name string) (v *vault.Vault, opened bool, err error)
	Opened(name string) *vault.Vault
	Options() *base.Options
	VaultDir(name string) fsx.Dir
}

// Vault is what a check needs of an open vault. [vault.Vault] implements it, and documents the methods.
type Vault interface {
	ClaimScratch() bool
	Closed() bool
	Compact(ctx context.Context) error
	Damage() *damage.Register
	FindSnapshot(w *ledger.View, number uint64) (vault.SnapshotInfo, error)
	Ledger() *ledger.Ledger
	PausePublishing() (authority uint64, resume func())
	PauseWriting() (resume func())
	Published() uint64
	ReleaseScratch()
	View() *ledger.View
	Writable() error
}
