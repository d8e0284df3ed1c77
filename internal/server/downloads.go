package server

import (
	"context"
	"fmt"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"graven/internal/engine/base"
	"graven/internal/server/budget"
)

// Responses have a memory budget of their own, so that slow readers cannot hold up writes. A handler
// reserves an estimate before it builds a response, and settles the true size afterwards.

const (
	// smallResponse is the most that a response may hold without a lease: no more than the buffers of
	// its connection. Small reads therefore never wait for downloads.
	smallResponse = 32 << 10
	// pageMemory is the estimate for a page of keys or records, a proof, or an entry bundle.
	pageMemory = 4 << 20
	// typicalRecord is the estimate for one record in a message of Follow.
	typicalRecord = 8 << 10
	// encodedCopies is the memory of a typed response in multiples of its size: the message, and its
	// encoding in a buffer that has grown by doubling.
	encodedCopies = 3
	// downloadWait is how long a request waits for memory before it is refused.
	downloadWait = 5 * time.Second
)

func newDownloads(memory int64) *budget.Pool[caller] {
	return budget.New[caller](memory/4, memory/4/share)
}

// download is the memory of the response to one request. Only the handler's goroutine uses it.
type download struct {
	s     *Server
	lease *budget.Lease[caller]
}

type downloadKey struct{}

func (d *download) attach(ctx context.Context, s *Server) context.Context {
	d.s = s
	return context.WithValue(ctx, downloadKey{}, d)
}

func downloadOf(ctx context.Context) *download { return ctx.Value(downloadKey{}).(*download) }

func (d *download) release() {
	d.lease.Release()
	d.lease = nil
}

// terms let the pool end a response that has been in memory for long, if other callers need that memory.
func (d *download) terms(ctx context.Context) budget.Terms {
	b := bodyOf(ctx)
	return budget.Terms{For: d.s.pause / 3, Revoke: func() { b.cut(b.control.SetWriteDeadline) }}
}

func (s *Server) errDownloads() error {
	return fmt.Errorf("%w: responses that clients are still reading use your share of the server's memory, or all of it; retry later, or run fewer downloads at a time", base.ErrBusy)
}

// briefly returns a context for a request that waits for memory before it has a response.
func (s *Server) briefly(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(ctx, s.downloadWait, s.errDownloads())
}

// reserve waits until the response may take size bytes. It replaces an earlier reservation.
func reserve(ctx context.Context, size int64) (err error) {
	d := downloadOf(ctx)
	if d.release(); size <= smallResponse {
		return nil
	}
	within, cancel := d.s.briefly(ctx)
	defer cancel()
	d.lease, err = d.s.downloads.Acquire(within, callerOf(ctx), size, d.terms(ctx))
	return err
}

// settle records the true size of a response that has been built. It does not wait, because the
// response would be in memory meanwhile.
func settle(ctx context.Context, size int64) error {
	d := downloadOf(ctx)
	switch {
	case size <= smallResponse:
		d.release()
	case d.lease == nil:
		if d.lease = d.s.downloads.Claim(callerOf(ctx), size, d.terms(ctx)); d.lease == nil {
			return d.s.errDownloads()
		}
	case !d.lease.Resize(size):
		return d.s.errDownloads()
	}
	return nil
}

// settleMessage is settle for a response of the typed API.
func settleMessage(ctx context.Context, m proto.Message) error {
	return settle(ctx, encodedCopies*int64(proto.Size(m)))
}

// metered settles the memory of unary responses. One that reports a change is never refused.
func metered(next connect.UnaryFunc) connect.UnaryFunc {
	return func(ctx context.Context, r connect.AnyRequest) (connect.AnyResponse, error) {
		answer, err := next(ctx, r)
		if err != nil {
			return nil, err
		}
		if err := settleMessage(ctx, answer.Any().(proto.Message)); err != nil && r.Spec().IdempotencyLevel == connect.IdempotencyNoSideEffects {
			return nil, err
		}
		return answer, nil
	}
}

// handOver moves a response that was counted by [Guest.Keep] to the budget of responses. If that
// is full, the response stays where it is, and the client has a limited time to read it. Call stop
// when it has been written.
func handOver(ctx context.Context, size int) (stop func()) {
	b := bodyOf(ctx)
	if settle(ctx, int64(size)) == nil {
		b.s.charge(b.who, -b.take())
		return func() {}
	}
	late := time.AfterFunc(wholeBody*b.s.pause, func() { b.cut(b.control.SetWriteDeadline) })
	return func() { late.Stop() }
}
