package graven

import (
	"context"

	"graven/internal/engine/embedded"
	"graven/internal/engine/store"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/removal"
	"graven/internal/maintenance/scrub"
)

// Store is a directory of vaults, owned by one process at a time. It is safe for concurrent use.
type Store store.Store

func (s *Store) engine() *store.Store { return (*store.Store)(s) }

func storeOf(s *store.Store, err error) (*Store, error) { return (*Store)(s), err }

// Create creates a store with its first vault, and opens it. The directory must be empty.
func Create(ctx context.Context, host Host, c CreateOptions, o Options) (*Store, error) {
	return storeOf(store.Create(ctx, host.engine(), embedded.CreateOptions(c).Engine(), embedded.Options(o).Engine(), scrub.New))
}

// Open opens a store. The error is [ErrNoStore] if there is none, and [ErrLocked] if another process owns it.
// Vaults are opened by [Store.Vault].
func Open(ctx context.Context, host Host, o Options) (*Store, error) {
	return storeOf(store.Open(ctx, host.engine(), embedded.Options(o).Engine(), scrub.New))
}

// Close closes the store's vaults, which publishes their last checkpoints, and releases the lock.
func (s *Store) Close() error { return s.engine().Close() }

// Vault opens a vault, or returns it if it is already open. An unknown name is [ErrNoVault].
func (s *Store) Vault(ctx context.Context, name string) (*Vault, error) {
	v, err := s.engine().Vault(ctx, name)
	return (*Vault)(v), err
}

// CreateVault creates a vault and opens it. A name that is taken is [ErrVaultExists].
func (s *Store) CreateVault(ctx context.Context, c CreateOptions) (*Vault, error) {
	v, err := s.engine().CreateVault(ctx, embedded.CreateOptions(c).Engine())
	return (*Vault)(v), err
}

// Vaults lists the names of the store's vaults, in order.
func (s *Store) Vaults(ctx context.Context) ([]string, error) { return s.engine().Vaults(ctx) }

// Release closes one vault, so that [Store.Vault] opens and recovers it again. Use it after [ErrPoisoned].
func (s *Store) Release(name string) error { return s.engine().Release(name) }

// RemoveVault deletes a closed vault with its data keys and signing keys, and leaves a tombstone that keeps its name
// taken. This cannot be undone. The error is [ErrDenied] if the vault is not closed or an approval is missing, and also
// [ErrRetained] while a period, a lock or a hold covers anything. A mirror is judged by the records that it has.
//
// After a crash or an error, the same call completes the removal, and so does the next startup. It succeeds for a vault
// that was removed earlier. A [*Vault] that the caller still has can no longer be used.
func (s *Store) RemoveVault(ctx context.Context, name string, r retention.RemoveRequest) (*retention.RemovalReport, error) {
	return removal.Remove(ctx, s.engine(), name, r)
}
