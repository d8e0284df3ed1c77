package delta

import (
	"context"

	"graven/internal/engine/base"
	"graven/internal/engine/damage"
	"graven/internal/engine/ledger"
	"graven/internal/engine/logscan"
	"graven/internal/engine/rules"
	"graven/internal/engine/vault"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
)

// Store is what a sync needs of a store. [store.Store] implements it, and documents the methods.
type Store interface {
	Claim(name string) (end func(), err error)
	ClaimWithin(ctx context.Context, name string) (end func(), err error)
	Dir() fsx.Dir
	Following(name string) (v *vault.Vault, err error)
	LetGo(name string)
	MakeMirror(name, text string, g *record.Genesis, first *logscan.Group, authority, policy []byte, vkeys []string) error
	Opened(name string) *vault.Vault
	Options() *base.Options
}

// Vault is what a sync needs of an open vault. [vault.Vault] implements it, and documents the methods.
type Vault interface {
	Announce(a *rules.Authority) error
	Behind(doing string, err error) error
	Follow(ctx context.Context, groups []*logscan.Group, from vault.Origin) (int, vault.Moved, error)
	Ledger() *ledger.Ledger
	Mirror() string
	Publish() error
	ReportDamage(from damage.Source, err error)
	Show(head proof.Checkpoint, note []byte) error
	Shown() uint64
	View() *ledger.View
	ViewUnder(note []byte) (*ledger.View, error)
	Writable() error
}
