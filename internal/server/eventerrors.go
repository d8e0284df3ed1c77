package server

// Shippers drop a request after most refusals, so every failure that can end is a 503 with Retry-After.

import (
	"cmp"
	"encoding/json"
	"errors"
	"net/http"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/events/eventlog"
	"graven/internal/format/record/retention"
	"graven/internal/server/otlp"
)

// postponedError is a refusal that an administrator or time can end.
type postponedError struct{ error }

func (e *postponedError) Unwrap() error { return e.error }

// failEvents answers with an error, and with a status that tells a shipper whether to send the events again.
func failEvents(w http.ResponseWriter, r *http.Request, err error) {
	out := &restated{ResponseWriter: w}
	_, postponed := errors.AsType[*postponedError](err)
	switch {
	case postponed, errors.Is(err, retention.ErrClock), errors.Is(err, eventlog.ErrNotReady), errors.Is(err, base.ErrReadOnly):
		out.status = http.StatusServiceUnavailable
	case errors.Is(err, errEventFormat):
		out.status = http.StatusUnsupportedMediaType
	case errors.Is(err, base.ErrLimit):
		out.status = http.StatusRequestEntityTooLarge
	}
	if mediaTypeOf(r) == protobufType {
		out.mediaType, out.body = protobufType, otlp.Status(int(codeOf(err)), err.Error())
	} else if mediaTypeOf(r) == "application/json" && strings.HasSuffix(r.Pattern, "/v1/logs") {
		out.mediaType = "application/json"
		out.body, _ = json.Marshal(object{"code": int(codeOf(err)), "message": err.Error()}) // it cannot fail
	}
	fail(out, err)
}

// restated gives an error response another status, or another body.
type restated struct {
	http.ResponseWriter
	status    int    // 0 keeps the status
	body      []byte // nil keeps the body
	mediaType string // of body
}

func (r *restated) WriteHeader(status int) {
	if r.body != nil {
		r.Header().Set("Content-Type", r.mediaType)
		r.Header().Del("Content-Length")
	}
	r.ResponseWriter.WriteHeader(cmp.Or(r.status, status))
}

func (r *restated) Write(p []byte) (int, error) {
	if r.body == nil {
		return r.ResponseWriter.Write(p)
	}
	_, err := r.ResponseWriter.Write(r.body)
	r.body = []byte{}
	return len(p), err
}

// Unwrap lets [http.ResponseController] reach the connection.
func (r *restated) Unwrap() http.ResponseWriter { return r.ResponseWriter }

// forShippers turns every failure of the server into a 503 with Retry-After, also one before the route's handler.
func (s *Server) forShippers(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		next.ServeHTTP(&retried{restated{ResponseWriter: w}, s, r.PathValue("vault")}, r)
	})
}

type retried struct {
	restated
	s     *Server
	vault string
}

func (r *retried) WriteHeader(status int) {
	if _, shut := r.s.shut.Load(r.vault); shut && (status == http.StatusUnauthorized || status == http.StatusForbidden) { // its grants cannot be read
		status, r.mediaType = http.StatusServiceUnavailable, "application/json"
		r.body = []byte(`{"code":"unavailable","message":"the vault cannot be opened at present; the server's log says why"}` + "\n")
	}
	if status >= 499 {
		status = http.StatusServiceUnavailable
		r.Header().Set("Retry-After", retryAfter)
	}
	r.restated.WriteHeader(status)
}
