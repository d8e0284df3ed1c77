package server

import (
	"bufio"
	"context"
	"errors"
	"io"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"graven/internal/engine/vault"
	"graven/internal/format/errreason"
	"graven/internal/format/notice"
	"graven/internal/server/routes"
	"graven/internal/util/syncx"
	"graven/internal/wire/errkind"
	"graven/internal/wire/ledgerpb"
	"graven/internal/wire/ledgerpb/ledgerpbconnect"
)

// With the header "Graven-Stream: calls", a CommitStream carries what would otherwise be calls of Commit:
//
//   - The server first sends an empty response, which shows the client that messages get through.
//   - Each transaction is authenticated, rate-limited and counted as a call is, and its error has the same details.
//   - A consistency proof starts at the newest checkpoint that the stream has carried for the vault, if
//     that is newer than known_size. So each checkpoint is proven once, and the proofs form a chain.
const ()

const (
	// streamAhead is how many transactions of a stream may wait for their answers.
	streamAhead = 256
	// callsAhead is streamAhead for a stream of calls, which many callers share.
	callsAhead = 1024
	// streamBuffer is how much of a stream is read at once. Each read of an HTTP/2 body wakes the connection's goroutine.
	streamBuffer = 16 << 10
)

// commitStream is the server's end of a CommitStream. One goroutine receives, one sends, and workers commit.
type commitStream struct {
	*ledgerService
	conn  *connect.BidiStream[ledgerpb.CommitRequest, ledgerpb.CommitStreamResponse]
	in    *body
	calls bool

	answers chan *streamed // in the order of the requests
	idle    chan *streamed // workers without a transaction receive from it

	// The newest checkpoint that was sent. Only the sender uses these.
	provenVault *vault.Vault
	provenSize  uint64
}

// streamed is one transaction of a stream.
type streamed struct {
	request *ledgerpb.CommitRequest // nil once it has been committed or refused
	known   uint64
	began   time.Time
	held    int64 // bytes charged to the caller: first for the request, then for the answer

	done   chan struct{} // closed when the fields below are set
	commit *committed
	answer *ledgerpb.CommitStreamResponse
	err    error
}

func (l *ledgerService) CommitStream(ctx context.Context, conn *connect.BidiStream[ledgerpb.CommitRequest, ledgerpb.CommitStreamResponse]) error {
	in, ahead := bodyOf(ctx), streamAhead
	s := &commitStream{ledgerService: l, conn: conn, in: in, idle: make(chan *streamed)}
	if kind := conn.RequestHeader().Get(routes.StreamHeader); kind != "" {
		if kind != routes.StreamOfCalls {
			return invalid("%s %.100q: expected %s", routes.StreamHeader, kind, routes.StreamOfCalls)
		}
		if err := conn.Send(&ledgerpb.CommitStreamResponse{}); err != nil {
			return err
		}
		s.calls, ahead = true, callsAhead
	}
	s.answers = make(chan *streamed, ahead)
	in.ReadCloser = struct {
		io.Reader
		io.Closer
	}{bufio.NewReaderSize(in.ReadCloser, streamBuffer), in.ReadCloser}
	ended := make(chan error, 1)
	go func() { ended <- s.send() }()
	// A client that has nothing to say would not end by itself, and not every one notices its
	// own deadline while it waits.
	enough := func() { in.cut(in.control.SetReadDeadline) }
	defer context.AfterFunc(l.s.drained, enough)()
	defer context.AfterFunc(ctx, enough)()
	err := s.receive(ctx)
	close(s.answers)
	close(s.idle)
	switch {
	case errors.Is(err, io.EOF):
		err = nil
	case ctx.Err() != nil:
		err = ctx.Err()
	case l.s.drained.Err() != nil:
		err = errEnding
	}
	return errors.Join(err, <-ended)
}

// receive starts a commit for each request, until the stream ends.
func (s *commitStream) receive(ctx context.Context) error {
	for {
		r, err := s.conn.Receive()
		if err != nil {
			return err
		}
		t := &streamed{request: r, began: time.Now(), held: s.in.take(), done: make(chan struct{})}
		if !s.calls { // a call is refused instead
			if err := s.s.wait(ctx, s.in.who); err != nil {
				s.s.charge(s.in.who, -t.held)
				return err
			}
		}
		s.answers <- t
		select {
		case s.idle <- t:
		default:
			go func() { // a worker is reused, because a new goroutine would have to grow its stack again
				for next := t; next != nil; next = <-s.idle {
					s.run(ctx, next)
				}
			}()
		}
	}
}

// run commits one transaction.
func (s *commitStream) run(ctx context.Context, t *streamed) {
	defer close(t.done)
	var receipt *ledgerpb.CommitResponse
	receipt, t.err = s.apply(ctx, t)
	if t.answer = (&ledgerpb.CommitStreamResponse{Receipt: receipt}); t.err != nil {
		t.answer = s.refusal(t.err)
	}
	size := int64(proto.Size(t.answer)) // charged until it is sent: a client that reads no answers can commit no more
	s.s.charge(s.in.who, size-t.held)
	t.request, t.held = nil, size
}

// apply decodes a transaction if the codec has not, and commits it.
func (s *commitStream) apply(ctx context.Context, t *streamed) (_ *ledgerpb.CommitResponse, err error) {
	if err := s.in.decodePostponed(s.in.request.Context(), t.request); err != nil {
		return nil, err
	}
	t.known = t.request.KnownSize
	if !s.calls {
		return s.commit(ctx, t.request)
	}
	if t.commit, err = s.call(t.request); err != nil {
		return nil, err
	}
	return t.commit.receipt, nil
}

// call admits a transaction as if it had arrived in a request of its own, and commits it. Like
// such a request, it is not cancelled if the credential expires afterwards.
func (s *commitStream) call(r *ledgerpb.CommitRequest) (*committed, error) {
	who, term, err := s.s.identify(s.in.arrived)
	if err == nil {
		err = s.s.pace(who)
	}
	if err != nil {
		return nil, err
	}
	return s.transact(context.WithValue(s.in.request.Context(), leaseKey{}, term), r)
}

// refusal returns the answer for a transaction that failed.
func (s *commitStream) refusal(err error) *ledgerpb.CommitStreamResponse {
	answer := &ledgerpb.CommitStreamResponse{Code: codeOf(err).String(), Message: err.Error()}
	e, ok := errors.AsType[*connect.Error](asConnect(err))
	if !s.calls || !ok {
		return answer
	}
	answer.Code, answer.Message, answer.RetryAfter = e.Code().String(), e.Message(), e.Meta().Get("Retry-After")
	answer.Kind, answer.Refusal, answer.Commands = e.Meta().Get(errkind.Header), e.Meta().Get(errreason.Header), e.Meta().Get(notice.Header)
	for _, d := range e.Details() {
		switch m, _ := d.Value(); m := m.(type) {
		case *ledgerpb.Conflict:
			answer.Conflict = m
		case *ledgerpb.RetentionError:
			answer.Retention = m
		}
	}
	return answer
}

// send sends the answers in order. After an error it still waits for every commit.
func (s *commitStream) send() (err error) {
	var next *streamed
	for t := range s.answers {
		for ; t != nil; t = next {
			<-t.done
			select {
			case next = <-s.answers:
			default:
				next = nil
			}
			s.in.reader.more = next != nil && next.isDone() // the answers of a group leave together
			if s.calls {
				s.finishCall(t)
			}
			if err == nil {
				err = s.conn.Send(t.answer)
			}
			s.s.charge(s.in.who, -t.held)
		}
	}
	return err
}

func (t *streamed) isDone() bool { return syncx.Closed(t.done) }

// finishCall adds the proofs to a receipt, and counts the call. The sender makes the proofs, so
// that the checkpoints of a stream are in ascending order.
func (s *commitStream) finishCall(t *streamed) {
	if t.err == nil {
		if t.commit.vault != s.provenVault {
			s.provenVault, s.provenSize = t.commit.vault, 0
		}
		w := t.commit.view()
		if t.err = t.commit.addProofs(w, max(t.known, s.provenSize)); t.err != nil {
			t.answer = s.refusal(t.err)
		} else if t.commit.prove {
			s.provenSize = max(s.provenSize, w.Size())
		}
	}
	s.s.observe(ledgerpbconnect.LedgerServiceCommitProcedure, t.err, t.began)
}
