// Package errkind carries the kind of an error across the network.
//
// A server sends two things with the message: a Connect code, and a name in the header Graven-Error that tells apart
// the errors with that code. One table maps errors to both, and back. The names never change, because released
// clients compare them. Package client, which cannot import the engine, only passes them on.
//
//	code, name := errkind.Of(err)   // in the server
//	kind := errkind.Received(said)  // in the command
package errkind

import (
	"cmp"
	"context"
	"errors"
	"os"

	"connectrpc.com/connect"

	"graven"
	"graven/internal/format/proof"
	"graven/internal/format/record/anchoring"
	"graven/internal/format/record/stamping"
)

// Header has the name of an error's kind. In a stream it is a trailer.
const Header = "Graven-Error"

type kind struct {
	name string
	err  error
	code connect.Code
	// received is what the error means to a client; nil: err. The server's closed file or deadline is not the client's.
	received error
}

// kinds is ordered: an error has the first kind that it matches.
var kinds = []kind{
	{"outcome unknown", graven.ErrUnknown, connect.CodeDeadlineExceeded, temporary(graven.ErrUnknown)}, // it may still happen
	{"context canceled", context.Canceled, connect.CodeCanceled, errOther},
	{"context deadline exceeded", context.DeadlineExceeded, connect.CodeDeadlineExceeded, graven.ErrBusy},
	{"i/o timeout", os.ErrDeadlineExceeded, connect.CodeDeadlineExceeded, graven.ErrBusy}, // of a body that stood still
	{"the anchor's log gave no valid answer", anchoring.ErrUnavailable, connect.CodeUnavailable, nil},
	{`the vault has no log to anchor in; name one with "graven anchor set"`, anchoring.ErrNoLog, connect.CodeFailedPrecondition, nil},
	{"no anchor covers it yet", anchoring.ErrNotAnchored, connect.CodeFailedPrecondition, nil},
	{"no time-stamp authority gave a valid token", stamping.ErrUnavailable, connect.CodeUnavailable, nil},
	{`the vault has no time-stamp authority; name one with "graven timestamp set"`, stamping.ErrNoAuthority, connect.CodeFailedPrecondition, nil},
	{"no time stamp covers it yet", stamping.ErrNotStamped, connect.CodeFailedPrecondition, nil},
	{"erased", graven.ErrErased, connect.CodeFailedPrecondition, nil}, // never "not found": the key has the value
	{"the data key is not available", graven.ErrNoKey, connect.CodeFailedPrecondition, nil},
	{"conflict", graven.ErrConflict, connect.CodeFailedPrecondition, nil},
	{"fork", graven.ErrFork, connect.CodeFailedPrecondition, nil},
	{"records that exist elsewhere are missing here", graven.ErrLost, connect.CodeFailedPrecondition, nil},
	{"another key", graven.ErrOtherKey, connect.CodeFailedPrecondition, nil},
	{"not supported by this program", graven.ErrUnsupported, connect.CodeFailedPrecondition, nil},
	{"interrupted", graven.ErrInterrupted, connect.CodeUnavailable, temporary(graven.ErrInterrupted)},
	{"not finished yet", graven.ErrUnfinished, connect.CodeUnavailable, temporary(graven.ErrUnfinished)},
	{"over the limit", graven.ErrLimit, connect.CodeInvalidArgument, nil},
	{"invalid", graven.ErrInvalid, connect.CodeInvalidArgument, nil},
	{"not found", graven.ErrNotFound, connect.CodeNotFound, nil},
	{Elsewhere, ErrElsewhere, connect.CodeFailedPrecondition, nil},
	{"the vault was removed", graven.ErrRemoved, connect.CodeNotFound, nil},
	{"no such vault", graven.ErrNoVault, connect.CodeNotFound, nil},
	{"vault already exists", graven.ErrVaultExists, connect.CodeAlreadyExists, nil},
	{"position is in the future", graven.ErrFuture, connect.CodeOutOfRange, nil},
	{"denied", graven.ErrDenied, connect.CodePermissionDenied, nil},
	{"busy", graven.ErrBusy, connect.CodeUnavailable, nil},
	{"another node leads this vault", graven.ErrNotLeader, connect.CodeUnavailable, temporary(graven.ErrNotLeader)},
	{"disk full", graven.ErrFull, connect.CodeResourceExhausted, nil},
	{"vault is poisoned by a failed write", graven.ErrPoisoned, connect.CodeUnavailable, nil},
	{"closed", graven.ErrClosed, connect.CodeUnavailable, graven.ErrBusy},
	{"file already closed", os.ErrClosed, connect.CodeUnavailable, graven.ErrBusy},
	{"read-only", graven.ErrReadOnly, connect.CodeFailedPrecondition, nil},
	{"damaged", graven.ErrDamaged, connect.CodeDataLoss, nil},
	{"proof: invalid", proof.ErrInvalid, connect.CodeInvalidArgument, graven.ErrInvalid}, // nobody can prove what was asked for
	{"sql", errOther, connect.CodeInternal, nil},                                         // the SQLSTATE says more
}

// errOther stands for errors that package graven has no value for.
var errOther = errors.New("failed")

func temporary(err error) error { return errors.Join(err, graven.ErrBusy) }

// sqlStates are the kinds of SQL errors that no error of the ledger has caused.
var sqlStates = map[string]error{
	"28000": graven.ErrDenied, "28P01": graven.ErrDenied, "42501": graven.ErrDenied, "3D000": graven.ErrNoVault,
	"08007": graven.ErrUnknown, "53300": graven.ErrBusy, "57P01": graven.ErrBusy, "57P03": graven.ErrBusy,
	ElsewhereState: ErrElsewhere,
}

// Of returns the code and the name of an error's kind. An internal error has no name.
func Of(err error) (code connect.Code, name string) {
	for _, k := range kinds {
		if errors.Is(err, k.err) {
			return k.code, k.name
		}
	}
	var sql interface{ SQLState() string }
	if errors.As(err, &sql) {
		return Of(cmp.Or(sqlStates[sql.SQLState()], errOther))
	}
	return connect.CodeInternal, ""
}

// Named returns the error that a name stands for, or nil.
func Named(name string) error {
	_, err := lookup(name)
	return err
}

func lookup(name string) (connect.Code, error) {
	for _, k := range kinds {
		if k.name == name {
			return k.code, cmp.Or(k.received, k.err)
		}
	}
	return 0, nil
}

// Received returns the error that a server's refusal stands for, or nil.
//
// Package client checks a claim of absence by its code, and a claim of erasure by its details. So a name counts only
// with its own code, and never says by itself that a value is erased.
func Received(said *connect.Error) error {
	name := said.Meta().Get(Header)
	if code, err := lookup(name); code == said.Code() && !errors.Is(err, graven.ErrErased) {
		return err
	}
	return unnamed[said.Code()]
}

// unnamed are the kinds for an answer without a name, such as that of a proxy or of package connect itself.
var unnamed = map[connect.Code]error{
	connect.CodeFailedPrecondition: graven.ErrReadOnly,
	connect.CodeInvalidArgument:    graven.ErrInvalid,
	connect.CodeNotFound:           graven.ErrNotFound,
	connect.CodeOutOfRange:         graven.ErrFuture,
	connect.CodeAlreadyExists:      graven.ErrVaultExists,
	connect.CodeResourceExhausted:  graven.ErrFull,
	connect.CodeUnavailable:        graven.ErrBusy,
	connect.CodeDeadlineExceeded:   graven.ErrBusy,
	connect.CodeDataLoss:           graven.ErrDamaged,
}
