//go:build !wasip1

package signer

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync"

	"graven/internal/engine/base"
	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/format/record"
)

// Client asks a signer process: it is the [base.Signer] of a store. It is safe for concurrent use,
// and all vaults share one connection.
type Client struct {
	socket string
	http   *http.Client

	mu   sync.Mutex
	last map[string]uint64 // guarded by mu: the size that was signed last, by origin, as far as it is known here

	inForce map[string]string // guarded by mu: by origin, the name of the log's key that was asked to sign the largest size
}

var _ base.Signer = (*Client)(nil)

// NewClient asks the signer that listens on a unix socket. Nothing is asked yet.
//
//safeguard:writes
func NewClient(socket string) *Client { return NewClientThrough(socket, new(net.Dialer).DialContext) }

// NewClientThrough is [NewClient] for a process that gets its connections from connect, because it
// cannot create sockets itself.
//
//safeguard:writes
func NewClientThrough(socket string, connect func(ctx context.Context, network, address string) (net.Conn, error)) *Client {
	protocols := &http.Protocols{}
	protocols.SetUnencryptedHTTP2(true)
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return connect(ctx, "unix", socket)
	}
	return &Client{
		socket: socket, last: map[string]uint64{}, inForce: map[string]string{},
		http: &http.Client{Timeout: patience, Transport: &http.Transport{DialContext: dial, Protocols: protocols}},
	}
}

// ask sends a request and returns the answer.
func (c *Client) ask(method, path string, body []byte) (status int, answer string, err error) {
	return c.askWithin(context.Background(), method, path, body)
}

// askWithin is ask with a context. An unexpected status is returned with its error.
func (c *Client) askWithin(ctx context.Context, method, path string, body []byte) (status int, answer string, err error) {
	away := func(err error) error {
		if u := (*url.Error)(nil); errors.As(err, &u) {
			err = u.Err
		}
		// That a socket is not there must not look as if a file of the vault were not.
		return fmt.Errorf("%w: %s: %v", base.ErrNoSigner, c.socket, err) //nolint:errorlint
	}
	r, err := http.NewRequestWithContext(ctx, method, "http://signer"+path, bytes.NewReader(body))
	if err != nil {
		return 0, "", err
	}
	got, err := c.http.Do(r)
	if err != nil {
		return 0, "", away(err)
	}
	defer got.Body.Close()
	b, err := io.ReadAll(io.LimitReader(got.Body, maxBody))
	if err != nil {
		return 0, "", away(err)
	}
	answer = strings.TrimSuffix(string(b), "\n")
	switch got.StatusCode {
	case http.StatusOK, http.StatusConflict:
		return got.StatusCode, answer, nil
	case http.StatusServiceUnavailable:
		return got.StatusCode, answer, cannotSignError{c.socket, answer}
	case http.StatusForbidden, http.StatusUnprocessableEntity, http.StatusBadRequest:
		return 0, "", fmt.Errorf("%w: %s", base.ErrRefused, answer)
	}
	return got.StatusCode, "", away(fmt.Errorf("%s: %s", got.Status, answer)) // its disk may have failed it: it has to be started again
}

// Ready implements [base.Signer]. It also fails while the device of a key that this client uses cannot sign.
func (c *Client) Ready() error { return c.ready(c.uses) }

// VKeys returns the verifier keys of what the signer has.
func (c *Client) VKeys() ([]string, error) {
	_, answer, err := c.ask(http.MethodGet, "/keys", nil)
	return strings.Split(answer, "\n"), err
}

// SignCheckpoint implements [base.Signer].
func (c *Client) SignCheckpoint(vkey proof.VKey, head proof.Checkpoint, seconds uint64, prove func(old, size uint64) ([]merkle.Hash, error)) ([]byte, error) {
	c.mu.Lock()
	p := petition{key: vkey.KeyName(), time: seconds, head: head, old: c.last[head.Origin]}
	if vkey.Type() == proof.TypeEd25519 && head.Size > p.old {
		c.inForce[head.Origin] = p.key
	}
	c.mu.Unlock()
	const tries = 8 // others ask for the same log at the same time
	for range tries {
		p.path = nil
		if p.old > 0 && p.old != head.Size {
			// What cannot be proven is asked for all the same: the signer says what it knows, and tells its log.
			p.path, _ = prove(min(p.old, head.Size), max(p.old, head.Size))
		}
		status, answer, err := c.ask(http.MethodPost, "/sign-checkpoint", p.append(nil))
		if err != nil {
			return nil, err
		}
		if status == http.StatusOK {
			c.knows(head.Origin, max(p.old, head.Size))
			return base64.StdEncoding.DecodeString(answer)
		}
		last, err := proof.ParseCheckpointText([]byte(answer + "\n"))
		if err != nil {
			return nil, fmt.Errorf("%w: %s: unexpected response %.80q", base.ErrNoSigner, c.socket, answer)
		}
		p.old = last.Size
	}
	return nil, fmt.Errorf("%w: %s: the last checkpoint that it signed for %q keeps changing", base.ErrNoSigner, c.socket, head.Origin)
}

func (c *Client) knows(origin string, size uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.last[origin] = size
}

// SignDocument implements [base.Signer].
func (c *Client) SignDocument(vkey proof.VKey, message []byte) (record.Sig, error) {
	_, answer, err := c.ask(http.MethodPost, "/sign-document", append([]byte("key "+vkey.KeyName()+"\n\n"), message...))
	if err != nil {
		return record.Sig{}, err
	}
	sig, err := base64.StdEncoding.DecodeString(answer)
	return record.Sig{Key: vkey.KeyName(), Sig: sig}, err
}
