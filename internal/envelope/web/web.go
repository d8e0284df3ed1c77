// Package web serves a guest of the envelope over HTTP: values, transactions, proofs, and the log
// as C2SP tlog-tiles. Routes, receipts and errors are those of graven serve where both have them.
// docs/operate/envelope.md lists them.
//
// Invariants:
//   - A request without a valid token reaches the guest only if [Access] makes its route public.
//   - A request is refused if a part of it would otherwise be ignored, such as a retention class.
//   - No request is redirected, because a client may take a redirect for success.
package web

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"golang.org/x/sync/semaphore"

	"graven/internal/engine/base"
	"graven/internal/envelope/wire"
	"graven/internal/format/record/retention"
)

// Guest answers requests. A reply has the type that goes with its request; see [wire.Answers].
type Guest interface {
	Do(ctx context.Context, request wire.Message) (reply wire.Message, err error)
}

// Level orders the routes by what they allow. Each level includes those before it.
type Level int

// The levels.
const (
	Probes Level = iota // /livez and /readyz
	Logs
	Reads
	Writes
)

// Access says who may use the routes.
type Access struct {
	Tokens map[string]string // the actor that each token writes as
	Public Level             // the routes up to this level need no token
}

// inTransit bounds the bytes of uploads and large downloads that one tenant holds in memory.
const inTransit = 256 << 20

type server struct {
	guest  Guest
	vault  string
	access Access
	memory *semaphore.Weighted
}

// request is a request that was admitted.
type request struct {
	*http.Request
	query url.Values
	actor string // empty without a token
}

// New returns the routes of one tenant, whose vault has the given name.
func New(guest Guest, vault string, access Access) http.Handler {
	s := &server{guest: guest, vault: vault, access: access, memory: semaphore.NewWeighted(inTransit)}
	mux := http.NewServeMux()
	for _, key := range []string{"", "/{key...}"} {
		mux.Handle("GET /values/{vault}"+key, s.route(Reads, s.getValue, "key", "seq", "_"))
		mux.Handle("PUT /values/{vault}"+key, s.route(Writes, s.putValue, "key"))
		mux.Handle("DELETE /values/{vault}"+key, s.route(Writes, s.deleteValue, "key"))
		mux.Handle("GET /proofs/{vault}"+key, s.route(Reads, s.getProof, "key", "seq", "_"))
	}
	mux.Handle("POST /commits/{vault}", s.route(Writes, s.postCommit))
	mux.Handle("GET /log/{vault}/{path...}", s.route(Logs, s.getLog, "_"))
	mux.Handle("GET /log/{vault}", refuse(invalid("expected /log/%s/ followed by checkpoint or the path of a tile", vault)))
	mux.Handle("/graven.v1.LedgerService/", refuse(errNoAPI))
	mux.HandleFunc("GET /livez", ok)
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, r *http.Request) {
		if _, err := guest.Do(r.Context(), &wire.Checkpoint{}); err != nil {
			fail(w, fmt.Errorf("%w: the guest does not answer; see the server's log", base.ErrBusy))
			return
		}
		ok(w, r)
	})
	return exactPaths(mux)
}

// Tenants serves the routes of each tenant under /t/NAME.
func Tenants(tenants map[string]http.Handler) http.Handler {
	mux := http.NewServeMux()
	unknown := refuse(fmt.Errorf("%w: no such tenant or route; the routes of a tenant are under /t/NAME/", base.ErrNotFound))
	for name, routes := range tenants {
		mux.Handle("/t/"+name+"/", http.StripPrefix("/t/"+name, routes))
		mux.Handle("/t/"+name, unknown) // the mux would redirect it
	}
	mux.HandleFunc("GET /livez", ok)
	mux.Handle("/", unknown)
	return exactPaths(mux)
}

// exactPaths refuses the paths that the mux would redirect to another key, such as a//b and a/../b.
func exactPaths(mux *http.ServeMux) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		path := r.URL.EscapedPath()
		if strings.Contains(path, "//") || strings.Contains(path+"/", "/./") || strings.Contains(path+"/", "/../") {
			fail(w, invalid("path %.200q: in a key, encode a slash next to another slash as %%2F, and the dots of a . or .. segment as %%2E", path))
			return
		}
		mux.ServeHTTP(w, r)
	})
}

func refuse(err error) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fail(w, err) })
}

func ok(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Cache-Control", "no-store")
	fmt.Fprintln(w, "ok")
}

// route admits a request, and passes it on if it has no other query parameters than the given ones.
func (s *server) route(level Level, serve func(http.ResponseWriter, request) error, parameters ...string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		admitted := request{Request: r}
		var err error
		if admitted.actor, err = s.authenticate(r, level); err == nil {
			admitted.query, err = s.check(r, parameters)
		}
		if err == nil {
			w.Header().Set("Cache-Control", "no-store")
			w.Header().Set("X-Content-Type-Options", "nosniff")
			err = serve(w, admitted)
		}
		if err != nil {
			fail(w, err)
		}
	})
}

var (
	errNoToken = errors.New("a valid token is required; send it in the header Authorization: Bearer TOKEN")
	errNoAPI   = errors.New("this server is an envelope, which does not have the API of graven serve; " +
		"use its HTTP routes, or graven audit --tiles --depth probe")
	errRange = errors.New("unsatisfiable range")
)

func (s *server) authenticate(r *http.Request, level Level) (actor string, err error) {
	header := r.Header.Get("Authorization")
	if header == "" && level <= s.access.Public {
		return "", nil
	}
	scheme, token, _ := strings.Cut(header, " ")
	shown := sha256.Sum256([]byte(token))
	for token, actor := range s.access.Tokens {
		known := sha256.Sum256([]byte(token))
		if subtle.ConstantTimeCompare(shown[:], known[:]) == 1 && strings.EqualFold(scheme, "Bearer") {
			return actor, nil
		}
	}
	return "", errNoToken
}

// check refuses what the routes would ignore, and returns the query.
func (s *server) check(r *http.Request, parameters []string) (url.Values, error) {
	if vault := r.PathValue("vault"); vault != s.vault {
		return nil, fmt.Errorf("vault %.100q: %w: this envelope holds the vault %q", vault, base.ErrNotFound, s.vault)
	}
	query, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return nil, invalid("the query: %v", err)
	}
	for name, values := range query {
		if !slices.Contains(parameters, name) || len(values) > 1 || values[0] == "" {
			return nil, invalid("the query parameter %.100q is unknown, repeated or empty; this route takes %q", name, parameters)
		}
	}
	if r.Method != http.MethodPut && r.Method != http.MethodPost {
		if n, _ := io.ReadFull(r.Body, make([]byte, 1)); n > 0 {
			return nil, invalid("%s takes no body", r.Method)
		}
	}
	return query, checkHeaders(r)
}

// unsupported lists the headers, and their prefixes, that would change the meaning of a request.
var unsupported = []string{
	"Graven-", "Upload-", "Tus-", "Content-Encoding", "Content-Range", "X-Idempotency-Key", "X-Http-Method", "X-Method-Override",
}

func checkHeaders(r *http.Request) error {
	for name, values := range r.Header {
		switch {
		case name == "Content-Encoding" && len(values) == 1 && strings.EqualFold(values[0], "identity"):
		case slices.ContainsFunc(unsupported, func(prefix string) bool { return strings.HasPrefix(name, prefix) }):
			return invalid("the envelope does not support the header %.100s", name)
		case (name == "Range" || name == "If-Range") && r.Method != http.MethodGet && r.Method != http.MethodHead:
			return invalid("the header %s does not apply to a write; remove it", name)
		case (name == "Content-Type" || name == "Idempotency-Key") && len(values) > 1:
			return invalid("the header %s is sent %d times; send it once", name, len(values))
		case name == "Idempotency-Key" && values[0] == "":
			return invalid("the header %s is empty; give it a value or leave it out", name)
		}
	}
	return nil
}

// ask sends a request to the guest, and returns a reply of the type that goes with it.
func ask[Reply wire.Message](ctx context.Context, g Guest, m wire.Message) (reply Reply, err error) {
	got, err := g.Do(ctx, m)
	if err != nil {
		return reply, err
	}
	return got.(Reply), nil
}

func invalid(format string, args ...any) error {
	return fmt.Errorf("%w: %s", base.ErrInvalid, fmt.Sprintf(format, args...))
}

// outcomes gives the status and the code of errors. The first row that matches counts.
var outcomes = []struct {
	err    error
	status int
	code   string
}{
	{errNoToken, http.StatusUnauthorized, "unauthenticated"},
	{errNoAPI, http.StatusNotImplemented, "unimplemented"},
	{errRange, http.StatusRequestedRangeNotSatisfiable, "out_of_range"},
	{base.ErrUnknown, http.StatusGatewayTimeout, "deadline_exceeded"},
	{retention.ErrErased, http.StatusGone, "failed_precondition"},
	{base.ErrConflict, http.StatusPreconditionFailed, "failed_precondition"},
	{base.ErrLimit, http.StatusBadRequest, "invalid_argument"},
	{base.ErrInvalid, http.StatusBadRequest, "invalid_argument"},
	{base.ErrNotFound, http.StatusNotFound, "not_found"},
	{base.ErrFuture, http.StatusNotFound, "out_of_range"},
	{base.ErrDenied, http.StatusForbidden, "permission_denied"},
	{base.ErrBusy, http.StatusServiceUnavailable, "unavailable"},
	{base.ErrPoisoned, http.StatusServiceUnavailable, "unavailable"},
	{base.ErrClosed, http.StatusServiceUnavailable, "unavailable"},
	{base.ErrFull, http.StatusInsufficientStorage, "resource_exhausted"},
	{base.ErrReadOnly, http.StatusPreconditionFailed, "failed_precondition"},
	{base.ErrDamaged, http.StatusInternalServerError, "data_loss"},
}

func fail(w http.ResponseWriter, err error) {
	status, code := http.StatusInternalServerError, "internal"
	for _, row := range outcomes {
		if errors.Is(err, row.err) {
			status, code = row.status, row.code
			break
		}
	}
	switch status {
	case http.StatusUnauthorized:
		w.Header().Set("WWW-Authenticate", "Bearer")
	case http.StatusServiceUnavailable:
		w.Header().Set("Retry-After", "1")
	}
	w.Header().Del("Content-Encoding")
	w.Header().Set("Cache-Control", "no-store")
	sendJSON(w, status, map[string]any{"code": code, "message": err.Error()})
}

func sendJSON(w http.ResponseWriter, status int, body map[string]any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body) // the client may be gone
}
