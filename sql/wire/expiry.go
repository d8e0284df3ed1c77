package wire

import (
	"context"
	"time"

	"graven/sql/sqlstate"
)

// farewellWithin is how long a client whose credential has expired may take to read why.
const farewellWithin = time.Second

// expireWith ends the connection when the guest's credential expires, whether it is idle, running a
// statement or waiting for the client to read. The caller calls stop when the connection ends.
func (c *conn) expireWith(guest *Guest) (stop func()) {
	if guest.Bind == nil {
		return func() {}
	}
	session := c.ctx
	bound, unbind := guest.Bind(session)
	c.ctx = bound
	c.expired = func() error {
		if bound.Err() == nil || session.Err() != nil {
			return nil
		}
		return sqlstate.New(sqlstate.BadAuthorization, "terminating connection: %v", context.Cause(bound))
	}
	// Other code may clear these deadlines, but checks c.expired before it reads again.
	unwatch := context.AfterFunc(bound, func() {
		if c.expired() != nil {
			_ = c.raw.SetReadDeadline(time.Unix(1, 0))
			_ = c.raw.SetWriteDeadline(time.Now().Add(farewellWithin))
		}
	})
	return func() {
		unwatch()
		unbind()
	}
}

// expiry returns the error that ends the connection once its credential has expired, and nil before.
func (c *conn) expiry() error {
	if c.expired == nil {
		return nil
	}
	return c.expired()
}
