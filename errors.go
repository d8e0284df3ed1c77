package graven

import (
	"errors"
	"reflect"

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
	// ErrDerived means damage to a file that can be rebuilt from the log. Such an error also matches ErrDamaged.
	ErrDerived = base.ErrDerived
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
	// ErrUnknown means that the caller stopped waiting, or that a cluster's leader changed. The transaction may still
	// become durable.
	ErrUnknown = base.ErrUnknown
	// ErrNotLeader means that another replica takes the vault's writes. Nothing was written.
	ErrNotLeader = base.ErrNotLeader
	// ErrDiverged means that a replica differs from the others, and must be rebuilt.
	ErrDiverged = base.ErrDiverged
)

// Errors of retention and erasure.
var (
	// ErrRetained means that a retention period or a legal hold forbids a destruction. It comes with ErrDenied.
	ErrRetained = retention.ErrRetained
	// ErrErased means that a value was destroyed on purpose. A [*retention.ErasedError] names the record.
	ErrErased = retention.ErrErased
	// ErrNoKey means that a value is encrypted, and that the keyring lacks its key or cannot be opened.
	ErrNoKey = retention.ErrNoKey
	// ErrClock means that the host's clock has leapt ahead; see [Retention.ConfirmClock]. It comes with ErrDenied.
	ErrClock = retention.ErrClock
)

// Errors about signing keys.
var (
	// ErrPassphrase means that a signing key is encrypted, and its passphrase is missing or wrong. It also matches
	// ErrReadOnly: reading, verifying and backups still work.
	ErrPassphrase = base.ErrPassphrase
	// ErrNoSigner means that the [Signer] cannot be reached. It also matches ErrBusy: nothing was written.
	ErrNoSigner = base.ErrNoSigner
	// ErrRefused means that the [Signer] will not sign this. It also matches ErrReadOnly.
	ErrRefused = base.ErrRefused
)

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

// OpError says which op of a transaction an error is about.
type OpError struct {
	// Op is the op's number, from 0. Conditions that were added with [Tx.Require] or [Tx.RequireUnchanged] come before
	// all other ops. Each kind is in the order in which it was added.
	Op  int
	Err error
}

func (e *OpError) Error() string { return (*base.OpError)(e).Error() }

// Unwrap returns Err.
func (e *OpError) Unwrap() error { return e.Err }

// As lets the engine recognise the error. Programs need not call it.
func (e *OpError) As(target any) bool { return base.AsTwin(e, target) }

// LimitError says which field of a request is over its limit. It matches [ErrLimit].
type LimitError struct {
	Field        string
	Value, Limit uint64 // in bytes, or in ops for the field "ops"
}

func (e *LimitError) Error() string { return (*base.LimitError)(e).Error() }

// Is reports whether target is [ErrLimit].
func (e *LimitError) Is(target error) bool { return target == ErrLimit }

// As lets the engine recognise the error. Programs need not call it.
func (e *LimitError) As(target any) bool { return base.AsTwin(e, target) }

// ConflictError says which condition did not hold, or which earlier request a transaction repeats. It matches
// [ErrConflict].
type ConflictError struct {
	Key    string // the key, quoted, or the range of keys; empty if the conflict is not about a key
	Op     int    // the number of the condition, as in [OpError]
	Wanted string
	Found  string

	ID     string // the idempotency id that record Seq used for another request; empty in other conflicts
	Signed bool   // the same signed request was already committed as record Seq
	Seq    uint64
}

func (e *ConflictError) Error() string { return (*base.ConflictError)(e).Error() }

// Is reports whether target is [ErrConflict].
func (e *ConflictError) Is(target error) bool { return target == ErrConflict }

// As lets the engine recognise the error. Programs need not call it.
func (e *ConflictError) As(target any) bool { return base.AsTwin(e, target) }

// ForkError is evidence that a log has signed two checkpoints of which neither extends the other. The sync copied
// nothing, and saved both in the mirror's folder. It matches [ErrFork].
type ForkError struct {
	Vault  string
	Mirror []byte // the signed checkpoint that the mirror had; empty if it had none yet
	Source []byte // the signed checkpoint of the source
	File   string // where both were saved, relative to the mirror's folder
}

func (e *ForkError) Error() string { return (*base.ForkError)(e).Error() }

// Is reports whether target is [ErrFork].
func (e *ForkError) Is(target error) bool { return target == ErrFork }

// As lets the engine recognise the error. Programs need not call it.
func (e *ForkError) As(target any) bool { return base.AsTwin(e, target) }

// public gives an error of the engine the type that this package has for it, so that a type assertion works.
// Where such an error is wrapped in another, [errors.As] converts it.
func public(err error) error {
	_, converted := convertError(err)
	return converted
}

var joinType = reflect.TypeOf(errors.Join(ErrInvalid))

func convertError(err error) (changed bool, converted error) {
	switch e := err.(type) {
	case *base.OpError:
		return true, &OpError{Op: e.Op, Err: public(e.Err)}
	case *base.LimitError:
		return true, (*LimitError)(e)
	case *base.ConflictError:
		return true, (*ConflictError)(e)
	case *base.ForkError:
		return true, (*ForkError)(e)
	case interface{ Unwrap() []error }:
		parts := each(e.Unwrap(), func(part error) error {
			differs, part := convertError(part)
			changed = changed || differs
			return part
		})
		if changed && reflect.TypeOf(err) == joinType {
			return true, errors.Join(parts...)
		}
	}
	return false, err
}
