package client

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net/http"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"graven/internal/format/errreason"
	"graven/internal/format/notice"
	"graven/internal/format/proof"
	"graven/internal/util/syncx"
	"graven/internal/wire/ledgerpb"
	"graven/internal/wire/ledgerpb/ledgerpbconnect"
)

// A message of a Connect stream follows a byte of flags and four bytes of length. The framing is
// done here because package connect writes each message, and its prefix, in a packet of its own.
const (
	streamType   = "application/connect+proto"
	prefixSize   = 5
	endOfStream  = 2 // the flag of the server's last message
	answerBuffer = 64 << 10
	// maxAhead is how many commits the server accepts on a stream before it answers one.
	maxAhead = 1024
)

// errNotTaken means that the server has not accepted a commit from the stream, so a single call can follow at once.
var errNotTaken = errors.New("client: the stream did not take the commit")

// commitStream is one request to CommitStream, with the header "Graven-Stream: calls". It is
// also the body of that request: the HTTP transport reads the queued commits from it.
type commitStream struct {
	ctx    context.Context
	cancel context.CancelFunc
	opened time.Time
	wake   chan struct{} // tells Read that something has changed
	out    bytes.Buffer  // used only by Read

	response io.Closer
	in       *bufio.Reader
	message  bytes.Buffer

	confirmed atomic.Bool
	retired   atomic.Bool // it takes no more commits; set under mu

	mu       sync.Mutex    // guards the rest
	unsent   []*sharedCall // not yet read by the transport
	sent     []*sharedCall // in the order in which the server answers them
	waiting  int           // callers
	taken    uint64        // commits so far
	answered uint64
}

// sharedCall is one attempt to commit on a stream.
type sharedCall struct {
	message []byte
	done    chan struct{} // closed when answer or err is set
	answer  *ledgerpb.CommitStreamResponse
	err     error
}

func newCommitStream(now time.Time) *commitStream {
	c := &commitStream{opened: now, wake: make(chan struct{}, 1)}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	return c
}

// open sends the request, and waits for the empty message by which the server confirms the stream.
func (c *commitStream) open(l line) error {
	r, err := http.NewRequestWithContext(c.ctx, http.MethodPost, l.url+ledgerpbconnect.LedgerServiceCommitStreamProcedure, c)
	if err != nil {
		return err
	}
	r.Header.Set("Content-Type", streamType)
	r.Header.Set("Accept-Encoding", "identity")
	r.Header.Set("Graven-Stream", "calls")
	a, err := l.send(r)
	if err != nil {
		return err
	}
	c.response = a.Body
	if a.StatusCode != http.StatusOK || a.ProtoMajor < 2 || a.Header.Get("Content-Type") != streamType {
		return fmt.Errorf("got %s over %s, expected a stream over HTTP/2", a.Status, a.Proto)
	}
	c.in = bufio.NewReaderSize(a.Body, answerBuffer)
	first, err := c.next()
	if err == nil && (first == nil || proto.Size(first) > 0) {
		err = errors.New("the server did not confirm the stream")
	}
	c.confirmed.Store(err == nil)
	return err
}

// commit sends a request and waits for its answer. Apart from errNotTaken, the errors are those of
// a single call. A timeout of 0 means none.
func (c *commitStream) commit(ctx context.Context, q *ledgerpb.CommitRequest, timeout time.Duration) (*ledgerpb.CommitResponse, error) {
	message, err := proto.MarshalOptions{}.MarshalAppend(make([]byte, prefixSize), q)
	if err != nil {
		return nil, errNotTaken // the single call reports it
	}
	binary.BigEndian.PutUint32(message[1:], uint32(len(message)-prefixSize))
	if timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, timeout)
		defer cancel()
	}
	call := &sharedCall{message: message, done: make(chan struct{})}
	if err := c.await(ctx, call); err != nil {
		return nil, err
	}
	if call.answer.Receipt != nil {
		return call.answer.Receipt, nil
	}
	refused := refusalOf(call.answer)
	if refused.Code() == connect.CodeUnauthenticated { // the transport may have a newer credential for a new request
		c.retire()
		return nil, errNotTaken
	}
	return nil, refused
}

// await queues a call and waits until it is done, or until ctx ends.
func (c *commitStream) await(ctx context.Context, call *sharedCall) error {
	c.mu.Lock()
	if c.retired.Load() || len(c.unsent)+len(c.sent) >= maxAhead {
		c.mu.Unlock()
		return errNotTaken
	}
	c.unsent = append(c.unsent, call)
	c.waiting++
	c.taken++
	before := c.answered
	c.mu.Unlock()
	syncx.Signal(c.wake)

	select {
	case <-call.done:
		c.mu.Lock()
		defer c.mu.Unlock()
		c.waiting--
		return call.err
	case <-ctx.Done():
	}
	c.mu.Lock()
	c.waiting--
	c.unsent = slices.DeleteFunc(c.unsent, func(other *sharedCall) bool { return other == call })
	silent := c.answered == before
	c.mu.Unlock()
	if silent { // the connection may be dead, and later commits must not depend on it
		c.retire()
	}
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return connect.NewError(connect.CodeDeadlineExceeded, ctx.Err())
	}
	return connect.NewError(connect.CodeCanceled, ctx.Err())
}

// refusalOf returns the error that a single call would have received.
func refusalOf(a *ledgerpb.CommitStreamResponse) *connect.Error {
	var code connect.Code
	if code.UnmarshalText([]byte(a.Code)) != nil {
		code = connect.CodeUnknown
	}
	e := connect.NewWireError(code, errors.New(a.Message))
	e.Meta().Set(errorKindHeader, a.Kind)
	e.Meta().Set(errreason.Header, a.Refusal)
	e.Meta().Set(notice.Header, a.Commands)
	if a.RetryAfter != "" {
		e.Meta().Set("Retry-After", a.RetryAfter)
	}
	for _, m := range []proto.Message{a.Retention, a.Conflict} {
		if !m.ProtoReflect().IsValid() {
			continue
		}
		if detail, err := connect.NewErrorDetail(m); err == nil {
			e.AddDetail(detail)
		}
	}
	return e
}

// retire ends the request after the commits that are queued. The server still answers them.
func (c *commitStream) retire() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.retired.Store(true)
	syncx.Signal(c.wake)
}

// Read implements [io.Reader] for the HTTP transport. It returns all queued commits together.
func (c *commitStream) Read(p []byte) (int, error) {
	for c.out.Len() == 0 {
		c.mu.Lock()
		for _, call := range c.unsent {
			c.out.Write(call.message)
			call.message = nil
		}
		c.sent = append(c.sent, c.unsent...)
		c.unsent = slices.Delete(c.unsent, 0, len(c.unsent))
		retired := c.retired.Load()
		c.mu.Unlock()
		if c.out.Len() > 0 {
			break
		}
		if retired {
			return 0, io.EOF
		}
		select {
		case <-c.wake:
			runtime.Gosched() // callers that are ready to run add their commits to the same packet
		case <-c.ctx.Done():
			return 0, c.ctx.Err()
		}
	}
	return c.out.Read(p)
}

// Close implements [io.Closer] for the HTTP transport, which calls it when it reads no more.
func (c *commitStream) Close() error {
	c.retire()
	return nil
}

// next reads one answer. At the end of the stream it returns nil. The server's reason for ending
// is not needed: a commit without an answer is sent again, and then gets its own error.
func (c *commitStream) next() (*ledgerpb.CommitStreamResponse, error) {
	var prefix [prefixSize]byte
	if _, err := io.ReadFull(c.in, prefix[:]); err != nil {
		return nil, err
	}
	if prefix[0] == endOfStream {
		return nil, nil
	}
	size := int64(binary.BigEndian.Uint32(prefix[1:]))
	if prefix[0] != 0 || size > proof.MaxFile {
		return nil, fmt.Errorf("a message has the flags %#x and %d bytes, expected no flags and at most %d bytes", prefix[0], size, proof.MaxFile)
	}
	c.message.Reset()
	if _, err := io.CopyN(&c.message, c.in, size); err != nil {
		return nil, err
	}
	a := &ledgerpb.CommitStreamResponse{}
	return a, proto.Unmarshal(c.message.Bytes(), a)
}

// receive passes the answers to their callers. It returns nil if the server has ended the stream.
func (c *commitStream) receive(advance func(consistency []string)) error {
	var batch []*sharedCall
	var proofs []string
	for {
		a, err := c.next()
		if err == nil && a != nil {
			if call := c.oldest(); call == nil {
				err = errors.New("the server sent more answers than it received commits")
			} else {
				call.answer, batch = a, append(batch, call)
				if p := a.GetReceipt().GetConsistency(); p != "" {
					proofs = append(proofs, p)
				}
			}
		}
		more := err == nil && a != nil
		if more && c.in.Buffered() > 0 { // answers that arrive together cost one write of the state file
			continue
		}
		advance(proofs)
		for _, call := range batch {
			close(call.done)
		}
		if !more {
			return err
		}
		clear(batch)
		batch, proofs = batch[:0], nil
	}
}

// oldest removes and returns the call that the next answer belongs to, or nil.
func (c *commitStream) oldest() *sharedCall {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.sent) == 0 {
		return nil
	}
	call := c.sent[0]
	c.sent[0], c.sent = nil, c.sent[1:]
	c.answered++
	return call
}

// end releases the connection and the remaining callers. A server that ends a stream has answered
// all that it accepted. If the stream broke instead, the outcome of a commit that was sent is unknown.
func (c *commitStream) end(broken error) {
	c.mu.Lock()
	c.retired.Store(true)
	for i, call := range slices.Concat(c.sent, c.unsent) {
		if call.err = errNotTaken; broken != nil && i < len(c.sent) {
			// The cause is not wrapped: it may be the stream's context, which must not be taken for the caller's.
			call.err = connect.NewError(connect.CodeUnavailable, errors.New("the stream of commits broke: "+broken.Error()))
		}
		close(call.done)
	}
	c.sent, c.unsent = nil, nil
	c.mu.Unlock()
	c.cancel()
	if c.response != nil {
		_ = c.response.Close() // nothing more is read
	}
}

// watch retires the stream when it is idle or old. It cancels a stream that the server does not
// confirm, or does not end although no caller waits for it.
func (c *commitStream) watch(times streamTimes) {
	tick := time.NewTicker(times.idle)
	defer tick.Stop()
	var seen uint64
	needed, fresh := c.opened, true
	for {
		select {
		case <-c.ctx.Done():
			return
		case <-tick.C:
		}
		c.mu.Lock()
		waiting, taken := c.waiting, c.taken
		c.mu.Unlock()
		now := time.Now()
		if c.confirmed.Load() {
			if waiting > 0 || !c.retired.Load() {
				needed = now
			}
			if waiting == 0 && taken == seen && !fresh || now.Sub(c.opened) > times.renew+times.grace {
				c.retire()
			}
			seen, fresh = taken, false
		}
		if now.Sub(needed) > times.grace {
			c.cancel()
		}
	}
}
