package graven

import "context"

// Create makes a store with its first vault, and opens it.
func Create(ctx context.Context, host Host, c CreateOptions, o Options) (*Store, error) {
	return createStore(ctx, host, c, o, newScrubber)
}

// Open opens a store, with a scrubber for each vault.
func Open(ctx context.Context, host Host, o Options) (*Store, error) {
	return openStore(ctx, host, o, newScrubber)
}

// OpenForSync opens a store that is to hold mirrors, or creates one.
func OpenForSync(ctx context.Context, host Host, o Options) (*Store, error) {
	return openStoreForSync(ctx, host, o, newScrubber)
}

// OpenForRestore opens a store that a backup is to be restored into, or creates one.
func OpenForRestore(ctx context.Context, host Host, o Options) (*Store, error) {
	return openStoreForRestore(ctx, host, o, newScrubber)
}
