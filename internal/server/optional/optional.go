// Package optional declares what a server looks for in its store and its cluster at run time.
//
// The public interfaces of package server cannot gain methods. The further ones are declared here, so that each
// implementation can assert them at compile time, and a changed signature cannot switch a feature off unnoticed.
//
//	var _ optional.VaultRemover = (*node)(nil)
package optional

import (
	"context"

	"graven"
	"graven/internal/format/record/retention"
)

// VaultCreator is a store outside a cluster that can create vaults.
type VaultCreator interface {
	CreateVault(ctx context.Context, o graven.CreateOptions) (*graven.Vault, error)
}

// VaultRemover is a store that can remove vaults.
type VaultRemover interface {
	RemoveVault(ctx context.Context, name string, r retention.RemoveRequest) (*retention.RemovalReport, error)
	Tombstone(name string) (*retention.End, error)
}

var (
	_ VaultCreator = (*graven.Store)(nil)
	_ VaultRemover = (*graven.Store)(nil)
)
