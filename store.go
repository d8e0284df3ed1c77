package graven

import (
	"context"

	"graven/internal/copy/delta"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/record"
	"graven/internal/maintenance/scrub"
)

// Store is a directory of vaults, owned by one process at a time. It is safe for concurrent use.
type Store store.Store

func (s *Store) engine() *store.Store { return (*store.Store)(s) }

func storeOf(s *store.Store, err error) (*Store, error) { return (*Store)(s), err }

// Create creates a store with its first vault, and opens it. The directory must be empty.
func Create(ctx context.Context, host Host, c CreateOptions, o Options) (*Store, error) {
	return storeOf(store.Create(ctx, host.engine(), c.engine(), *o.engine(), scrub.New))
}

// Open opens a store. The error is [ErrNoStore] if there is none, and [ErrLocked] if another process owns it.
// Vaults are opened by [Store.Vault].
func Open(ctx context.Context, host Host, o Options) (*Store, error) {
	return storeOf(store.Open(ctx, host.engine(), *o.engine(), scrub.New))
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
	v, err := s.engine().CreateVault(ctx, c.engine())
	return (*Vault)(v), err
}

// Vaults lists the names of the store's vaults, in order.
func (s *Store) Vaults(ctx context.Context) ([]string, error) { return s.engine().Vaults(ctx) }

// Release closes one vault, so that [Store.Vault] opens and recovers it again. Use it after [ErrPoisoned].
func (s *Store) Release(name string) error { return s.engine().Release(name) }

// CloseVault is [Store.Release], but returns an error if the vault did not close cleanly. A vault that is not open is
// no error.
func (s *Store) CloseVault(name string) error {
	end, err := s.engine().Claim(name)
	if err != nil {
		return err
	}
	defer end()
	return s.engine().CloseVault(name)
}

// Unlock gives up the shared lock of a store that was opened for reading, which would keep writers out during a long
// backup or sync. It first recovers the named vault if that is needed. From then on, vaults are read up to their
// published checkpoints. It does nothing to a store that was opened for writing.
func (s *Store) Unlock(ctx context.Context, name string) error { return s.engine().Unlock(ctx, name) }

// Unrecovered returns a warning if the store was opened for reading, and could not recover the named vault after a
// crash, for example without its signing key. A copy of the vault may then lack acknowledged writes. Otherwise it
// returns "". Call it after [Store.Vault] or [Store.Unlock].
func (s *Store) Unrecovered(name string) string { return s.engine().Unrecovered(name) }

// RewriteKeys writes the files of a vault's signing keys again, encrypted with [Options.SealKey], or in plain text if
// that is nil. It returns their names. A crash leaves each file in its old or its new form. A key that was ever
// stored in plain text may still be recoverable from the disk.
func (s *Store) RewriteKeys(ctx context.Context, name string) (files []string, err error) {
	return s.engine().RewriteKeys(ctx, name)
}

// CheckName returns an error that matches [ErrInvalid] unless a vault can have this name: 1 to 63 characters from a-z,
// 0-9, '.', '_' and '-', starting with a letter or digit.
func CheckName(name string) error { return base.CheckName(name) }

// ReadsSuffix is ".reads". It ends the name of a vault that records the reads of another; see package [graven/internal/server/reads].
const ReadsSuffix = delta.ReadsSuffix

// VaultInfo is what the files of a vault say about it. Nothing in it is verified.
type VaultInfo struct {
	ID         string // empty if the first record cannot be read
	Name       string // in the first record; a mirror may have another name in its store
	Restored   bool   // it must be adopted before it can be written
	Mirror     bool
	Keys       bool  // the log's signing key is in the vault's folder
	LogBytes   int64 // on disk
	BlockBytes int64 // on disk
}

// Describe looks at the files of a vault without opening it, so it also works on a damaged vault. It leaves out what it
// cannot read. For an unknown name it returns the zero value.
func (s *Store) Describe(name string) VaultInfo { return VaultInfo(s.engine().Describe(name)) }

// Identify is [Store.Describe] without the sizes, so its cost does not grow with the vault's files.
func (s *Store) Identify(name string) VaultInfo { return VaultInfo(s.engine().Identify(name)) }

// Shutdown is what a store's files say about how a vault's last writer ended. Nothing in it is verified.
type Shutdown struct {
	Marked  bool   // a writer has left its mark, which a copy without meta/host lacks
	Clean   bool   // the writer ended cleanly, and none has added a record since
	Size    uint64 // the number of records at a clean end
	Replica bool   // the store is a cluster node's, so other nodes may have more records
}

// LastShutdown reads a vault's mark without opening the vault. For an invalid name it returns the zero value.
func (s *Store) LastShutdown(name string) Shutdown {
	if !base.VaultName.MatchString(name) {
		return Shutdown{}
	}
	dir := s.engine().VaultDir(name)
	exists, err := dir.Exists(vaultdir.CleanFile)
	size, clean := vaultdir.ReadClean(dir)
	return Shutdown{Marked: exists || err != nil, Clean: clean, Size: size, Replica: s.engine().InCluster()}
}

// DescribeVault is [Store.Describe] for any copy of a vault's folder, such as a backup.
func DescribeVault(disk Disk) VaultInfo { return VaultInfo(vaultdir.DescribeVault(disk)) }

// VaultID reads the id of a vault without opening it. An unknown name is [ErrNoVault].
func (s *Store) VaultID(name string) (record.VaultID, error) { return s.engine().VaultID(name) }
