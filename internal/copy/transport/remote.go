package transport

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"graven/internal/copy/delta"
	"graven/internal/engine/base"
	"graven/internal/format/errreason"
	"graven/internal/util/cleartext"
	"graven/internal/util/iox"
	"graven/internal/util/proxy"
	"graven/internal/wire/errkind"
)

// Remote is a vault of a server: a [delta.Source] for who may audit it, and if it is a mirror, or
// not there yet, a [delta.Target] for its edge. It is safe for concurrent use.
//
// What the server refuses wraps the error of package base that it has met. A server that cannot be
// reached, is busy or falls silent is [base.ErrInterrupted].
type Remote struct {
	URL   string // of the server
	Vault string // the name there
	Token string // is shown to it, unless it is empty
	// VKey is the key that the log of a mirror must have, for who shows the server's own token. Of
	// edges the server knows it.
	VKey string
	// Transport sends the requests; nil: http.DefaultTransport. No redirect is followed.
	Transport http.RoundTripper
	// Silence is after how long a line counts as broken on which nothing moves. Default: 2 minutes.
	Silence time.Duration

	// partSize is how many bytes of a delta one request may carry. It is 0, for any number, until a
	// proxy has refused a request as too large.
	partSize atomic.Int64
}

// Position implements [delta.Target].
func (r *Remote) Position(ctx context.Context) (delta.Position, error) {
	var text strings.Builder
	if _, err := r.ask(ctx, request{path: "position", answer: &text, most: delta.MaxPosition}); err != nil {
		return delta.Position{}, err
	}
	return delta.ParsePosition(strings.TrimSuffix(text.String(), "\n"))
}

// ReadDelta implements [delta.Target]. If a proxy refuses the delta as too large, the error is
// [base.ErrInterrupted], and later calls send their deltas in parts.
func (r *Remote) ReadDelta(ctx context.Context, sent io.Reader) (report delta.Report, err error) {
	// The source may read for long before it comes to the first byte that is missing, and no server waits so long.
	body := bufio.NewReader(sent)
	if _, err := body.Peek(1); err != nil {
		return report, broken(err)
	}
	var text bytes.Buffer
	q := request{path: "delta?vkey=" + url.QueryEscape(r.VKey), body: body, answer: &text, most: maxSaid}
	if r.partSize.Load() > 0 {
		err = r.sendParts(ctx, q, body, &text)
	} else if _, err = r.ask(ctx, q); isTooLarge(err) {
		r.partSize.CompareAndSwap(0, proxy.MaxBody)
		err = &retryInParts{err}
	}
	if err != nil {
		return report, err
	}
	if err := json.Unmarshal(text.Bytes(), &report); err != nil || report.Vault != r.Vault {
		return delta.Report{}, fmt.Errorf("%w: %s answers %.80q, expected a report about the mirror %q", base.ErrInvalid, r.URL, text.Bytes(), r.Vault)
	}
	return report, nil
}

// WriteDelta implements [delta.Source].
func (r *Remote) WriteDelta(ctx context.Context, w io.Writer, at delta.Position) error {
	_, err := r.ask(ctx, request{path: "delta?position=" + url.QueryEscape(at.String()), answer: w, most: math.MaxInt64})
	return err
}

// maxSaid bounds a report, and an error, in bytes.
const maxSaid = 64 << 10

// request is one below /sync/VAULT/.
type request struct {
	path   string
	bytes  string    // the range that is wanted; empty: all
	body   io.Reader // nil: it is a GET
	answer io.Writer
	most   int64 // bytes that the answer may have; a longer one is refused
}

// ask sends a request and copies its answer, whose headers it returns.
func (r *Remote) ask(ctx context.Context, q request) (http.Header, error) {
	line, cut := context.WithCancelCause(ctx)
	defer cut(nil)
	silence := cmp.Or(r.Silence, 2*time.Minute)
	watch := time.AfterFunc(silence, func() { cut(fmt.Errorf("no data was transferred for %v", silence)) })
	defer watch.Stop()
	watched := func(from io.Reader) io.Reader {
		return iox.ReaderFunc(func(p []byte) (int, error) {
			watch.Reset(silence)
			return from.Read(p)
		})
	}
	method := http.MethodGet
	if q.body != nil {
		method, q.body = http.MethodPost, watched(q.body)
	}
	out, err := http.NewRequestWithContext(line, method, strings.TrimSuffix(r.URL, "/")+"/sync/"+url.PathEscape(r.Vault)+"/"+q.path, q.body)
	if err != nil || out.URL.Host == "" {
		return nil, fmt.Errorf("%w: the address %q, expected a URL such as https://ledger.example:7410", base.ErrInvalid, r.URL)
	}
	if r.Token != "" {
		if err := cleartext.Check(r.URL); err != nil {
			return nil, fmt.Errorf("%w: %w", base.ErrInvalid, err)
		}
		out.Header.Set("Authorization", "Bearer "+r.Token)
	}
	if q.bytes != "" {
		out.Header.Set("Range", "bytes="+q.bytes)
	}
	a, err := cmp.Or(r.Transport, http.DefaultTransport).RoundTrip(out)
	if err == nil {
		defer a.Body.Close()
		if a.StatusCode >= http.StatusMultipleChoices {
			return nil, r.refusal(a)
		}
		var n int64
		if n, err = io.Copy(q.answer, watched(io.LimitReader(a.Body, q.most))); err == nil {
			if q.bytes == "" && n == q.most && hasMore(a.Body) {
				return nil, fmt.Errorf("%w: the answer from %s is larger than %d bytes; check that it is a Graven server", base.ErrInvalid, r.URL, q.most)
			}
			return a.Header, nil
		}
	}
	if _, stranger := errors.AsType[*tls.CertificateVerificationError](err); stranger || ctx.Err() != nil {
		return nil, cmp.Or(ctx.Err(), err)
	}
	return nil, broken(fmt.Errorf("%s: %w", r.URL, cmp.Or(context.Cause(line), err)))
}

func hasMore(r io.Reader) bool {
	n, _ := io.ReadFull(r, make([]byte, 1))
	return n > 0
}

// brokenLine is a request that got no complete answer.
type brokenLine struct{ error }

func (e *brokenLine) Unwrap() error { return e.error }

func broken(err error) error { return &brokenLine{fmt.Errorf("%w: %v", base.ErrInterrupted, err)} }

// onTheWay reports whether err is an interruption by the network or a proxy, not by the server.
func onTheWay(err error) bool {
	e, ok := errors.AsType[*refused](err)
	return errors.As(err, new(*brokenLine)) || ok && e.status != 0 && errors.Is(err, base.ErrInterrupted)
}

// refused is what a server has said, and what that is in package base.
type refused struct {
	text string
	kind error
	// status is that of a response from a proxy; 0 if the server itself refused.
	status int
}

func (e *refused) Error() string { return e.text }
func (e *refused) Unwrap() error { return e.kind }

func (r *Remote) refusal(a *http.Response) error {
	var err error
	var reasons []errreason.Reason
	e := &refused{text: r.URL + ": "}
	if proxy.FromServer(a) {
		said := struct{ Message string }{a.Status}
		err = json.NewDecoder(io.LimitReader(a.Body, maxSaid)).Decode(&said)
		e.text += said.Message
		reasons = errreason.Parse(a.Header.Get(errreason.Header))
	} else {
		e.text, e.status = e.text+proxy.ReadError(a).Error(), a.StatusCode
	}
	switch kind := errkind.Named(a.Header.Get(errkind.Header)); {
	case kind != nil && !errors.Is(kind, base.ErrBusy): // a busy server only interrupts a sync
		e.kind = kind
	case a.StatusCode == http.StatusUnauthorized:
		e.kind = base.ErrDenied
	case a.StatusCode >= http.StatusBadGateway, a.StatusCode == http.StatusTooManyRequests, a.StatusCode == http.StatusRequestTimeout,
		a.StatusCode == http.StatusRequestEntityTooLarge, errors.Is(err, io.ErrUnexpectedEOF):
		e.kind = base.ErrInterrupted
	}
	e.kind = errreason.With(e.kind, reasons...)
	return e
}
