package wire

import (
	"context"
	"errors"
	"time"

	"graven/internal/engine/base"
	"graven/internal/sql/sqlstate"
)

// farewellWithin is how long a client whose credential has expired may take to read why.
const farewellWithin = time.Second

// expireWith ends the connection when the guest's access ends or terminate is called, whether it is idle,
// running a statement or waiting for the client to read. The caller calls c.unbind when the connection ends.
func (c *conn) expireWith(guest *Guest) (terminate context.CancelCauseFunc) {
	session := c.ctx
	bound, unbind := session, func() {}
	if guest.Bind != nil {
		bound, unbind = guest.Bind(session)
	}
	bound, terminate = context.WithCancelCause(bound)
	c.ctx, c.onIdle = bound, guest.Idle
	c.expired = func() error {
		if bound.Err() == nil || session.Err() != nil {
			return nil
		}
		if cause := context.Cause(bound); sqlstate.Of(cause) == sqlstate.Shutdown {
			return cause
		}
		code := sqlstate.BadAuthorization
		if errors.Is(context.Cause(bound), base.ErrBusy) { // another node may take the client
			code = sqlstate.Shutdown
		}
		return sqlstate.New(code, "terminating connection: %v", context.Cause(bound))
	}
	// Other code may clear these deadlines, but checks c.expired before it reads again.
	unwatch := context.AfterFunc(bound, func() {
		if c.expired() != nil {
			_ = c.raw.SetReadDeadline(time.Unix(1, 0))
			_ = c.raw.SetWriteDeadline(time.Now().Add(farewellWithin))
		}
	})
	c.unbind = func() {
		unwatch()
		unbind()
	}
	return terminate
}

// expiry returns the error that ends the connection once its credential has expired or it was terminated, and nil before.
func (c *conn) expiry() error {
	if c.expired == nil {
		return nil
	}
	return c.expired()
}
