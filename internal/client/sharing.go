package client

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"graven/internal/wire/ledgerpb"
)

const (
	// shareFrom is how many commits must be in progress before a stream is opened.
	shareFrom = 4
	// maxShared bounds a request on a stream, so that a large one does not delay the others.
	maxShared = 32 << 10
	// After a stream has failed, the next one is not opened for a pause that doubles between these bounds.
	minStreamPause, maxStreamPause = time.Second, time.Minute
)

// streamTimes bound the life of a stream.
type streamTimes struct {
	idle  time.Duration // a stream without commits ends after once or twice this time
	grace time.Duration // for the server to confirm a new stream, or to end a retired one
	// renew is the age at which a stream is replaced. Proxies authenticate and balance each request
	// once, and an HTTP server that shuts down waits for its requests.
	renew time.Duration
}

// sharing moves concurrent calls of Commit onto a stream. It replaces only the transport of one
// attempt: retries and verification take place above it, in each caller's goroutine. A commit
// uses a stream only if the server has already confirmed it, and is a single call otherwise.
type sharing struct {
	line    line          // its HTTP client has no timeout
	timeout time.Duration // of the caller's HTTP client; it applies to each commit
	advance func(consistency []string)
	times   streamTimes

	busy    atomic.Int64 // commits in progress
	running sync.WaitGroup

	mu        sync.Mutex // guards the rest
	streams   map[*commitStream]struct{}
	current   *commitStream // the newest confirmed stream, or nil
	opening   bool
	closed    bool
	pause     time.Duration
	notBefore time.Time
}

// newSharing starts no goroutine. advance receives the consistency proofs of a stream in order,
// before the commits receive their answers.
func newSharing(l line, advance func(consistency []string)) *sharing {
	s := &sharing{
		line: l, timeout: l.http.Timeout, advance: advance, streams: map[*commitStream]struct{}{},
		times: streamTimes{idle: time.Second, grace: 5 * time.Second, renew: 10 * time.Second},
	}
	way := *l.http
	way.Timeout = 0
	s.line.http = &way
	return s
}

// streamLine returns the line for a new stream. Without TLS, HTTP/2 cannot be negotiated, so a
// standard transport is copied and set to use it, on a connection that ends with the stream.
func (s *sharing) streamLine() (l line, hangUp func(), err error) {
	l, way := s.line, *s.line.http
	if way.Transport == nil {
		way.Transport = http.DefaultTransport
	}
	r, err := http.NewRequest(http.MethodPost, l.url, nil)
	if err != nil {
		return l, nil, err
	}
	t, standard := way.Transport.(*http.Transport)
	if !standard || r.URL.Scheme != "http" {
		return l, func() {}, nil
	}
	if t.Proxy != nil {
		if via, err := t.Proxy(r); err != nil || via != nil {
			return l, nil, errors.Join(err, errors.New("a forward proxy does not carry HTTP/2 without TLS"))
		}
	}
	if t = t.Clone(); t.Protocols == nil {
		t.Protocols = new(http.Protocols)
		t.Protocols.SetUnencryptedHTTP2(true)
	}
	t.DisableKeepAlives = true
	way.Transport, l.http = t, &way
	return l, t.CloseIdleConnections, nil
}

// option returns the interceptor, which must be the innermost one.
func (s *sharing) option() connect.ClientOption {
	return connect.WithInterceptors(connect.UnaryInterceptorFunc(func(next connect.UnaryFunc) connect.UnaryFunc {
		return func(ctx context.Context, r connect.AnyRequest) (connect.AnyResponse, error) {
			q, isCommit := r.Any().(*ledgerpb.CommitRequest)
			if !isCommit || len(q.Ops) == 0 || proto.Size(q) > maxShared { // a request that was uploaded has no ops
				return next(ctx, r)
			}
			defer s.busy.Add(-1)
			stream := s.stream(s.busy.Add(1))
			if stream == nil || ctx.Err() != nil {
				return next(ctx, r)
			}
			a, err := stream.commit(ctx, q, s.timeout)
			if errors.Is(err, errNotTaken) {
				return next(ctx, r)
			}
			if s.line.tokenFunc != nil && connect.CodeOf(err) == connect.CodePermissionDenied {
				stream.retire() // it keeps the token that it was opened with
			}
			if err != nil {
				return nil, err
			}
			return connect.NewResponse(a), nil
		}
	}))
}

// stream returns the stream to use, or nil. It starts to open one if that would help later commits.
func (s *sharing) stream(busy int64) *commitStream {
	s.mu.Lock()
	defer s.mu.Unlock()
	if busy < shareFrom || s.opening || s.closed {
		return s.current
	}
	now := time.Now()
	if c := s.current; (c == nil || c.retired.Load() || now.Sub(c.opened) > s.times.renew) && !now.Before(s.notBefore) {
		next := newCommitStream(now)
		s.opening, s.streams[next] = true, struct{}{}
		s.running.Go(func() { next.watch(s.times) })
		s.running.Go(func() { s.run(next) })
	}
	return s.current
}

// run carries a stream from its request to its end.
func (s *sharing) run(c *commitStream) {
	l, hangUp, err := s.streamLine()
	if err == nil {
		defer hangUp()
		err = c.open(l)
	}
	confirmed := err == nil
	if confirmed {
		s.mu.Lock()
		if s.current != nil {
			s.current.retire()
		}
		s.current, s.opening = c, false
		s.mu.Unlock()
		err = c.receive(s.advance)
	}
	defer c.end(err) // after the pause is set, so that the retries of its commits do not open another stream
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.streams, c)
	if s.current == c {
		s.current = nil
	}
	if !confirmed {
		s.opening = false
	}
	if err == nil && c.retired.Load() {
		s.pause = 0
		return
	}
	s.pause = min(max(2*s.pause, minStreamPause), maxStreamPause)
	s.notBefore = time.Now().Add(s.pause)
}

func (s *sharing) close() {
	s.mu.Lock()
	s.closed = true
	for c := range s.streams {
		c.cancel()
	}
	s.mu.Unlock()
	s.running.Wait()
}
