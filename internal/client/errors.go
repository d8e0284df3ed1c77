package client

import (
	"context"
	"errors"
	"net/http"

	"connectrpc.com/connect"

	"graven/internal/format/errvalue"
	"graven/internal/format/record/retention"
	"graven/internal/wire/ledgerpb"
)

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

// namedKinds are the errors that a server names in errorKindHeader. A name counts only with its own code, because the
// client checks claims by their codes.
var namedKinds = map[connect.Code]map[string]error{
	connect.CodeFailedPrecondition: {conflictKind: ErrConflict, "read-only": ErrReadOnly},
	connect.CodeInvalidArgument:    {"over the limit": ErrLimit},
	connect.CodeResourceExhausted:  {"disk full": ErrFull},
	connect.CodeDeadlineExceeded:   {"outcome unknown": ErrUnknown},
	connect.CodeUnavailable:        {"busy": ErrBusy, "another node leads this vault": ErrBusy, "closed": ErrBusy, "the server is shutting down": ErrBusy},
}

// classifiedError has the text of a refusal, and also matches its kind.
type classifiedError struct {
	error
	kind error
}

func (e *classifiedError) Unwrap() []error { return []error{e.error, e.kind} }

// classify makes a refusal match the shared error that it stands for. Other errors stay as they are.
func classify(err error) error {
	said, is := errors.AsType[*connect.Error](err)
	if !is {
		return err
	}
	code := said.Code()
	kind := namedKinds[code][said.Meta().Get(errorKindHeader)]
	switch {
	case errors.Is(kind, ErrConflict):
		for _, d := range said.Details() {
			m, _ := d.Value() // a detail of an unknown type is not the one
			if c, is := m.(*ledgerpb.Conflict); is {
				kind = &ConflictError{Key: c.Key, Op: int(c.Op), Wanted: c.Wanted, Found: c.Found, ID: c.Id, Signed: c.Id == "" && c.Seq > 0, Seq: c.Seq}
			}
		}
	case kind != nil:
	case code == connect.CodeInvalidArgument:
		kind = ErrInvalid
	case code == connect.CodeOutOfRange:
		kind = ErrFuture
	case code == connect.CodePermissionDenied, code == connect.CodeUnauthenticated, hasStatus(err, http.StatusUnauthorized), hasStatus(err, http.StatusForbidden):
		kind = ErrDenied
	default:
		return err
	}
	return &classifiedError{err, kind}
}

// classified applies classify to the errors of the typed API.
var classified = connect.WithInterceptors(connect.UnaryInterceptorFunc(func(next connect.UnaryFunc) connect.UnaryFunc {
	return func(ctx context.Context, r connect.AnyRequest) (connect.AnyResponse, error) {
		answer, err := next(ctx, r)
		return answer, classify(err)
	}
}))

// TranslateErrors makes [Retention], [Timestamps], [Anchors] and [Client.EventSource] return translate(err) in place of each
// error. They implement interfaces whose callers expect the errors of a store. Call it before the client is used.
func (c *Client) TranslateErrors(translate func(error) error) { c.translate = translate }

// translateError applies the function of [Client.TranslateErrors], if there is one.
func (c *Client) translateError(err *error) {
	if *err != nil && c.translate != nil {
		*err = c.translate(*err)
	}
}
