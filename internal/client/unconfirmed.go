package client

import (
	"context"
	"errors"
	"fmt"

	"connectrpc.com/connect"

	"graven/internal/format/errvalue"
)

// UnconfirmedError means that a transaction may be in the log, although the client has no verified receipt. To find out,
// commit the same ops again with ID as [Tx.ID]. It matches [errvalue.ErrUnknown].
type UnconfirmedError struct {
	ID  string
	Err error
}

func (e *UnconfirmedError) Error() string {
	return fmt.Sprintf("%v (the write has the idempotency id %q)", e.Err, e.ID)
}

func (e *UnconfirmedError) Unwrap() error { return e.Err }

// Is reports whether target is [errvalue.ErrUnknown].
func (e *UnconfirmedError) Is(target error) bool { return target == errvalue.ErrUnknown }

// repeatedError is the error of a request whose earlier attempts may have reached the server.
type repeatedError struct{ error }

func (e *repeatedError) Unwrap() error { return e.error }

// The values of errorKindHeader for a write whose client knows a longer log, or another one.
const lostKind, forkKind = "records that exist elsewhere are missing here", "fork"

// commitError returns the error for a transaction that got no receipt.
func (c *Client) commitError(ctx context.Context, id string, err error) error {
	open := errors.As(err, new(*repeatedError))
	if !open && errors.As(err, new(*tokenError)) { // nothing was sent
		return err
	}
	switch connect.CodeOf(err) {
	case connect.CodeUnavailable, connect.CodeDeadlineExceeded, connect.CodeCanceled, connect.CodeInternal, connect.CodeUnknown, connect.CodeDataLoss:
		open = true
	default: // connect also gives its own codes to an answer that is cut off
		open = open || !connect.IsWireError(err)
	}
	if said, is := errors.AsType[*connect.Error](err); is {
		switch said.Meta().Get(errorKindHeader) {
		case conflictKind: // the server looks up the id first
			open = false
		case lostKind, forkKind:
			err = errors.Join(err, c.Update(ctx)) // it saves the evidence of a fork
		}
	}
	if err = errors.Join(err, ctx.Err()); open {
		return &UnconfirmedError{id, err}
	}
	return err
}
