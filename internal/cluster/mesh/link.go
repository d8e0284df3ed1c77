package mesh

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// connectWithin bounds an attempt to connect, up to the answer to the first question.
	connectWithin = 5 * time.Second
	// longestReason is how much is read of why a peer refuses, in bytes.
	longestReason = 2 << 10
)

// link is a connection that this node made to a peer.
type link struct {
	peer      *peer
	address   string
	bulk      atomic.Pointer[link] // the second connection, see bulk.go; nil: none now
	raw       *heardConn
	conn      *http.ClientConn
	protocol  uint16
	since     time.Time
	roundTrip atomic.Int64 // a time.Duration; 0: not known yet
}

// connectTo makes a connection and asks the peer over it whether it takes this node for a peer.
func (p *peer) connectTo(ctx context.Context, address string) (*link, error) {
	ctx, cancel := context.WithTimeout(ctx, connectWithin)
	defer cancel()
	l := &link{peer: p, address: address}
	t := &http.Transport{
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			// Go sends small packets at once (TCP_NODELAY) unless it is told otherwise.
			conn, err := p.mesh.o.Dial(ctx, network, address)
			if err != nil {
				return nil, err
			}
			l.raw = newHeardConn(conn)
			return l.raw, nil
		},
		TLSClientConfig:    p.mesh.credentials().client(p.described()),
		Protocols:          new(http.Protocols),
		DisableCompression: true,
	}
	t.Protocols.SetHTTP2(true)
	var err error
	if l.conn, err = t.NewClientConn(ctx, "https", address); err != nil {
		return nil, err
	}
	if l.protocol, err = l.hello(ctx); err != nil {
		l.close()
		return nil, err
	}
	l.since = time.Now()
	return l, nil
}

// close ends the connection, and with it all requests. The network's side goes first: over a
// dead one there is no farewell to wait for.
func (l *link) close() {
	_ = l.raw.Close()
	_ = l.conn.Close()
}

// carry sends frames until the connection is of no use any more, closes it, and says why.
func (l *link) carry(ctx context.Context, box *outbox) error {
	ctx, end := context.WithCancelCause(ctx)
	var both sync.WaitGroup
	both.Go(func() { end(l.frames(ctx, box)) })
	both.Go(func() { end(l.watch(ctx)) })
	if l.peer.mesh.o.Bulk != nil {
		both.Go(func() { l.keepBulk(ctx) })
	}
	<-ctx.Done()
	l.close()
	both.Wait()
	return fmt.Errorf("the connection has ended: %w", context.Cause(ctx))
}

// frames sends what is in the box, until the peer takes no more.
func (l *link) frames(ctx context.Context, box *outbox) error {
	m := l.peer.mesh
	body := box.open(origin{m.o.Cluster, m.o.Node, l.protocol})
	defer body.Close()
	answer, err := l.ask(ctx, http.MethodPost, framesPath, body)
	if err != nil {
		return err
	}
	answer.Body.Close()
	return errors.New("the peer stopped accepting frames")
}

// watch asks again and again whether the peer is there. An answer may be late behind a large
// frame, but then the network lets hear that something arrives.
func (l *link) watch(ctx context.Context) error {
	quiet := l.peer.mesh.o.Quiet
	beat := time.NewTicker(max(quiet/4, time.Millisecond))
	defer beat.Stop()
	for {
		select {
		case <-beat.C:
		case <-ctx.Done():
			return ctx.Err()
		}
		asked := time.Now()
		limited, cancel := context.WithTimeout(ctx, quiet)
		_, err := l.hello(limited)
		late := limited.Err() != nil
		cancel()
		switch {
		case err == nil:
			l.roundTrip.Store(int64(time.Since(asked)))
		case !late:
			return err
		case l.raw.lastHeard().Before(asked):
			return fmt.Errorf("no response for %v", quiet)
		}
	}
}

// hello asks the peer who it is, and returns the protocol that it chose.
func (l *link) hello(ctx context.Context) (uint16, error) {
	answer, err := l.ask(ctx, http.MethodGet, helloPath, nil)
	if err != nil {
		return 0, err
	}
	answer.Body.Close()
	speaks := l.peer.mesh.speaks
	chosen, err := strconv.ParseUint(answer.Header.Get(protocolHeader), 10, 16)
	if err != nil || uint16(chosen) < speaks.lowest || uint16(chosen) > speaks.highest {
		return 0, fmt.Errorf("the peer chose protocol %q, but this node supports %s", answer.Header.Get(protocolHeader), speaks)
	}
	return uint16(chosen), nil
}

// ask sends a request of the mesh itself. An answer other than a good one is an error.
func (l *link) ask(ctx context.Context, method, path string, body io.Reader) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, method, "https://"+l.peer.name+path, body)
	if err != nil {
		return nil, err
	}
	l.peer.mesh.sign(req.Header)
	if path == helloPath {
		l.peer.mesh.introduce(l.peer.id, req.Header)
	}
	answer, err := l.conn.RoundTrip(req)
	if err != nil {
		return nil, err
	}
	if answer.StatusCode/100 != 2 {
		defer answer.Body.Close()
		reason, _ := io.ReadAll(io.LimitReader(answer.Body, longestReason)) // what there is of it
		return nil, fmt.Errorf("the peer refused the request (status %d): %s", answer.StatusCode, strings.TrimSpace(string(reason)))
	}
	return answer, nil
}

// heardConn knows when it was last heard from.
type heardConn struct {
	net.Conn
	made  time.Time
	heard atomic.Int64 // time.Duration since made; so a clock that is set does not matter
}

func newHeardConn(c net.Conn) *heardConn { return &heardConn{Conn: c, made: time.Now()} }

func (c *heardConn) lastHeard() time.Time { return c.made.Add(time.Duration(c.heard.Load())) }

func (c *heardConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if n > 0 {
		c.heard.Store(int64(time.Since(c.made)))
	}
	return n, err
}
