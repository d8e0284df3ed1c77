package wire

import (
	"context"
	"crypto/tls"
	"net"
	"strings"

	"graven/internal/sql"
	"graven/internal/sql/sqlstate"
)

// origin describes the client's end of the connection. That of a tunnel may be a proxy's, and counts as unknown.
func (c *conn) origin() (o sql.Origin) {
	switch {
	case c.forwarded != nil:
		return *c.forwarded
	case c.tunnel != nil:
		return o
	}
	switch at := c.raw.RemoteAddr().(type) {
	case *net.TCPAddr:
		o.Address, o.Port = at.IP.String(), at.Port
	case *net.UnixAddr:
		o.Port = -1
	}
	if secure, is := c.raw.(*tls.Conn); is {
		state := secure.ConnectionState()
		o.TLSVersion, o.Cipher = strings.Replace(tls.VersionName(state.Version), " ", "v", 1), tls.CipherSuiteName(state.CipherSuite)
	}
	return o
}

// attach shows the session to others, and returns its process ID.
func (c *conn) attach(terminate context.CancelCauseFunc) uint32 {
	return uint32(c.session.Attach(sql.Client{
		Origin: c.origin(),
		Cancel: c.cancelQuery,
		Abort:  terminate,
		Terminate: func() {
			terminate(sqlstate.New(sqlstate.Shutdown, "terminating connection due to administrator command"))
		},
		Statements: func() map[string]*sql.Prepared {
			named := map[string]*sql.Prepared{}
			for name, p := range c.prepared {
				if name != "" && p.Prepared != nil {
					named[name] = p.Prepared
				}
			}
			return named
		},
	}))
}

// activate shows a query as running, until deactivate is called.
func (c *conn) activate(query string) {
	c.mu.Lock()
	c.active = true
	c.mu.Unlock()
	c.session.Active(query)
}

func (c *conn) deactivate() {
	c.session.Idle()
	if c.onIdle != nil && c.session.Status() == 'I' && !c.session.HasCursors() {
		c.onIdle()
	}
	c.mu.Lock()
	c.active, c.canceled = false, false
	c.mu.Unlock()
}

// cancelQuery is interrupt, but also ends a query that is still being planned, or is between two statements.
func (c *conn) cancelQuery() {
	c.mu.Lock()
	c.canceled = c.active
	c.mu.Unlock()
	c.interrupt()
}
