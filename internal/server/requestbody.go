package server

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/proof"
	"graven/internal/server/routes"
	"graven/internal/server/storesocket"
	"graven/internal/server/uploads"
	"graven/internal/wire/digest"
)

// checked refuses a request that breaks the rules of its route, and passes on any other.
func (s *Server) checked(route *routes.Rules, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		route.TidyHeaders(r)
		err := route.Check(r)
		var d download
		defer d.release()
		if r = r.WithContext(d.attach(r.Context(), s)); err == nil {
			err = prepareBody(route, r)
		}
		switch {
		case err == nil:
			next.ServeHTTP(w, r)
		case route.Typed:
			refuseAs(w, r, err)
		default:
			fail(w, err)
		}
	})
}

const (
	// maxDigested bounds a piecewise body with a digest, which waits in memory until it is checked.
	maxDigested = 64 << 20
	// maxSkipped bounds a body that the route does not use.
	maxSkipped = 64 << 10
	// maxSmallJSON bounds a smallJSON body. The largest is a witness policy, with escapes.
	maxSmallJSON = 2 * proof.MaxPolicy
)

// prepareBody checks the body of a request as far as possible now. It replaces r.Body so that a
// wrong digest is an error before the handler changes anything.
func prepareBody(route *routes.Rules, r *http.Request) error {
	from, err := digest.NewReader(r.Body, r.Header, r.Trailer)
	if err != nil {
		return invalid("%v", err)
	}
	r.Body = &digested{from, r.Body, route.Typed}
	b, _ := r.Context().Value(bodyKey{}).(*body) // nil on a route that needs no credential
	switch {
	case route.Body == routes.SmallJSON:
		text, err := readJSON(r, maxSmallJSON)
		if err != nil {
			return err
		}
		r.Body = io.NopCloser(bytes.NewReader(text))
		return route.CheckFields(text, r.PathValue("name"))
	case route.Body == routes.NoBody || r.ContentLength == 0:
		return skipBody(route, r)
	case route.Body == routes.Messages && from.Declared() && r.ContentLength < 0:
		return invalid("%s acts on each message before the stream ends, so it cannot check a digest of the body; remove the digest, or send Content-Length", route.Name)
	case route.Body == routes.Messages && from.Declared():
		err := readAhead(r, maxDigested, "stream with a digest")
		held := b.take() // or else all of it would be given back with the first message
		context.AfterFunc(r.Context(), func() { b.s.charge(b.who, -held) })
		return err
	case route.Body == routes.Piecewise && from.Declared():
		return readAhead(r, maxDigested, "body with a digest (send it in smaller parts)")
	case route.Body == routes.ReadToEnd && b != nil && b.limit > 0 && r.ContentLength > b.limit+messageHead:
		return &base.LimitError{Field: "request", Value: uint64(r.ContentLength), Limit: uint64(b.limit)}
	case route.Body == routes.ReadToEnd && b != nil && b.limit > maxAsk && r.ContentLength < 0:
		// connect doubles its buffer, and would take three times the limit to refuse an endless body.
		return readAhead(r, b.limit+messageHead, "request")
	}
	return nil
}

// skipBody reads a body that the route does not use. It refuses one that has significant parameters,
// as JSON or as a form.
func skipBody(route *routes.Rules, r *http.Request) error {
	text, err := io.ReadAll(io.LimitReader(r.Body, maxSkipped+1))
	if err != nil || len(text) == 0 {
		return cutOff(err)
	}
	var fields map[string]json.RawMessage
	_ = json.Unmarshal(text, &fields)       // any other text has no fields
	form, _ := url.ParseQuery(string(text)) // likewise
	names := slices.AppendSeq(slices.Collect(maps.Keys(fields)), maps.Keys(form))
	if len(text) > maxSkipped || slices.ContainsFunc(names, route.Significant) {
		return invalid("%s takes no request body; /openapi.json lists its query parameters and headers", route.Name)
	}
	return nil
}

// readPieces reads a body of at most limit bytes, and counts it against the caller's memory. It
// copies nothing, so a body that is too long costs no more than the limit.
func readPieces(r *http.Request, limit int64, what string) (pieces net.Buffers, err error) {
	limit = min(limit, bodyOf(r.Context()).s.opts.Memory/share) // more would be refused as busy for ever
	if r.ContentLength > limit {
		return nil, &base.LimitError{Field: what, Value: uint64(r.ContentLength), Limit: uint64(limit)}
	}
	bodyOf(r.Context()).most = limit
	var free []byte
	for total := int64(0); err == nil; {
		if len(free) == 0 {
			free = make([]byte, min(max(total, 512), 1<<20))
			pieces = append(pieces, free[:0])
		}
		var n int
		n, err = r.Body.Read(free)
		last := &pieces[len(pieces)-1]
		*last, free = (*last)[:len(*last)+n], free[n:]
		if total += int64(n); total > limit {
			return nil, &base.LimitError{Field: what, Value: uint64(total), Limit: uint64(limit)}
		}
	}
	if !errors.Is(err, io.EOF) {
		return nil, cutOff(err)
	}
	return pieces, nil
}

// readAhead reads the entire body now, and leaves a reader of the same bytes in r.Body.
func readAhead(r *http.Request, limit int64, what string) error {
	pieces, err := readPieces(r, limit, what)
	r.Body = io.NopCloser(&pieces)
	return err
}

func readWhole(r *http.Request, limit int64) ([]byte, error) {
	pieces, err := readPieces(r, limit, "request")
	return bytes.Join(pieces, nil), err
}

// digested is a request body that ends with [base.ErrInvalid] if a digest is wrong.
type digested struct {
	from *digest.Reader
	io.Closer
	typed bool
}

func (d *digested) Read(p []byte) (int, error) {
	n, err := d.from.Read(p)
	if _, wrong := errors.AsType[*digest.Error](err); wrong {
		if err = invalid("%v", err); d.typed {
			err = asConnect(err)
		}
	}
	return n, err
}

// withUploadedBody replaces the body of a request that has the header Graven-Body. It runs inside
// [Server.admit], so the limits on a body apply to the replacement. The upload stays, so that the
// client can repeat the request.
func (s *Server) withUploadedBody(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if name := r.Header.Values(routes.UploadedBodyHeader); name != nil {
			body, err := s.uploads.RequestBody(r, strings.Join(name, ","))
			if err != nil {
				refuseAs(w, r, err)
				return
			}
			bodyOf(r.Context()).ReadCloser, r.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
		}
		next.ServeHTTP(w, r)
	})
}

// uploadHost is what uploads need of the server.
func (s *Server) uploadHost() uploads.Host {
	return uploads.Host{
		Open: func(ctx context.Context, vault string) (*vault.Vault, uploads.Owner, error) {
			d, err := s.desk(ctx, vault)
			if err != nil {
				return nil, nil, err
			}
			v, err := d.May(write, d.Scope(write))
			return v, d.who, err
		},
		Hold: func(ctx context.Context, n int64) (func(), error) {
			who := callerOf(ctx)
			return func() { s.charge(who, -n) }, s.hold(who, n)
		},
		Fail: func(w http.ResponseWriter, err error) { fail(w, cutOff(err)) }, Refuse: refuse,
		Session: storesocket.Session, ErrClosed: errEnding, MaxRequest: maxRequest, BehindGateway: s.opts.Gateway != "", IDSuffix: s.idSuffix(),
	}
}
