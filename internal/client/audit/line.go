package audit

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"connectrpc.com/connect"

	"graven/internal/client"
)

// stallBytes must come within Options.Stall, or a server could keep a worker for ever.
const stallBytes = 16 << 10

// line is the way to all servers. Whatever goes wrong on it wraps ErrAway.
type line struct {
	http.RoundTripper
	stall time.Duration
}

// RoundTrip implements [http.RoundTripper].
func (l line) RoundTrip(r *http.Request) (*http.Response, error) {
	ctx, cancel := context.WithCancelCause(r.Context())
	b := &body{stall: l.stall, cancel: cancel}
	b.timer = time.AfterFunc(l.stall, func() { cancel(fmt.Errorf("received fewer than %d bytes in %v", stallBytes, l.stall)) })
	a, err := l.RoundTripper.RoundTrip(r.WithContext(ctx))
	if err != nil {
		b.timer.Stop()
		cancel(nil)
		return nil, fmt.Errorf("%w: %w", ErrAway, err)
	}
	b.ReadCloser, a.Body = a.Body, b
	return a, nil
}

// body is that of an answer.
type body struct {
	io.ReadCloser
	stall  time.Duration
	timer  *time.Timer
	cancel context.CancelCauseFunc
	bytes  int // since the timer was set
}

// Read implements [io.Reader].
func (b *body) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if b.bytes += n; b.bytes >= stallBytes {
		b.bytes = 0
		b.timer.Reset(b.stall)
	}
	if err != nil && !errors.Is(err, io.EOF) {
		err = fmt.Errorf("%w: %w", ErrAway, err)
	}
	return n, err
}

// Close implements [io.Closer].
func (b *body) Close() error {
	defer b.cancel(nil)
	defer b.timer.Stop()
	return b.ReadCloser.Close()
}

// get reads a file of a log of any program, without a token. A refusal has the code that a vault's
// would have.
func (a *Auditor) get(ctx context.Context, url string) ([]byte, error) {
	q, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	answer, err := a.http.Do(q)
	if err != nil {
		return nil, err
	}
	defer answer.Body.Close()
	code := connect.CodeUnavailable
	switch answer.StatusCode {
	case http.StatusOK:
		return io.ReadAll(io.LimitReader(answer.Body, client.MaxLogFile))
	case http.StatusNotFound, http.StatusGone:
		code = connect.CodeNotFound
	case http.StatusUnauthorized, http.StatusForbidden:
		code = connect.CodePermissionDenied
	}
	return nil, connect.NewError(code, fmt.Errorf("GET %s: status %d", url, answer.StatusCode))
}

// lacks reports whether the server itself says that it does not have something, or only damaged.
func lacks(err error) bool {
	code := connect.CodeOf(err)
	return code == connect.CodeNotFound || code == connect.CodeOutOfRange || code == connect.CodeDataLoss
}

// unanswered reports whether a server gave no answer, whatever a client has made of that.
func unanswered(err error) bool {
	return errors.Is(err, ErrAway) || errors.Is(err, io.ErrUnexpectedEOF) || errors.As(err, new(*connect.Error)) && !lacks(err)
}

// unfinished gives an error that accuses nobody its kind. Of those that could be taken for an
// accusation only the text stays.
func unfinished(err error) error {
	switch code := connect.CodeOf(err); {
	case code == connect.CodeUnauthenticated || code == connect.CodePermissionDenied:
		return fmt.Errorf("%w: %v", ErrDenied, err)
	case code == connect.CodeInvalidArgument: // a proof that is too long, a read without a purpose: waiting does not help
		return fmt.Errorf("the server refused a request: %v", err)
	case isTooOld(err):
		return fmt.Errorf("the server needs an upgrade: %v", err)
	case errors.Is(err, ErrAway) && !errors.Is(err, client.ErrLie):
		return err
	case unanswered(err) || lacks(err):
		return fmt.Errorf("%w: %v", ErrAway, err)
	}
	return err
}
