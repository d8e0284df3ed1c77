package tenants

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
	"net/http/httputil"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// Name is what a tenant may be called: like a vault, and short enough for the path of a socket.
var Name = regexp.MustCompile(`^[a-z0-9][a-z0-9._-]{0,39}$`)

// forSQL ends the name of the socket for PostgreSQL's protocol; no tenant is called so.
const forSQL = ":sql"

// Database connects to the worker that has a database, which is called TENANT/VAULT.
func (g *Gateway) Database(ctx context.Context, database string) (to net.Conn, vault string, err error) {
	tenant, vault, ok := strings.Cut(database, "/")
	if !ok || !Name.MatchString(tenant) {
		return nil, "", fmt.Errorf("database %q: expected TENANT/VAULT", database)
	}
	to, err = new(net.Dialer).DialContext(ctx, "unix", filepath.Join(g.Sockets, tenant+forSQL))
	return to, vault, err
}

// Prefix is what the path of a tenant's requests begins with, before its name.
const Prefix = "/t/"

// TenantHeader names the tenant of a request whose path does not, for clients of gRPC, who cannot choose a path.
const TenantHeader = "Graven-Tenant"

// CredentialHeader tells a worker what a client has shown to the gateway: a certificate, or an ID
// token. Clients cannot send it.
const CredentialHeader = "Graven-Credential"

// Gateway sends requests to the worker of the tenant that they are for. It is safe for concurrent
// use.
type Gateway struct {
	Sockets string // folder with a socket of each tenant
	// Credential is what a client has shown that is no token of Graven's; empty: nothing. An error
	// says that this cannot be found out now.
	Credential func(*http.Request) (string, error)
	// Digest is the SHA-256 of the server's own token. Workers get another in its place: [TokenOf].
	Digest []byte
	// Refuse answers like a worker who does not know the client. That does not hide which tenants
	// there are: some questions are answered to everybody.
	Refuse http.HandlerFunc
	// Share is how many requests one tenant may have under way. More are refused: a worker that does
	// not answer must not take all connections.
	Share int64
	// Patience is how long a client may take to send a short request, or to read a piece of an answer; 0: half a minute.
	Patience time.Duration
	Logger   *slog.Logger
	// Console answers a tenant's requests below /console/, whose path no longer has the tenant's
	// prefix. If it is nil, tenants have no web console.
	Console func(w http.ResponseWriter, r *http.Request, tenant string)

	routes sync.Map // tenant → *route
	tags   sync.Map // tag of access key ids → tenant
	ready  readiness
}

// route leads to one worker.
type route struct {
	proxy *httputil.ReverseProxy
	s3    *httputil.ReverseProxy
	open  atomic.Int64           // requests that are under way
	token atomic.Pointer[string] // what the worker gets for the server's own; nil: nobody has shown that yet
}

// ServeHTTP implements [http.Handler].
func (g *Gateway) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	name, ok := strings.CutPrefix(r.URL.EscapedPath(), Prefix)
	name, _, more := strings.Cut(name, "/")
	if named := r.Header.Get(TenantHeader); named != "" && !ok {
		name, ok, more = named, true, true
	} else if named != "" && named != name {
		http.Error(w, fmt.Sprintf("the header %s names %.100q, but the path names %.100q", TenantHeader, named, name), http.StatusBadRequest)
		return
	}
	switch {
	case r.URL.Path == "/livez": // of this process; a tenant has its own
		fmt.Fprintln(w, "ok")
		return
	case r.URL.Path == "/readyz":
		g.serveReady(w)
		return
	case ok && !more && Name.MatchString(name) && g.Console != nil && r.Method == http.MethodGet:
		w.Header().Set("Location", name+consolePath)
		w.WriteHeader(http.StatusFound)
		return
	case !ok || !more || !Name.MatchString(name):
		http.Error(w, "expected a path that begins with "+Prefix+"TENANT/, or a header "+TenantHeader, http.StatusNotFound)
		return
	case g.serveConsole(w, r, name):
		return
	}
	asked := withAsker(r)
	if r.Trailer == nil && r.ContentLength < 0 {
		r.Trailer = http.Header{} // so that the worker also gets a digest in a trailer that was not announced
	}
	w = withTus(w, r, name)
	credential, err := g.Credential(r)
	if err != nil {
		w.Header().Set("Retry-After", "1")
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	r.Header.Del(CredentialHeader)
	if credential != "" {
		r.Header.Set(CredentialHeader, credential)
		r.Header.Del("Authorization") // an ID token: who takes over a worker could show it to another one
	}
	own, isOwn := g.own(r)
	to := g.route(name)
	switch {
	case to == nil && isOwn:
		http.Error(w, "there is no tenant "+name+": its folder is missing, contains no store, or was created less than two seconds ago", http.StatusNotFound)
		return
	case to == nil:
		g.Refuse(w, r)
		return
	}
	defer to.open.Add(-1)
	if n := to.open.Add(1); n > g.Share {
		w.Header().Set("Retry-After", "1")
		http.Error(w, fmt.Sprintf("this tenant already has %d requests in progress, which is the limit; retry later", n-1), http.StatusServiceUnavailable)
		return
	}
	answer := client{w, http.NewResponseController(w), cmp.Or(g.Patience, 30*time.Second)}
	if isShort(r) {
		if err := answer.hear(r); err != nil {
			http.Error(w, fmt.Sprintf("the request body of %d bytes did not arrive within %v", r.ContentLength, answer.patience), http.StatusRequestTimeout)
			return
		}
	}
	if isOwn {
		r.Header.Set("Authorization", strings.TrimSuffix(r.Header.Get("Authorization"), own)+to.tokenFor(own, name))
	}
	to.proxy.ServeHTTP(withoutHints{answer}, r.WithContext(asked))
}

// Metrics answers with those of a tenant's worker, for Prometheus, to everybody who can ask: GET /t/NAME/metrics.
func (g *Gateway) Metrics(w http.ResponseWriter, r *http.Request) {
	var to *route
	if name := r.PathValue("tenant"); Name.MatchString(name) { // %2F in it leads to other sockets
		to = g.route(name)
	}
	if to == nil {
		http.NotFound(w, r)
		return
	}
	r.Header.Set(CredentialHeader, operator)
	to.proxy.ServeHTTP(withoutHints{w}, r.WithContext(withAsker(r)))
}

// operator is the credential of whoever may see metrics. No vault grants it anything.
const operator = "operator"

// WithMetrics lets a worker answer [Gateway.Metrics].
func WithMetrics(h, metrics http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/metrics" && r.Header.Get(CredentialHeader) == operator {
			metrics.ServeHTTP(w, r)
			return
		}
		h.ServeHTTP(w, r)
	})
}

// own is the server's own token, if a request shows that.
func (g *Gateway) own(r *http.Request) (token string, ok bool) {
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	digest := sha256.Sum256([]byte(token))
	return token, strings.EqualFold(scheme, "Bearer") && hmac.Equal(digest[:], g.Digest)
}

// tokenFor is what a tenant's worker gets in the place of the server's own token.
func (r *route) tokenFor(own, tenant string) string {
	theirs := r.token.Load()
	if theirs == nil { // it takes a millisecond
		made := TokenOf(own, tenant)
		theirs = &made
		r.token.Store(theirs)
	}
	return *theirs
}

// route is the way to a tenant's worker, nil if there is no such tenant.
func (g *Gateway) route(name string) *route {
	if r, ok := g.routes.Load(name); ok {
		return r.(*route)
	}
	if _, err := os.Lstat(filepath.Join(g.Sockets, name)); err != nil {
		return nil
	}
	prefix := Prefix + name
	forward := &httputil.ReverseProxy{
		Transport:     newTransport(filepath.Join(g.Sockets, name)),
		FlushInterval: -1, // streams
		BufferPool:    &buffers,
		Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL.Scheme, r.Out.URL.Host = "http", name
			r.Out.URL.Path = strings.TrimPrefix(r.Out.URL.Path, prefix)
			r.Out.URL.RawPath = strings.TrimPrefix(r.Out.URL.RawPath, prefix)
			r.Out.URL.RawQuery = r.In.URL.RawQuery // ReverseProxy drops malformed parameters; the worker refuses them
			r.Out.Host = r.In.Host
			r.Out.Trailer = r.In.Trailer // the same map, which gets its values when the body ends
			// The worker trusts only the last address, which is that of the gateway's peer.
			r.Out.Header["X-Forwarded-For"] = r.In.Header["X-Forwarded-For"]
			r.SetXForwarded()
			r.Out.Header.Del("Cookie") // set by a login proxy, and valid for all tenants
		},
		ModifyResponse: func(a *http.Response) error { return guard(a, prefix) },
		ErrorHandler: func(w http.ResponseWriter, r *http.Request, err error) {
			if late, ok := errors.AsType[*lateProbe](context.Cause(r.Context())); ok {
				late.unanswered = true // the caller of Probe answers
				return
			}
			w.Header().Set("Retry-After", "1")
			switch {
			case errors.Is(err, fs.ErrNotExist):
				g.routes.Delete(name)
				g.Refuse(w, r)
				return
			case errors.Is(err, syscall.ECONNREFUSED):
				http.Error(w, "this tenant is unavailable; see the server's log for the reason", http.StatusServiceUnavailable)
				return
			}
			if r.Context().Err() == nil {
				g.Logger.Warn("a tenant's worker did not answer", "tenant", name, "err", err)
			}
			status := http.StatusBadGateway
			if r.Method == http.MethodPost && strings.HasPrefix(strings.TrimPrefix(r.URL.Path, prefix), "/events/") {
				status = http.StatusServiceUnavailable // which every shipper retries
			}
			http.Error(w, "the tenant's worker did not answer; a write may or may not have been committed, so retry it with the same Idempotency-Key", status)
		},
	}
	r, _ := g.routes.LoadOrStore(name, &route{proxy: forward, s3: g.s3Proxy(name, forward.Transport)})
	return r.(*route)
}

// pool keeps the buffers of copies.
type pool struct{ sync.Pool }

var buffers = pool{sync.Pool{New: func() any { b := make([]byte, 32<<10); return &b }}}

func (p *pool) Get() []byte  { return *p.Pool.Get().(*[]byte) }
func (p *pool) Put(b []byte) { p.Pool.Put(&b) }
