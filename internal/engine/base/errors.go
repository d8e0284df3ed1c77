package base

import (
	"errors"
	"fmt"

	"graven/internal/format/errvalue"
	"graven/internal/storage/fsx"
)

// What can go wrong, grouped by when it occurs. Test with [errors.Is]; the
// error that is returned wraps one of these and says which value it met.
var (
	// Opening.

	// ErrNoStore: the directory holds no store.
	ErrNoStore = errors.New("no store here")
	// ErrStoreExists: the directory holds a store already.
	ErrStoreExists = errors.New("a store already exists here")
	// ErrNotEmpty: a store cannot be made in a directory that holds something else.
	ErrNotEmpty = errors.New("the directory is not empty")
	// ErrNoVault: the store has no vault of that name.
	ErrNoVault = errors.New("no such vault")
	// ErrVaultExists: the store has a vault of that name already.
	ErrVaultExists = errors.New("vault already exists")
	// ErrUnfinished: a mirror whose first sync did not come to its end; there is nothing to read yet.
	ErrUnfinished = errors.New("not finished yet")
	// ErrFork: two checkpoints that one log cannot both have signed honestly; see [ForkError].
	ErrFork = errors.New("fork")
	// ErrInterrupted: a delta broke off, or the mirror is no longer where it was when the delta was
	// made. What came is kept: ask for its position again, and go on from there.
	ErrInterrupted = errors.New("interrupted")
	// ErrOtherKey: the log has another key than the one that the caller, or a mirror, knows.
	ErrOtherKey = errors.New("another key")
	// ErrUnsupported: a version, format or feature that this program does not know.
	ErrUnsupported = errors.New("not supported by this program")
	// ErrClosed: the store or vault was closed.
	ErrClosed = errors.New("closed")

	// Reading.

	// ErrNotFound: no such key, record or resource at this position.
	ErrNotFound = errvalue.ErrNotFound
	// ErrFuture: a position that the vault has not reached.
	ErrFuture = errvalue.ErrFuture
	// ErrDamaged: bytes on disk are not the bytes that the ledger names.
	ErrDamaged = errors.New("damaged")
	// ErrDerived: what is damaged follows from the log and can be made again from it. It is
	// ErrDamaged too.
	ErrDerived = errors.New("derived")

	// Writing.

	// ErrInvalid: the request breaks a rule of the format.
	ErrInvalid = errvalue.ErrInvalid
	// ErrLimit: a field is longer or larger than its limit; see [LimitError].
	ErrLimit = errvalue.ErrLimit
	// ErrConflict: a precondition does not hold, or an idempotency id was used for another request.
	ErrConflict = errvalue.ErrConflict
	// ErrDenied: the vault's policy does not let this actor write, or not without a signature.
	ErrDenied = errvalue.ErrDenied
	// ErrReadOnly: the vault was opened for reading, or may not be written until it is adopted.
	ErrReadOnly = errvalue.ErrReadOnly
	// ErrFull: the disk has no room for the transaction; nothing of it was written. It may be tried again.
	ErrFull = errvalue.ErrFull
	// ErrBusy: the queue stayed full until the caller's deadline; nothing was written.
	ErrBusy = errvalue.ErrBusy
	// ErrPoisoned: a write or sync failed and the vault takes no more writes
	// until it is opened again. The transaction may or may not be durable.
	ErrPoisoned = errors.New("vault is poisoned by a failed write")
	// ErrUnknown: the caller gave up waiting, or the leader of a cluster lost its place; the
	// transaction may still become durable.
	ErrUnknown = errvalue.ErrUnknown
	// ErrNotLeader: another replica of the vault takes its writes; nothing was written.
	ErrNotLeader = errors.New("another node leads this vault")
	// ErrDiverged: a replica does not hold what the others hold. It must be made again.
	ErrDiverged = errors.New("replica differs from the others")
)

// ErrLocked: another process owns the store.
var ErrLocked = fsx.ErrLocked

// ErrNoLinks means that the file system has no hard links, as with exFAT and FAT. Such a
// disk can hold backups and mirrors, but not a vault that signs.
var ErrNoLinks = fsx.ErrNoLinks

// OpError says which op of a transaction an error is about.
type OpError struct {
	// Op is its place among the transaction's ops, from 0. Conditions on what is only
	// read stand before all others, each kind in the order in which they were added.
	Op  int
	Err error
}

func (e *OpError) Error() string { return fmt.Sprintf("op %d: %v", e.Op, e.Err) }

func (e *OpError) Unwrap() error { return e.Err }

// LimitError says which field of a request is over its limit.
type LimitError struct {
	Field        string
	Value, Limit uint64 // in bytes, or in ops for "ops"
}

func (e *LimitError) Error() string {
	unit := " bytes"
	if e.Field == "ops" {
		unit = ""
	}
	return fmt.Sprintf("%s: %d%s, over the limit of %d", e.Field, e.Value, unit, e.Limit)
}

// Is makes errors.Is(err, ErrLimit) hold.
func (e *LimitError) Is(target error) bool { return target == ErrLimit }

// ConflictError says which condition did not hold, or which id was used for another request.
type ConflictError = errvalue.ConflictError

// ErrLost: others hold a checkpoint over records that this vault does not have.
var ErrLost = errors.New("records that exist elsewhere are missing here")

// ForkError is evidence: two signed checkpoints of one log, of which none extends the
// other. Nothing was moved; both are kept in the mirror's folder.
type ForkError struct {
	Vault  string
	Mirror []byte // the signed note that the mirror had; empty if it had none yet
	Source []byte // the signed note of the source
	File   string // where both are kept, below the mirror's folder
}

func (e *ForkError) Error() string {
	return fmt.Sprintf("vault %q: fork: the histories of the mirror and the source contradict each other; nothing was copied; both signed checkpoints were saved in %s; show them to anyone who relies on this log", e.Vault, e.File)
}

// Is makes errors.Is(err, ErrFork) hold.
func (e *ForkError) Is(target error) bool { return target == ErrFork }
