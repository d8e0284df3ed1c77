package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"connectrpc.com/connect"
	"golang.org/x/time/rate"
	"google.golang.org/protobuf/proto"

	"graven/internal/engine/base"
	"graven/internal/server/reads"
)

// errEnding: the server takes no new requests.
var errEnding = errors.New("the server is shutting down")

// errType: a request to the typed API has a type that it does not speak.
var errType = errors.New("Content-Type: expected application/json, application/proto or a gRPC type; for streams (Follow, Find), application/connect+json or a gRPC type")

// bodyPause is how long a client may pause within a request, or in reading the answer.
const bodyPause = 30 * time.Second

// wholeBody is how many such pauses a request to the typed API may take to arrive. All of it is
// held in memory until then.
const wholeBody = 4

// admit lets requests pass whose caller is known, before a byte of their body is read, at the
// pace that he may have.
func (s *Server) admit(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		b := s.newBody(w, r)
		defer b.release()
		who, term, err := s.identify(r)
		if errors.Is(err, errNobody) && s.opts.PublicLogs && strings.HasPrefix(r.URL.Path, "/log/") {
			who, err = s.anonymous(r), nil
		}
		want, malformed := demandOf(r)
		var ctx context.Context
		if err == nil {
			ctx, err = b.enter(who, term, want)
		}
		if err = cmp.Or(err, refuseOldClient(r), malformed, b.known.parse(r.Header)); err != nil {
			if strings.HasPrefix(r.Pattern, "/graven.") { // the observer will not see it
				s.observe(r.Pattern, err, time.Now())
			}
			refuseAs(w, r, err)
			return
		}
		r = r.WithContext(ctx)
		r.Body, b.request = b, r
		b.reader = &reader{ResponseWriter: w, b: b}
		next.ServeHTTP(b.reader, r)
	})
}

// enter applies the limits of an authenticated caller to a request, and returns the context for its handler.
func (b *body) enter(who caller, term *lease, want demand) (context.Context, error) {
	b.who, b.lease = who, term
	if !isForwarded(b.arrived.Context()) { // otherwise the first node has counted it
		if err := b.s.pace(who); err != nil {
			return nil, err
		}
	}
	ctx := context.WithValue(context.WithValue(b.arrived.Context(), callerKey{}, who), bodyKey{}, b)
	ctx = context.WithValue(context.WithValue(ctx, leaseKey{}, term), demandKey{}, want)
	return ctx, b.count(int64(len(b.arrived.URL.RawQuery)))
}

// limiter is a caller's pace; nil: he may do as he likes.
func (s *Server) limiter(who caller) *rate.Limiter {
	if s.opts.Rate <= 0 || who.owner {
		return nil
	}
	return s.callers.limiter(who, s.opts.Rate)
}

// pace refuses requests that come too fast.
func (s *Server) pace(who caller) error {
	if l := s.limiter(who); l != nil && !l.Allow() {
		return fmt.Errorf("%w: more than %g requests a second", base.ErrBusy, s.opts.Rate)
	}
	return nil
}

// wait holds up a stream in which requests come too fast.
func (s *Server) wait(ctx context.Context, who caller) error {
	if l := s.limiter(who); l != nil {
		return l.Wait(ctx)
	}
	return nil
}

// share is the part of [Options.Memory] that a caller may have: one of so many.
const share = 4

// charge counts memory that the requests of a caller take, or give back.
func (s *Server) charge(who caller, n int64) (own, all int64) {
	return s.callers.bytes.add(who, n), s.held.Add(n)
}

// hold is charge, and refuses what would be too much.
func (s *Server) hold(who caller, n int64) error {
	own, all := s.charge(who, n)
	if own <= s.opts.Memory/share && all <= s.opts.Memory {
		return nil
	}
	s.charge(who, -n)
	return fmt.Errorf("%w: requests in progress use %d bytes, %d of them yours; the limits are %d in total and %d for each caller", base.ErrBusy, all, own, s.opts.Memory, s.opts.Memory/share)
}

// holdMore is hold for a request that has some memory already. If the request alone would exceed a caller's share, a retry
// cannot help, so the error is a [base.LimitError].
func (s *Server) holdMore(who caller, has, n int64) error {
	if limit := s.opts.Memory / share; has+n > limit {
		return &base.LimitError{Field: "memory for the request (send or fetch less at a time)", Value: uint64(has + n), Limit: uint64(limit)}
	}
	return s.hold(who, n)
}

// body is that of a request. One that stands still ends, one that is too long too, and what
// is in memory of it is counted.
type body struct {
	io.ReadCloser
	s       *Server
	control *http.ResponseController
	who     caller
	lease   *lease
	known   knownHead
	patient bool        // it may wait for something to say
	end     time.Time   // when it has to be there; zero: it may take as long as it moves
	most    int64       // what it may take in memory
	limit   int64       // how long it, or a message in it, may be; 0: any
	read    int64       // bytes
	whole   atomic.Bool // all of it has come
	held    int64
	request *http.Request
	arrived *http.Request // the request before it was admitted
	reader  *reader       // of the answer
	// recorded: what is answered was.
	recorded bool
	owes     *desk // what the caller reads there must be recorded before he has it; nil: there is nothing
	// streamed is all that a stream will show, if one event records it.
	streamed *reads.Items
	// feed is set if the answer may be recorded as part of a feed.
	feed *feedAnswer

	// checking guards what a check of the caller's grant changes: owes and the response header. A SQL statement
	// makes such checks from several goroutines, all of which end before the response begins.
	checking sync.Mutex

	mu   sync.Mutex // guards gone
	gone bool       // the request has ended: its connection is not to be touched
}

type bodyKey struct{}

func bodyOf(ctx context.Context) *body { return ctx.Value(bodyKey{}).(*body) }

func (s *Server) newBody(w http.ResponseWriter, r *http.Request) *body {
	b := &body{ReadCloser: r.Body, arrived: r, s: s, control: http.NewResponseController(w), who: s.anonymous(r), most: maxChunk}
	if !strings.HasPrefix(r.URL.Path, "/graven.") {
		return b
	}
	b.limit = maxAsk
	if strings.HasSuffix(r.URL.Path, "/Commit") || strings.HasSuffix(r.URL.Path, "/CommitStream") {
		b.limit = maxRequest
	}
	b.most, b.end = b.limit, time.Now().Add(wholeBody*s.pause)
	b.patient = strings.HasSuffix(r.URL.Path, "/CommitStream")
	return b
}

func (b *body) Read(p []byte) (int, error) {
	if !b.patient {
		next := time.Now().Add(b.s.pause)
		if !b.end.IsZero() && b.end.Before(next) {
			next = b.end
		}
		_ = b.control.SetReadDeadline(next) // a connection without deadlines is one of a test
	}
	n, err := b.ReadCloser.Read(p)
	if errors.Is(err, io.EOF) {
		b.whole.Store(true)
	}
	if errors.Is(err, io.EOF) && !b.patient {
		_ = b.control.SetReadDeadline(time.Time{}) // else it stays: nobody waits for the rest
	}
	if err := cmp.Or(b.mayReceive(n), b.count(int64(n))); err != nil {
		return 0, asConnect(err)
	}
	return n, err
}

// count counts bytes that have come, and refuses what would be too much.
func (b *body) count(n int64) error {
	b.read += n
	if b.limit > 0 && b.read > b.limit+messageHead {
		return &base.LimitError{Field: "request", Value: uint64(b.read), Limit: uint64(b.limit)}
	}
	need := min(b.read, b.most) - b.held
	if need <= 0 {
		return nil
	}
	if err := b.s.hold(b.who, need); err != nil {
		return err
	}
	b.held += need
	return nil
}

// keep counts memory that a request or its answer will take, until the request ends. A negative n gives some back.
func (b *body) keep(n int) error { return b.grow(int64(n)) }

func (b *body) grow(n int64) error {
	if n <= 0 {
		b.s.charge(b.who, n)
	} else if err := b.s.holdMore(b.who, b.held, n); err != nil {
		return err
	}
	b.held += n
	return nil
}

// messageHead is what stands before a message in a stream.
const messageHead = 5

// take hands over what is held of a message that was read, to who gives it back.
func (b *body) take() (held int64) {
	held, b.held, b.read = b.held, 0, 0
	return held
}

// release gives back what was counted, when the request ends.
func (b *body) release() {
	b.s.charge(b.who, -b.take())
	b.mu.Lock()
	defer b.mu.Unlock()
	b.gone = true
}

// cut ends reading or writing at once, by one of the deadlines of b.control. Any goroutine may
// call it, at any time.
func (b *body) cut(deadline func(time.Time) error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.gone {
		_ = deadline(time.Unix(1, 0)) // a connection without deadlines is one of a test
	}
}

// reader is who hears an answer. One who does not read it for a while is left alone.
type reader struct {
	http.ResponseWriter
	b *body
	// more: another message follows at once, and what was written can wait for it. It is set
	// by whoever writes them.
	more  bool
	batch []byte // written while more was set, and not passed on yet
	// muted: nobody hears what is written, since an error was said in its place.
	muted bool
	sent  int64 // bytes of the response so far
}

// wait ends the connection if nothing is read of it until the returned function is called.
func (r *reader) wait() (stop func() bool) {
	return time.AfterFunc(r.b.s.pause, func() { r.b.cut(r.b.control.SetWriteDeadline) }).Stop
}

// piece is how much of an answer must be read within a pause.
const piece = 64 << 10

// maxBatch bounds the messages of a stream that are collected for one write.
const maxBatch = 32 << 10

func (r *reader) Write(p []byte) (int, error) {
	if len(r.batch) > 0 && (!r.more || len(r.batch)+len(p) > maxBatch) {
		_, err := r.write(r.batch)
		if r.batch = r.batch[:0]; err != nil {
			return 0, err
		}
	}
	if r.more && len(p) <= maxBatch {
		r.batch = append(r.batch, p...)
		return len(p), nil
	}
	return r.write(p)
}

func (r *reader) write(p []byte) (n int, err error) {
	if r.b.owes != nil {
		r.WriteHeader(http.StatusOK)
	}
	if r.muted {
		return len(p), nil
	}
	for err == nil && (n == 0 || n < len(p)) {
		if err := r.maySend(n); err != nil {
			return n, err
		}
		stop := r.wait()
		var m int
		m, err = r.ResponseWriter.Write(p[n:min(len(p), n+piece)])
		stop()
		r.sent += int64(m)
		if n += m; m == 0 {
			break
		}
	}
	return n, err
}

// Flush implements [http.Flusher], which streams need.
func (r *reader) Flush() {
	if r.more {
		return
	}
	defer r.wait()()
	_ = r.b.control.Flush() // who has gone reads nothing
}

// Unwrap lets [http.ResponseController] reach the connection.
func (r *reader) Unwrap() http.ResponseWriter { return r.ResponseWriter }

// observer gives the errors of the typed API their codes, counts its requests, and bounds how
// many streams there are.
type observer struct{ s *Server }

// WrapUnary implements [connect.Interceptor].
func (o *observer) WrapUnary(next connect.UnaryFunc) connect.UnaryFunc {
	return func(ctx context.Context, r connect.AnyRequest) (connect.AnyResponse, error) {
		began := time.Now()
		if err := bodyOf(ctx).decodePostponed(ctx, r.Any().(proto.Message)); err != nil {
			o.s.observe(r.Spec().Procedure, err, began)
			return nil, asConnect(err)
		}
		answer, err := next(ctx, r)
		var shows any
		if err == nil {
			shows = answer.Any()
		}
		if unrecorded := bodyOf(ctx).told(r.Any(), shows, err); unrecorded != nil {
			answer, err = nil, unrecorded
		}
		o.s.observe(r.Spec().Procedure, err, began)
		return answer, asConnect(err)
	}
}

// WrapStreamingClient implements [connect.Interceptor]; a server has none.
func (o *observer) WrapStreamingClient(next connect.StreamingClientFunc) connect.StreamingClientFunc {
	return next
}

// WrapStreamingHandler implements [connect.Interceptor].
func (o *observer) WrapStreamingHandler(next connect.StreamingHandlerFunc) connect.StreamingHandlerFunc {
	return func(ctx context.Context, stream connect.StreamingHandlerConn) error {
		release, err := enterStream(&o.s.open, o.s.opts.Streams, &o.s.callers.streams, callerOf(ctx), max(4, o.s.opts.Streams/4))
		if err != nil {
			return asConnect(err)
		}
		defer release()
		began := time.Now()
		b := bodyOf(ctx)
		if !b.patient {
			stream = &recorded{StreamingHandlerConn: decodingStream{stream, b}, b: b}
		}
		err = leased(ctx, stream, next)
		if kept, is := stream.(*recorded); is && b.owes != nil {
			err = errors.Join(err, b.told(kept.ask, nil, err)) // also that there was nothing to find
		}
		o.s.observe(stream.Spec().Procedure, err, began)
		return asConnect(err)
	}
}
