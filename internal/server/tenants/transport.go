package tenants

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"graven/internal/util/platform"
)

// transport speaks to a worker over its socket.
//
// Short requests, which nearly all are, are written and their answers read by the goroutine that
// has the client: package net/http has two more for each connection, and the hand-overs between
// them take longer than the way to the worker and back. Long ones, and streams, go through it.
type transport struct {
	dial    func(context.Context) (net.Conn, error)
	long    *http.Transport
	objects *http.Transport // like long, for S3: a body waits for the worker's 100 Continue, so that a refusal arrives
	streams *http.Transport // HTTP/2: they go in both directions at a time
	turns   chan struct{}   // has one for each short request that the worker has not begun to answer

	mu   sync.Mutex
	idle []*conn // the last one was used last
}

// atOnce is how many short requests of a tenant are with its worker at a time. More wait here, and only that
// tenant's: the worker's goroutines would take the processor from the others.
const atOnce = 64

// short is the longest body of a request that is short, in bytes. A worker takes it before it
// answers.
const short = 16 << 10

func isShort(r *http.Request) bool {
	return r.ContentLength >= 0 && r.ContentLength <= short && r.Header.Get("Expect") == ""
}

func newTransport(socket string) *transport {
	t := &transport{turns: make(chan struct{}, atOnce), dial: func(ctx context.Context) (net.Conn, error) {
		var d net.Dialer
		return d.DialContext(ctx, "unix", socket)
	}}
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) { return t.dial(ctx) }
	t.long = &http.Transport{DialContext: dial, IdleConnTimeout: idleFor, DisableCompression: true, MaxResponseHeaderBytes: maxHeader}
	t.objects = t.long.Clone()
	t.objects.ExpectContinueTimeout, t.objects.MaxIdleConnsPerHost = idleFor, atOnce
	t.streams = &http.Transport{DialContext: dial, IdleConnTimeout: idleFor, DisableCompression: true, MaxResponseHeaderBytes: maxHeader, Protocols: new(http.Protocols)}
	t.streams.Protocols.SetUnencryptedHTTP2(true)
	return t
}

// RoundTrip implements [http.RoundTripper].
func (t *transport) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Header.Get(CredentialHeader) == viaS3 && !isShort(r) {
		return t.objects.RoundTrip(r)
	}
	if kind := r.Header.Get("Content-Type"); strings.HasPrefix(kind, "application/grpc") || strings.HasPrefix(kind, "application/connect+") {
		return t.streams.RoundTrip(r)
	}
	if !isShort(r) {
		return t.long.RoundTrip(r)
	}
	select {
	case t.turns <- struct{}{}:
		defer func() { <-t.turns }()
	case <-r.Context().Done():
		return nil, r.Context().Err()
	}
	c, err := t.take(r.Context())
	if err != nil {
		return nil, err
	}
	// Who has gone ends the request, also that to the worker.
	c.watched = context.AfterFunc(r.Context(), func() { _ = c.SetDeadline(time.Unix(1, 0)) })
	err = r.Write(c.out)
	if r.Body != nil {
		err = errors.Join(err, r.Body.Close())
	}
	if err == nil {
		err = c.out.Flush()
	}
	var answer *http.Response
	if err == nil {
		c.left.N = maxHeader
		if answer, err = http.ReadResponse(c.in, r); err != nil && c.left.N <= 0 {
			err = fmt.Errorf("the worker's response header exceeds %d bytes", maxHeader)
		}
		c.left.N = math.MaxInt64
	}
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	answer.Body = &answerBody{ReadCloser: answer.Body, t: t, c: c, keep: !answer.Close}
	return answer, nil
}

// conn is a connection to a worker on which one request is under way, or none.
type conn struct {
	*net.UnixConn
	in      *bufio.Reader
	left    *io.LimitedReader // below in: what may still be read
	out     *bufio.Writer
	watched func() bool // ends the watch over the request
	since   time.Time   // when it became idle
}

// maxHeader bounds the header of an answer in bytes, so that no worker fills the gateway's memory.
const maxHeader = 256 << 10

// idleFor is how long a connection is kept that nobody uses. A worker ends it later.
const idleFor = time.Minute

// take returns a connection without a request: an idle one that the worker has not ended, or a new
// one. While no worker runs, it waits for the next.
func (t *transport) take(ctx context.Context) (*conn, error) {
	for {
		t.mu.Lock()
		n := len(t.idle)
		if n == 0 {
			t.mu.Unlock()
			break
		}
		c := t.idle[n-1]
		t.idle[n-1] = nil
		t.idle = t.idle[:n-1]
		t.mu.Unlock()
		if time.Since(c.since) < idleFor && c.alive() {
			return c, nil
		}
		_ = c.Close()
	}
	raw, err := t.dial(ctx)
	if err != nil {
		return nil, err
	}
	left := &io.LimitedReader{R: raw}
	return &conn{UnixConn: raw.(*net.UnixConn), in: bufio.NewReader(left), left: left, out: bufio.NewWriter(raw)}, nil
}

// alive reports whether the worker has not ended an idle connection: that would show as its end, or as
// bytes that nobody has asked for.
func (c *conn) alive() bool {
	raw, err := c.SyscallConn()
	if err != nil {
		return false
	}
	alive := false
	err = raw.Read(func(fd uintptr) bool {
		alive = platform.SocketIdle(fd)
		return true
	})
	return err == nil && alive
}

// give takes a connection back whose answer was read.
func (t *transport) give(c *conn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.idle) >= atOnce {
		_ = c.Close()
		return
	}
	c.since = time.Now()
	t.idle = append(t.idle, c)
}

// answerBody is that of an answer. When it was read, the connection is free.
type answerBody struct {
	io.ReadCloser
	t    *transport
	c    *conn
	keep bool
	done bool
	over bool // it was read to its end
}

func (b *answerBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	b.over = b.over || errors.Is(err, io.EOF)
	return n, err
}

func (b *answerBody) Close() error {
	if b.done {
		return nil
	}
	b.done = true
	if !b.over { // a body of no bytes, whose end nobody has asked for
		_, err := b.ReadCloser.Read(make([]byte, 1))
		b.over = errors.Is(err, io.EOF)
	}
	if b.c.watched() && b.keep && b.over {
		b.t.give(b.c)
		return nil
	}
	return b.c.Close()
}
