package graven

import (
	"context"

	"graven/internal/engine/vault"
	"graven/internal/wal"
	"graven/proof"
	"graven/record"
)

// This file has what release 0.1.0 exported for its cluster, which now uses the engine directly. All of it keeps working.

// Persist makes groups of records durable, in place of a vault's write-ahead log.
//
// Deprecated: it exists for package [graven/cluster]. Use that package to replicate a store.
type Persist interface {
	Reserve(n int) error
	Append(g *wal.Group) error
	Sync() error
	Secure() error
	Read(fn func(wal.Group) error) (wal.Report, error)
	Reset() error
	Clear() error
	Oldest() uint64
	Forget(height uint64)
	Pending() (groups int, bytes int64)
	Shrink() error
	Close() error
}

// Shared is the log of a cluster as one replica of a vault sees it; see [Host.Share]. Package [graven/cluster]
// implements it, and no other module can.
type Shared interface {
	Persist
	Filed(traced func(*wal.Group) (bool, error)) error
	Confirm() error
	Spread(b record.Block, open func() (File, error)) error
	Fetch(b record.Block) (File, error)
	Heal(id record.ID) ([]byte, error)
	Damaged(what error)
	Forward(ctx context.Context, tx []byte, blocks []record.Block, open func(record.Block) (File, error)) (seq uint64, err error)
}

// Elder is a replica that is ahead of this one. What it returns is verified.
//
// Deprecated: it exists for package [graven/cluster]. Use that package to replicate a store.
type Elder interface {
	Head(ctx context.Context) ([]byte, error)
	Lines(ctx context.Context, from uint64) ([]byte, error)
	Artifacts(ctx context.Context, ids []record.ID) ([][]byte, error)
	Ended(ctx context.Context, class string, number uint64) (count uint64, ended bool, err error)
	Block(ctx context.Context, b record.Block) (File, error)
}

// Founding is all that a new vault is made of. Anyone who has it can create the same vault again.
//
// Deprecated: it exists for package [graven/cluster]. Use that package to replicate a store.
type Founding struct {
	Lines     []byte // the first two lines of the log
	Authority []byte // the documents that they name
	Policy    []byte
	Keys      proof.Keys `json:"-"` // secret
}

// Name returns the name of the vault.
func (f *Founding) Name() (string, error) { return (*vault.Founding)(f).Name() }

// Vault returns the id of the vault.
func (f *Founding) Vault() (record.VaultID, error) { return (*vault.Founding)(f).Vault() }

// Draft prepares a vault without creating it.
//
// Deprecated: it exists for package [graven/cluster]. Use that package to replicate a store.
func (s *Store) Draft(c CreateOptions) (*Founding, error) {
	f, err := s.engine().Draft(c.engine())
	return (*Founding)(f), err
}

// Plant creates the vault of a founding. A name that is taken is [ErrVaultExists].
//
// Deprecated: it exists for package [graven/cluster]. Use that package to replicate a store.
func (s *Store) Plant(f *Founding) error { return s.engine().Plant((*vault.Founding)(f)) }

// Founded returns the founding of a vault that is not open, and its number of records.
//
// Deprecated: it exists for package [graven/cluster]. Use that package to replicate a store.
func (s *Store) Founded(ctx context.Context, name string) (f *Founding, size uint64, err error) {
	founding, size, err := s.engine().Founded(ctx, name)
	return (*Founding)(founding), size, err
}

// Founding returns what this vault was made of, with its keys.
//
// Deprecated: it exists for package [graven/cluster]. Use that package to replicate a store.
func (v *Vault) Founding() (*Founding, error) {
	f, err := v.engine().Founding()
	return (*Founding)(f), err
}

// Leave takes the store out of a cluster that can no longer decide. Its vaults must then be adopted, unless the store
// was the only node (alone). No vault may be open.
//
// Deprecated: it exists for package [graven/cluster]. Use that package to replicate a store.
func (s *Store) Leave(ctx context.Context, alone bool) error {
	return s.engine().Leave(ctx, alone)
}

// Retire closes a vault, moves its folder to aside/, and returns the new name.
//
// Deprecated: it exists for package [graven/cluster]. Use that package to replicate a store.
func (s *Store) Retire(name string) (to string, err error) {
	return s.engine().Retire(name)
}

// Reinstate puts back what [Store.Retire] moved away.
//
// Deprecated: it exists for package [graven/cluster]. Use that package to replicate a store.
func (s *Store) Reinstate(name, aside string) error {
	return s.engine().Reinstate(name, aside)
}

// Lead says whether this replica decides the next groups. If it does not, it refuses them with [ErrNotLeader].
//
// Deprecated: it exists for package [graven/cluster]. Use that package to replicate a store.
func (v *Vault) Lead(leads bool) {
	v.engine().Lead(leads)
}

// Rest returns when no group is being committed.
//
// Deprecated: it exists for package [graven/cluster]. Use that package to replicate a store.
func (v *Vault) Rest() error {
	return v.engine().Rest()
}

// Settle asks a replica to sync its files and publish a checkpoint soon. It does not wait.
//
// Deprecated: it exists for package [graven/cluster]. Use that package to replicate a store.
func (v *Vault) Settle() {
	v.engine().Settle()
}

// Apply adds a group that the cluster has decided. The error is [ErrDiverged] if it does not fit this replica.
//
// Deprecated: it exists for package [graven/cluster]. Use that package to replicate a store.
func (v *Vault) Apply(g *wal.Group) error {
	return v.engine().Apply(g)
}

// CommitForwarded commits a transaction that another replica has received, and returns its record.
//
// Deprecated: it exists for package [graven/cluster]. Use that package to replicate a store.
func (v *Vault) CommitForwarded(ctx context.Context, text []byte) (seq uint64, err error) {
	seq, err = v.engine().CommitForwarded(ctx, text)
	return seq, public(err)
}

// CatchUp copies what another replica has and this one lacks. This replica must not lead.
//
// Deprecated: it exists for package [graven/cluster]. Use that package to replicate a store.
func (v *Vault) CatchUp(ctx context.Context, from Elder) (err error) {
	return v.engine().CatchUp(ctx, from)
}

// Head returns the signed checkpoint of the newest commit, as [View.Checkpoint] does.
//
// Deprecated: it exists for package [graven/cluster]. Use that package to replicate a store.
func (v *Vault) Head() []byte {
	return v.engine().Head()
}

// Lines returns whole groups of log lines from a record on, some megabytes at a time.
//
// Deprecated: it exists for package [graven/cluster]. Use that package to replicate a store.
func (v *Vault) Lines(from uint64) ([]byte, error) {
	return v.engine().Lines(from)
}

// Artifacts reads and verifies artifacts, without asking another replica.
//
// Deprecated: it exists for package [graven/cluster]. Use that package to replicate a store.
func (v *Vault) Artifacts(ids []record.ID) ([][]byte, error) {
	return v.engine().Artifacts(ids)
}

// Ended returns how many artifacts a block has, if it takes no more.
//
// Deprecated: it exists for package [graven/cluster]. Use that package to replicate a store.
func (v *Vault) Ended(class string, number uint64) (count uint64, ended bool) {
	return v.engine().Ended(class, number)
}

// OpenBlock opens the file of a sealed block, or of a chunk block that waits for its group. The caller closes it.
//
// Deprecated: it exists for package [graven/cluster]. Use that package to replicate a store.
func (v *Vault) OpenBlock(b record.Block) (File, error) {
	return v.engine().OpenBlock(b)
}

// Receive verifies and keeps a chunk block that the leader sends ahead of its group, until drop is called.
//
// Deprecated: it exists for package [graven/cluster]. Use that package to replicate a store.
func (v *Vault) Receive(b record.Block, from File) (drop func(), err error) {
	return v.engine().Receive(b, from)
}

// SweepWaiting removes chunk blocks that an earlier process left waiting.
//
// Deprecated: it exists for package [graven/cluster]. Use that package to replicate a store.
func (v *Vault) SweepWaiting() error {
	return v.engine().SweepWaiting()
}
