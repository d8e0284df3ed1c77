package client

import (
	"context"
	"errors"
	"net/http"

	"connectrpc.com/connect"

	"graven/internal/format/errvalue"
	"graven/internal/wire/ledgerpb"
)

// namedKinds are the errors that a server names in errorKindHeader. A name counts only with its own code, because the
// client checks claims by their codes.
var namedKinds = map[connect.Code]map[string]error{
	connect.CodeFailedPrecondition: {conflictKind: errvalue.ErrConflict, "read-only": errvalue.ErrReadOnly},
	connect.CodeInvalidArgument:    {"over the limit": errvalue.ErrLimit},
	connect.CodeResourceExhausted:  {"disk full": errvalue.ErrFull},
	connect.CodeDeadlineExceeded:   {"outcome unknown": errvalue.ErrUnknown},
	connect.CodeUnavailable:        {"busy": errvalue.ErrBusy, "another node leads this vault": errvalue.ErrBusy, "closed": errvalue.ErrBusy, "the server is shutting down": errvalue.ErrBusy},
}

// classifiedError has the text of a refusal, and also matches its kind.
type classifiedError struct {
	error
	kind error
}

func (e *classifiedError) Unwrap() []error { return []error{e.error, e.kind} }

// classify makes a refusal match the shared error that it stands for. Other errors stay as they are. No refusal matches
// [errvalue.ErrNotFound], because that means that absence is proven.
func classify(err error) error {
	said, is := errors.AsType[*connect.Error](err)
	if !is {
		return err
	}
	code := said.Code()
	kind := namedKinds[code][said.Meta().Get(errorKindHeader)]
	switch {
	case errors.Is(kind, errvalue.ErrConflict):
		for _, d := range said.Details() {
			m, _ := d.Value() // a detail of an unknown type is not the one
			if c, is := m.(*ledgerpb.Conflict); is {
				kind = &errvalue.ConflictError{Key: c.Key, Op: int(c.Op), Wanted: c.Wanted, Found: c.Found, ID: c.Id, Signed: c.Id == "" && c.Seq > 0, Seq: c.Seq}
			}
		}
	case kind != nil:
	case code == connect.CodeInvalidArgument:
		kind = errvalue.ErrInvalid
	case code == connect.CodeOutOfRange:
		kind = errvalue.ErrFuture
	case code == connect.CodePermissionDenied, code == connect.CodeUnauthenticated, hasStatus(err, http.StatusUnauthorized), hasStatus(err, http.StatusForbidden):
		kind = errvalue.ErrDenied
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
