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

	"graven/internal/engine/base"
	"graven/internal/format/proof"
	"graven/internal/format/record/anchoring"
	"graven/internal/format/record/retention"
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
	{"outcome unknown", base.ErrUnknown, connect.CodeDeadlineExceeded, temporary(base.ErrUnknown)}, // it may still happen
	{"context canceled", context.Canceled, connect.CodeCanceled, errOther},
	{"context deadline exceeded", context.DeadlineExceeded, connect.CodeDeadlineExceeded, base.ErrBusy},
	{"i/o timeout", os.ErrDeadlineExceeded, connect.CodeDeadlineExceeded, base.ErrBusy}, // of a body that stood still
	{"the anchor's log gave no valid answer", anchoring.ErrUnavailable, connect.CodeUnavailable, nil},
	{`the vault has no log to anchor in; name one with "graven anchor set"`, anchoring.ErrNoLog, connect.CodeFailedPrecondition, nil},
	{"no anchor covers it yet", anchoring.ErrNotAnchored, connect.CodeFailedPrecondition, nil},
	{"no time-stamp authority gave a valid token", stamping.ErrUnavailable, connect.CodeUnavailable, nil},
	{`the vault has no time-stamp authority; name one with "graven timestamp set"`, stamping.ErrNoAuthority, connect.CodeFailedPrecondition, nil},
	{"no time stamp covers it yet", stamping.ErrNotStamped, connect.CodeFailedPrecondition, nil},
	{"erased", retention.ErrErased, connect.CodeFailedPrecondition, nil}, // never "not found": the key has the value
	{"the data key is not available", retention.ErrNoKey, connect.CodeFailedPrecondition, nil},
	{"conflict", base.ErrConflict, connect.CodeFailedPrecondition, nil},
	{"fork", base.ErrFork, connect.CodeFailedPrecondition, nil},
	{"records that exist elsewhere are missing here", base.ErrLost, connect.CodeFailedPrecondition, nil},
	{"another key", base.ErrOtherKey, connect.CodeFailedPrecondition, nil},
	{"not supported by this program", base.ErrUnsupported, connect.CodeFailedPrecondition, nil},
	{"interrupted", base.ErrInterrupted, connect.CodeUnavailable, temporary(base.ErrInterrupted)},
	{"not finished yet", base.ErrUnfinished, connect.CodeUnavailable, temporary(base.ErrUnfinished)},
	{"over the limit", base.ErrLimit, connect.CodeInvalidArgument, nil},
	{"invalid", base.ErrInvalid, connect.CodeInvalidArgument, nil},
	{"not found", base.ErrNotFound, connect.CodeNotFound, nil},
	{Elsewhere, ErrElsewhere, connect.CodeFailedPrecondition, nil},
	{"the vault was removed", base.ErrRemoved, connect.CodeNotFound, nil},
	{"no such vault", base.ErrNoVault, connect.CodeNotFound, nil},
	{"vault already exists", base.ErrVaultExists, connect.CodeAlreadyExists, nil},
	{"position is in the future", base.ErrFuture, connect.CodeOutOfRange, nil},
	{"denied", base.ErrDenied, connect.CodePermissionDenied, nil},
	{"busy", base.ErrBusy, connect.CodeUnavailable, nil},
	{"another node leads this vault", base.ErrNotLeader, connect.CodeUnavailable, temporary(base.ErrNotLeader)},
	{"disk full", base.ErrFull, connect.CodeResourceExhausted, nil},
	{"vault is poisoned by a failed write", base.ErrPoisoned, connect.CodeUnavailable, nil},
	{"closed", base.ErrClosed, connect.CodeUnavailable, base.ErrBusy},
	{"file already closed", os.ErrClosed, connect.CodeUnavailable, base.ErrBusy},
	{"read-only", base.ErrReadOnly, connect.CodeFailedPrecondition, nil},
	{"damaged", base.ErrDamaged, connect.CodeDataLoss, nil},
	{"proof: invalid", proof.ErrInvalid, connect.CodeInvalidArgument, base.ErrInvalid}, // nobody can prove what was asked for
	{"sql", errOther, connect.CodeInternal, nil},                                       // the SQLSTATE says more
}

// errOther stands for errors that package base has no value for.
var errOther = errors.New("failed")

func temporary(err error) error { return errors.Join(err, base.ErrBusy) }

// sqlStates are the kinds of SQL errors that no error of the ledger has caused.
var sqlStates = map[string]error{
	"28000": base.ErrDenied, "28P01": base.ErrDenied, "42501": base.ErrDenied, "3D000": base.ErrNoVault,
	"08007": base.ErrUnknown, "53300": base.ErrBusy, "57P01": base.ErrBusy, "57P03": base.ErrBusy,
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
	if code, err := lookup(name); code == said.Code() && !errors.Is(err, retention.ErrErased) {
		return err
	}
	return unnamed[said.Code()]
}

// unnamed are the kinds for an answer without a name, such as that of a proxy or of package connect itself.
var unnamed = map[connect.Code]error{
	connect.CodeFailedPrecondition: base.ErrReadOnly,
	connect.CodeInvalidArgument:    base.ErrInvalid,
	connect.CodeNotFound:           base.ErrNotFound,
	connect.CodeOutOfRange:         base.ErrFuture,
	connect.CodeAlreadyExists:      base.ErrVaultExists,
	connect.CodeResourceExhausted:  base.ErrFull,
	connect.CodeUnavailable:        base.ErrBusy,
	connect.CodeDeadlineExceeded:   base.ErrBusy,
	connect.CodeDataLoss:           base.ErrDamaged,
}
