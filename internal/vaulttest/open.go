package vaulttest

import (
	"context"

	"graven/internal/base"
	"graven/internal/scrub"
	"graven/internal/store"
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
