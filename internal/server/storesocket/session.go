package storesocket

// A command that writes keeps one request open. When that ends, the server knows that the command has ended, even if it
// was killed, and frees what it has left.

import (
	"context"
	"crypto/rand"
	"net/http"
)

const (
	sessionPath   = "/socket/session"
	sessionHeader = "Graven-Socket-Session"
)

// Begin returns when the server has answered. It gives up when wait ends. The session lasts until [Client.Close].
func (c *Client) Begin(wait context.Context) error {
	ctx, end := context.WithCancel(context.WithoutCancel(wait))
	defer context.AfterFunc(wait, end)()
	c.session, c.end = rand.Text(), end
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, URL+sessionPath, nil)
	if err != nil {
		return err
	}
	answer, err := c.RoundTrip(r)
	if err != nil {
		return err
	}
	c.end = func() {
		end()
		_ = answer.Body.Close() // it has no bytes
	}
	return nil
}

// serveSession returns when the command has ended, or the listener is closed.
func (l *Listener) serveSession(w http.ResponseWriter, r *http.Request) {
	id, ended := r.Header.Get(sessionHeader), make(chan struct{})
	l.sessions.Store(id, (<-chan struct{})(ended))
	defer l.sessions.Delete(id)
	_ = http.NewResponseController(w).Flush() // a failure ends the request's context
	select {
	case <-r.Context().Done():
		close(ended)
	case <-l.closed: // the command's last requests may still be running
	}
}

type sessionKey struct{}

// Session returns a channel that is closed when the command which has sent a request has ended. It is nil if the
// command has begun no session.
func Session(request context.Context) <-chan struct{} {
	ended, _ := request.Value(sessionKey{}).(<-chan struct{})
	return ended
}
