package storesocket

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
)

// URL stands for the server in a [Client]'s requests. Its name is reserved, so no other transport can reach anything there.
const URL = "http://store.invalid"

// Client is an [http.RoundTripper] to the server of one store. It follows the server through restarts, and is safe for
// concurrent use. A server that is down gives a [net.OpError], as a refused connection does.
type Client struct {
	store, actor string
	transport    *http.Transport

	session string // see [Client.Begin]
	end     func()
}

// Find returns a client if a server of the store answers, and otherwise an error. actor is the name for the client's writes.
//
//safeguard:none only commands use it
func Find(ctx context.Context, store, actor string) (*Client, error) {
	c := &Client{store: store, actor: actor, end: func() {}}
	probe, err := c.dial(ctx, "", "")
	if err != nil {
		return nil, err
	}
	c.transport = &http.Transport{DialContext: c.dial, MaxIdleConnsPerHost: 16, DisableCompression: true}
	return c, probe.Close()
}

//safeguard:none only commands use it
func (c *Client) dial(ctx context.Context, _, _ string) (net.Conn, error) {
	n, f, err := readNote(c.store)
	if err != nil {
		return nil, unreachable(err)
	}
	conn, err := new(net.Dialer).DialContext(ctx, "unix", n.Address)
	if err != nil {
		return nil, err
	}
	if err := f.checkPeer(conn); err != nil { // someone has taken the address of a server that crashed
		return nil, unreachable(errors.Join(err, conn.Close()))
	}
	return conn, nil
}

func unreachable(err error) error {
	return &net.OpError{Op: "dial", Net: "unix", Err: fmt.Errorf("the store's server does not answer: %w", err)}
}

// RoundTrip implements [http.RoundTripper].
func (c *Client) RoundTrip(r *http.Request) (*http.Response, error) {
	n, _, err := readNote(c.store) // each run of the server has another token
	if err != nil {
		if r.Body != nil {
			_ = r.Body.Close() // the interface requires that
		}
		return nil, unreachable(err)
	}
	r = r.Clone(r.Context())
	r.Header.Set(tokenHeader, n.Token)
	r.Header.Set(actorHeader, url.QueryEscape(c.actor))
	r.Header.Set(sessionHeader, c.session)
	return c.transport.RoundTrip(r)
}

// Protections returns the names of what the server protects new keys with, such as a passphrase.
func (c *Client) Protections() ([]string, error) {
	n, _, err := readNote(c.store)
	if err != nil {
		return nil, unreachable(err)
	}
	return n.Protections, nil
}

// Publish waits until commands that read the store's files see all that the server has acknowledged. Otherwise they
// do so up to a second later.
func (c *Client) Publish(ctx context.Context) error {
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, URL+publishPath, nil)
	if err != nil {
		return err
	}
	answer, err := c.RoundTrip(r)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(io.LimitReader(answer.Body, maxNote))
	if answer.StatusCode != http.StatusOK {
		return errors.New(strings.TrimSpace(string(text)))
	}
	return err
}

// Close ends the session, and closes the idle connections.
func (c *Client) Close() {
	c.end()
	c.transport.CloseIdleConnections()
}
