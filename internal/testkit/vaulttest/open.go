package vaulttest

import (
	"context"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/maintenance/scrub"
	"graven/internal/storage/fsx"
)

// Create makes a store with its first vault, and opens it.
func Create(ctx context.Context, host base.Host, c base.CreateOptions, o base.Options) (*store.Store, error) {
	return store.Create(ctx, host, c, o, scrub.New)
}

// Open opens a store, with a scrubber for each vault.
func Open(ctx context.Context, host base.Host, o base.Options) (*store.Store, error) {
	return store.Open(ctx, host, o, scrub.New)
}

// OpenForSync opens a store that is to hold mirrors, or creates one.
func OpenForSync(ctx context.Context, host base.Host, o base.Options) (*store.Store, error) {
	return store.OpenForSync(ctx, host, o, scrub.New)
}

// OpenForRestore opens a store that a backup is to be restored into, or creates one.
func OpenForRestore(ctx context.Context, host base.Host, o base.Options) (*store.Store, error) {
	return store.OpenForRestore(ctx, host, o, scrub.New)
}

// HangingDisk lets files of one folder open only when it is told to go on.
type HangingDisk struct {
	fsx.Disk
	Folder string
	GoOn   chan bool // until it is closed
}

func (d HangingDisk) Open(name string, mode fsx.Mode) (fsx.File, error) {
	if strings.HasPrefix(name, d.Folder) {
		<-d.GoOn
	}
	return d.Disk.Open(name, mode)
}
