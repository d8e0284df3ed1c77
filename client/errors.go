package client

import (
	"graven/internal/client"
	"graven/internal/format/errvalue"
	"graven/internal/format/record/retention"
)

// ErrLie means that the server's answer failed verification. An error that does not match it accuses nobody: the answer had
// a newer format, exceeded a limit, was refused, or did not arrive.
var ErrLie = client.ErrLie

// ErrUnproven means that the server claims an erasure which the client could not verify; see the option TrustErasures.
var ErrUnproven = client.ErrUnproven

// These errors are the same values as those of an embedded vault. Only ErrNotFound and ErrErased are proven. The others
// are the server's claims, and a claim that the client has refuted matches [ErrLie] instead.
var (
	// ErrNotFound means that absence is proven. A server's mere claim, as of a missing vault, does not match it.
	ErrNotFound = errvalue.ErrNotFound
	// ErrErased means that a value was destroyed on purpose; see also [ErrUnproven].
	ErrErased = retention.ErrErased
	// ErrFuture means a position that the vault has not reached.
	ErrFuture = errvalue.ErrFuture
	// ErrInvalid means that the request breaks a rule of the format.
	ErrInvalid = errvalue.ErrInvalid
	// ErrLimit means that a field of the request is over its limit.
	ErrLimit = errvalue.ErrLimit
	// ErrConflict means that a condition does not hold, or that an id was used for another request; see [ConflictError].
	ErrConflict = errvalue.ErrConflict
	// ErrDenied means that the token is not accepted, or that a grant or a rule does not allow the request.
	ErrDenied = errvalue.ErrDenied
	// ErrReadOnly means that the vault takes no writes.
	ErrReadOnly = errvalue.ErrReadOnly
	// ErrFull means that the server has no disk space for the write.
	ErrFull = errvalue.ErrFull
	// ErrBusy means that the server cannot take the request now.
	ErrBusy = errvalue.ErrBusy
	// ErrUnknown means that a write may have happened; see [UnconfirmedError]. Test for it first, because the error may
	// also match the refusal of the last attempt.
	ErrUnknown = errvalue.ErrUnknown
)

// ConflictError describes an [ErrConflict] of a commit. It is empty for a caller that may not read the key.
type ConflictError = errvalue.ConflictError

// UnconfirmedError means that a transaction may be in the log, although the client has no verified receipt. To find out,
// commit the same [Tx] again, or the same ops with the error's ID. It matches [ErrUnknown].
type UnconfirmedError = client.UnconfirmedError

// ForkError means that the log has signed two histories. Its fields Known and Shown are the signed checkpoints that prove
// it to anyone who has the log's key. It matches [ErrLie].
type ForkError = client.ForkError
