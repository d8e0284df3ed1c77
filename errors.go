package graven

import (
	"graven/internal/engine/base"
	"graven/internal/format/record/retention"
)

// Errors of opening a store or a vault.
var (
	// ErrNoStore means that the directory holds no store.
	ErrNoStore = base.ErrNoStore
	// ErrStoreExists means that the directory already holds a store.
	ErrStoreExists = base.ErrStoreExists
	// ErrNotEmpty means that a store cannot be created, because the directory holds other files.
	ErrNotEmpty = base.ErrNotEmpty
	// ErrLocked means that another process owns the store.
	ErrLocked = base.ErrLocked
	// ErrNoLinks means that the file system has no hard links, as with exFAT and FAT. Such a disk can hold backups and
	// mirrors, but not a vault that signs.
	ErrNoLinks = base.ErrNoLinks
	// ErrNoVault means that the store has no vault of that name.
	ErrNoVault = base.ErrNoVault
	// ErrVaultExists means that the store already has a vault of that name.
	ErrVaultExists = base.ErrVaultExists
	// ErrRemoved means that a vault was removed. It also matches ErrNoVault.
	ErrRemoved = base.ErrRemoved
	// ErrUnfinished means that the first sync of a mirror has not finished, so there is nothing to read yet.
	ErrUnfinished = base.ErrUnfinished
	// ErrUnsupported means a version, format or feature that this program does not know.
	ErrUnsupported = base.ErrUnsupported
	// ErrClosed means that the store or vault was closed.
	ErrClosed = base.ErrClosed
)

// Errors of reading.
var (
	// ErrNotFound means that there is no such key, record or resource at this position.
	ErrNotFound = base.ErrNotFound
	// ErrFuture means a position that the vault has not reached.
	ErrFuture = base.ErrFuture
	// ErrDamaged means that bytes on disk are not those that the ledger names.
	ErrDamaged = base.ErrDamaged
	// ErrUnavailable means that an archive did not return what was asked of it, such as a value in an evicted block.
	// Nothing is known to be damaged, so try again. It also matches ErrBusy.
	ErrUnavailable = base.ErrUnavailable
)

// Errors of writing.
var (
	// ErrInvalid means that the request breaks a rule of the format.
	ErrInvalid = base.ErrInvalid
	// ErrLimit means that a field is over its limit; see [LimitError].
	ErrLimit = base.ErrLimit
	// ErrConflict means that a condition does not hold, or that an idempotency id was used for another request; see
	// [ConflictError].
	ErrConflict = base.ErrConflict
	// ErrDenied means that the vault's policy does not allow the write, or not without a signature.
	ErrDenied = base.ErrDenied
	// ErrReadOnly means that the vault was opened for reading, or cannot be written for a reason that the error gives.
	ErrReadOnly = base.ErrReadOnly
	// ErrFull means that there is no disk space for the transaction. Nothing was written, and it can be retried.
	ErrFull = base.ErrFull
	// ErrBusy means that the queue stayed full until the caller's deadline. Nothing was written.
	ErrBusy = base.ErrBusy
	// ErrPoisoned means that a write or sync failed, and the vault accepts no writes until it is opened again. The
	// transaction may or may not be durable.
	ErrPoisoned = base.ErrPoisoned
	// ErrUnknown means that the caller stopped waiting. The transaction may still become durable.
	ErrUnknown = base.ErrUnknown
)

// Errors of retention and erasure.
var (
	// ErrRetained means that a retention period or a legal hold forbids a destruction. It comes with ErrDenied.
	ErrRetained = retention.ErrRetained
	// ErrErased means that a value was destroyed on purpose. A [*retention.ErasedError] names the record.
	ErrErased = retention.ErrErased
	// ErrNoKey means that a value is encrypted, and that the keyring lacks its key or cannot be opened.
	ErrNoKey = retention.ErrNoKey
	// ErrClock means that the host's clock has leapt ahead; see [Retention]. It comes with ErrDenied.
	ErrClock = retention.ErrClock
)

// ErrPassphrase means that a signing key is encrypted, and its passphrase is missing or wrong. It also matches
// ErrReadOnly: reading, verifying and backups still work.
var ErrPassphrase = base.ErrPassphrase

// Errors of syncing, restoring and adopting.
var (
	// ErrFork means two checkpoints that one honest log cannot both have signed; see [ForkError].
	ErrFork = base.ErrFork
	// ErrLost means that records which exist elsewhere are missing here.
	ErrLost = base.ErrLost
	// ErrOtherKey means that the log has another key than the one that the caller or the mirror knows.
	ErrOtherKey = base.ErrOtherKey
	// ErrInterrupted means that a delta broke off, or that the mirror moved after the delta was made. What arrived is
	// kept, so sync again.
	ErrInterrupted = base.ErrInterrupted
)

// OpError says which op of a transaction an error is about. Its field Op counts from 0, and Err is the cause. The
// conditions of Tx.Require and Tx.RequireUnchanged come before all other ops.
type OpError = base.OpError

// LimitError says which Field of a request is over its Limit, and its Value. It matches [ErrLimit].
type LimitError = base.LimitError

// ConflictError matches [ErrConflict]. It says which Key failed its condition, what was Wanted and what was Found. If
// an idempotency id was used for another request, it has that ID and the Seq of its record instead.
type ConflictError = base.ConflictError

// ForkError is evidence that a log has signed two checkpoints of which neither extends the other. They are in its
// fields Mirror and Source, and in the File that the sync has saved in the mirror's folder. It matches [ErrFork].
type ForkError = base.ForkError
