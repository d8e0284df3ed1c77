package client

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	"connectrpc.com/connect"

	"graven/internal/format/errvalue"
	"graven/internal/format/proof"
	"graven/internal/util/timex"
)

// defaultPatience outlasts a server that is started again.
const defaultPatience = 15 * time.Second

// attempts are those of one thing in a row that did not get any further.
type attempts struct {
	patience time.Duration
	n        int       // that failed
	since    time.Time // the first of them ended
	// With a token that may change, one denial is followed by another attempt.
	renewable, renewed bool
}

func (l line) attempts() attempts {
	return attempts{patience: l.patience, renewable: l.tokenFunc != nil}
}

// again reports whether it makes sense to try once more after an error, and waits.
func (a *attempts) again(ctx context.Context, err error) bool {
	if a.renewable && !a.renewed && errors.Is(err, errvalue.ErrDenied) {
		a.renewed = true // it is not counted, because a denied write has not happened
		return true
	}
	if a.n++; a.n == 1 {
		a.since = time.Now()
	}
	var plain *refusal
	var said *connect.Error
	var line net.Error
	refused := false
	switch code := connect.CodeOf(err); {
	case code == connect.CodeUnavailable || code == connect.CodeDeadlineExceeded: // the server does not know either, or not now
	case errors.As(err, &plain):
		refused = plain.status != http.StatusConflict
	case errors.As(err, &said): // by the server, or of an answer that makes no sense
		refused = connect.IsWireError(err) || !errors.As(err, &line) && !errors.Is(err, io.ErrUnexpectedEOF)
	}
	wait := min(time.Duration(a.n*a.n)*50*time.Millisecond, 2*time.Second)
	if errors.As(err, &said) {
		if seconds, err := strconv.Atoi(said.Meta().Get("Retry-After")); err == nil {
			wait = max(wait, time.Duration(min(seconds, 10))*time.Second)
		}
	}
	if refused || errors.Is(err, ErrLie) || errors.As(err, new(*finalError)) || ctx.Err() != nil || time.Since(a.since)+wait > a.patience {
		return false
	}
	return timex.Sleep(ctx, wait) == nil
}

// forget says that something got further.
func (a *attempts) forget() { a.n, a.renewed = 0, false }

// exceedsLimit reports whether this client, and not the server or a proxy, has refused a message for its size.
func exceedsLimit(err error) bool {
	said, is := errors.AsType[*connect.Error](err)
	// The library has no error value for its limit, and gives the same code to a proxy's status 429.
	return errors.Is(err, proof.ErrTooLarge) ||
		is && said.Code() == connect.CodeResourceExhausted && !connect.IsWireError(err) && strings.Contains(said.Message(), "larger than configured max")
}

// patient sends requests of the typed API again that the server did not answer, or not now. A
// transaction has an id, so it happens once.
func patient(l line) connect.ClientOption {
	return connect.WithInterceptors(connect.UnaryInterceptorFunc(func(next connect.UnaryFunc) connect.UnaryFunc {
		return func(ctx context.Context, r connect.AnyRequest) (connect.AnyResponse, error) {
			for tries := l.attempts(); ; {
				answer, err := next(ctx, r)
				if exceedsLimit(err) {
					return nil, tooLarge("the answer", proof.MaxFile)
				}
				if err != nil && tries.again(ctx, err) {
					continue
				}
				if err != nil && tries.n > 1 {
					err = &repeatedError{err}
				}
				return answer, err
			}
		}
	}))
}
