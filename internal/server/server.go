package server

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"connectrpc.com/connect"
	"golang.org/x/time/rate"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/events/eventlog"
	"graven/internal/format/notice"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/disposal"
	"graven/internal/oversight/anchors"
	"graven/internal/oversight/cosign"
	"graven/internal/oversight/timestamps"
	"graven/internal/server/budget"
	"graven/internal/server/reads"
	"graven/internal/server/routes"
	"graven/internal/server/safeguards"
	"graven/internal/server/uploads"
	"graven/internal/wire/accesskey"
	"graven/internal/wire/ledgerpb"
	"graven/internal/wire/ledgerpb/ledgerpbconnect"
	"graven/internal/wire/signedwire"
)

// Options say who may do what, and how much. The zero value of a bound is its default.
type Options struct {
	// Token lets whoever shows it do everything in all vaults, as the actor "admin". See
	// [NewToken]. What others may do stands in the vaults: see [Grant].
	Token string
	// PublicLogs lets everybody read the logs. They hold keys, and no values.
	PublicLogs bool
	// Edges says who may keep mirrors here now, besides who shows Token. It is called for each
	// request, concurrently. Nil: nobody.
	Edges func() []Edge
	// OIDC knows people by tokens of their identity provider; nil: there is none.
	OIDC *OIDC
	// Gateway is a header in which all that may reach this server says what the caller has shown
	// to it: see [GatewayCredential]. Empty: callers come here themselves.
	Gateway string
	// TrustedProxies are the addresses whose X-Forwarded-For header is believed. Anonymous readers
	// are limited by the address that it gives. With Gateway set, the gateway is trusted too, and
	// must append its client's address to that header.
	TrustedProxies []netip.Prefix
	// Apart is how this process is kept apart from others, for GET /status: something that
	// becomes JSON. Nil: not at all.
	Apart any
	// Rate is how many requests a second each caller may send; 0: as many as he can.
	Rate float64
	// Memory bounds what all requests in progress take, in bytes, about. More are refused until
	// some have ended. Responses that clients have not read yet take another quarter of this
	// amount. One caller gets a quarter of each at most. Default: 1 GiB.
	Memory int64
	// Origins are the web sites whose pages may talk to the server, such as
	// https://app.example.com.
	Origins []string
	// Console answers below /console/, to everybody; nil: there is none.
	Console http.Handler
	// Streams is how many streams there may be at a time. Default: 4,096.
	Streams int64
	// Cluster is this server's node, if several machines hold the vaults; nil: this one does.
	Cluster Cluster
	// MaxGrantAge bounds how old a node's grants may be for eventual and bounded reads, and for work in progress. A node
	// that has been cut off for longer answers [base.ErrBusy] to callers with a grant. It is at least a second, or
	// [NoGrantAge]. Zero means [DefaultGrantAge]. Without Cluster it has no effect.
	MaxGrantAge time.Duration
	// Machine says how the disk and the signer of a standalone server are. It must not wait for them. Nil: they
	// are not watched.
	Machine func() Health
	// Certificates returns those that the server depends on, for its status and metrics. It is called concurrently, and may
	// be nil. See [TLS.Certificates].
	Certificates func() []safeguards.Certificate
	// Cosigning asks the witnesses of vaults; nil: nobody does. It stays the caller's, who closes
	// it behind the server and before the store.
	Cosigning *cosign.Collector
	// Timestamps asks the time-stamp authorities of vaults. The server adds every vault to it. If it is nil, no authority is
	// asked and none can be named. The caller closes it after the server and before the store.
	Timestamps *timestamps.Schedule
	// Schedules are the tasks that the server runs by itself. They require Timestamps, and end when it is closed.
	Schedules Schedules
	// Anchors submits checkpoints to other logs. If it is nil, no log is asked and none can be named. For periodic anchors,
	// its job must be among those of Timestamps.
	Anchors *anchors.Service
	// SQL answers the body of a request to /sql/ with what becomes JSON; nil: there is no SQL
	// here. Its errors may be a [*sqlstate.Error], with the code that PostgreSQL has for them. It
	// counts its answers by [Guest.Keep].
	SQL func(ctx context.Context, who *Guest, body []byte) (answer any, err error)
	// SQLSession answers PostgreSQL's protocol on conn for a guest of /sql/VAULT/sessions, and closes conn; nil: there
	// are no such sessions. It checks the guest's rights and records its reads, as for the SQL port.
	SQLSession func(ctx context.Context, who *Guest, conn net.Conn)
	// Retention returns the administration of a vault's retention. The default knows no tables: a shred destroys only data
	// keys, and an existing table that does not fit cannot be bound. sql.Retention also deletes rows and alters such tables.
	Retention func(v *vault.Vault) retention.Administrator
	// AccessKeys derives the secrets of S3 clients; see [Server.S3]. By default they are derived from Token.
	AccessKeys *accesskey.Keys
	// S3Domains are host names under which S3 clients may name their bucket, as in BUCKET.DOMAIN.
	S3Domains []string
	// Logger gets the requests that fail because of damage or an internal error, and what Schedules have done. If it is
	// nil, nothing is logged.
	Logger *slog.Logger
}

// minToken is the least length of a token in bytes.
const minToken = 16

// CheckToken refuses a token that might be guessed, or that no header can hold.
func CheckToken(token string) error {
	if len(token) < minToken || strings.ContainsFunc(token, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return invalid("the token has %d bytes: expected printable ASCII without spaces, at least %d bytes long", len(token), minToken)
	}
	return nil
}

// NewToken makes a token of 128 random bits or more.
func NewToken() string { return "graven_" + rand.Text() }

// admin is the actor of who shows [Options.Token].
const admin = "admin"

// Server is an [http.Handler]. It is safe for concurrent use.
type Server struct {
	store   Store
	opts    Options
	token   [sha256.Size]byte
	mux     *http.ServeMux
	now     func() time.Time
	pause   time.Duration
	metrics *metrics
	census  eventlog.Census
	uploads *uploads.Set
	deltas  deltaTransfers
	exports exports
	backups exports
	s3      *s3Gate
	ready   readiness
	callers callerTable // rate, memory and streams of each caller
	sites   http.CrossOriginProtection

	seen  sync.Map      // credential → name of a vault that grants it something
	shut  sync.Map      // name of a vault that could not be opened → shut
	held  atomic.Int64  // bytes of requests that are in memory
	open  atomic.Int64  // streams
	watch atomic.Int64  // streams of the health service, which everybody may open
	turns chan struct{} // of reads that may take seconds

	openAPI   func() []byte
	sqlWrites *routes.Rules // for a request to /sql/ once a statement writes
	rechecks  *rate.Limiter // see [Server.recentGrant]
	catchUps  catchUps
	failures  *rate.Limiter // of lines in the log
	intake    *eventIntake

	grantAge *grantAge // nil without a bound

	contradictions rate.Sometimes // logs refusals by [Server.checkKnowledge]

	downloads    *budget.Pool[caller] // memory of responses
	downloadWait time.Duration

	feeds    feedReads
	sessions sync.Map // id → its *sqlSession
	ledgers  sync.Map // name of a vault → its *reads.Ledger
	founding sync.Map // name of a vault → chan struct{}, with one place for who takes its ledger up
	rotating sync.Map // name of a vault → chan struct{}, with one place for a rotation of its keys

	assessor *assessor

	tasks   []scheduledTask
	erasing sync.Map // name of a vault → chan struct{}, with one place for a scheduled shred or disposal

	archiveNow func(ctx context.Context, vault string) (done bool, err error) // see [Server.SetArchiver]

	checking sync.Mutex // held during a check of files

	drained  context.Context // ends when no new requests should come
	setDrain func()
}

// New offers the vaults of a store. It stays the caller's, who closes it when the server
// answers no more.
func New(store Store, o Options) (*Server, error) {
	if err := CheckToken(o.Token); err != nil {
		return nil, err
	}
	if every := o.Schedules; min(every.Shred, every.Dispose, every.Renew) < 0 || every != (Schedules{}) && o.Timestamps == nil {
		return nil, invalid("Options.Schedules %+v: expected no negative interval, and Options.Timestamps to run them", every)
	}
	if o.MaxGrantAge = cmp.Or(o.MaxGrantAge, DefaultGrantAge); o.MaxGrantAge != NoGrantAge && o.MaxGrantAge < grantsWithin {
		return nil, invalid("Options.MaxGrantAge %v: expected at least %v, or NoGrantAge", o.MaxGrantAge, grantsWithin)
	}
	if o.Memory <= 0 {
		o.Memory = 1 << 30
	}
	if o.Streams <= 0 {
		o.Streams = 4096
	}
	if o.Retention == nil {
		o.Retention = func(v *vault.Vault) retention.Administrator { return disposal.RetentionOf(v) }
	}
	if o.AccessKeys == nil {
		o.AccessKeys = &accesskey.Keys{Token: o.Token}
	}
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	s := &Server{store: store, opts: o, token: sha256.Sum256([]byte(o.Token)), mux: http.NewServeMux(), now: time.Now, pause: bodyPause}
	s.grantAge = startGrantAge(store, o.Cluster, o.MaxGrantAge)
	s.rechecks = rate.NewLimiter(rechecksPerSecond, recheckBurst)
	s.uploads = uploads.New(s.uploadHost())
	s.drained, s.setDrain = context.WithCancel(context.Background())
	s.turns = make(chan struct{}, 2*runtime.GOMAXPROCS(0))
	s.metrics, s.failures = newMetrics(s), rate.NewLimiter(failuresPerSecond, failureBurst)
	s.intake = newEventIntake(s)
	s.AddMetrics(arrivalMetrics{s})
	s.contradictions.Interval = time.Minute
	s.assessor = &assessor{s: s, started: s.now(), machine: healthChecker{health: s.machineHealth}}
	s.s3 = newS3Gate(s)
	s.downloads, s.downloadWait = newDownloads(o.Memory), downloadWait
	s.offerRoutes()
	with := connect.WithHandlerOptions(connect.WithReadMaxBytes(maxRequest+messageHead+1), connect.WithCompressMinBytes(minCompressed), languages,
		connect.WithInterceptors(&observer{s}, connect.UnaryInterceptorFunc(metered)))
	services := map[string]http.Handler{}
	_, services[ledgerpbconnect.LedgerServiceName] = ledgerpbconnect.NewLedgerServiceHandler(&ledgerService{s}, with)
	_, services[ledgerpbconnect.AdminServiceName] = ledgerpbconnect.NewAdminServiceHandler(&administration{ledgerService{s}}, with)
	_, services[ledgerpbconnect.RetentionServiceName] = ledgerpbconnect.NewRetentionServiceHandler(&retentionService{ledgerService{s}}, with)
	for service := range routes.Each(ledgerpb.File_internal_wire_ledgerpb_ledger_proto.Services()) {
		for m := range routes.Each(service.Methods()) {
			h := s.checked(routes.TypedRules(m), services[string(service.FullName())])
			if m.Name() == "Commit" {
				h = s.withUploadedBody(h)
			}
			s.mux.Handle(routes.Procedure(m), s.admit(h))
		}
	}
	s.offerHealth()
	s.offerReflection()
	if o.Cosigning != nil {
		s.witnessStatuses() // witnesses do not wait for a vault's first request
	}
	if o.Timestamps != nil {
		s.followVaults()
		s.startSchedules()
	}
	if s.opts.Cluster != nil {
		s.offerServices()
		s.opts.Cluster.RegisterService(safeguardService, s.assessor)
	}
	return s, nil
}

// toConsole redirects to the console. The location is relative, because a proxy may have added a path prefix.
func toConsole(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Location", "console/")
	w.WriteHeader(http.StatusFound)
}

// tenantHeader is read by the gateway, which passes it on.
const tenantHeader = "Graven-Tenant"

// exposed are the response headers that pages of other origins may read.
const exposed = "Accept-Ranges, Content-Digest, Content-Range, ETag, Graven-Address, Graven-Chunks, Graven-Complete, Graven-Elsewhere, Graven-Error, Graven-Node, Graven-Position, Graven-Read, " +
	"Graven-Read-Checkpoint, Graven-Refusal, Graven-Seq, Graven-Upload, Graven-Value-Key, Graven-Provisional-Key, Graven-Warning, Grpc-Message, Grpc-Status, Grpc-Status-Details-Bin, Location, Repr-Digest, Retry-After, " +
	"Tus-Checksum-Algorithm, Tus-Extension, Tus-Resumable, Tus-Version, Upload-Expires, Upload-Length, Upload-Metadata, Upload-Offset"

// lets tells a browser which pages may talk to the server. It reports whether that was all that
// the browser asked.
func (s *Server) lets(w http.ResponseWriter, r *http.Request) bool {
	origin := r.Header.Get("Origin")
	h := w.Header()
	if len(s.opts.Origins) > 0 { // also without the header: a cache must not give that response to a page
		vary(h, "Origin")
	}
	if origin == "" || !slices.Contains(s.opts.Origins, origin) {
		return false
	}
	h.Set("Access-Control-Allow-Origin", origin)
	h.Set("Access-Control-Expose-Headers", exposed)
	if r.Method != http.MethodOptions || r.Header.Get("Access-Control-Request-Method") == "" {
		return false
	}
	vary(h, "Access-Control-Request-Method", "Access-Control-Request-Headers")
	h.Set("Access-Control-Allow-Methods", "DELETE, GET, HEAD, PATCH, POST, PUT")
	h.Set("Access-Control-Allow-Headers", r.Header.Get("Access-Control-Request-Headers"))
	h.Set("Access-Control-Max-Age", "7200")
	w.WriteHeader(http.StatusNoContent)
	return true
}

// ServeHTTP implements [http.Handler].
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if s.lets(w, r) {
		return
	}
	w.Header().Set("Cache-Control", "no-store") // unless a route allows more
	if s.opts.Gateway != "" {
		vary(w.Header(), tenantHeader)
	}
	if r.Trailer == nil && r.ContentLength < 0 && r.ProtoMajor == 1 {
		r.Trailer = http.Header{} // so that copies of the request see a trailer that was not announced
	}
	if strings.HasPrefix(r.URL.Path, "/uploads/") {
		r = uploads.TusRequest(w, r)
	}
	if r.ProtoMajor == 1 && r.ContentLength != 0 {
		// Before it answers, a server of HTTP/1 reads what is left of a body. Who is refused must
		// not keep it waiting for that.
		_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(s.pause))
	}
	// A browser shows a client certificate by itself, whichever page has made it ask.
	// Over plain HTTP it sends no Sec-Fetch-Site, and a proxy may have rewritten Host. X-Requested-With
	// then shows that the page is ours: another origin could send it only after a preflight.
	ours := r.Header.Get("Sec-Fetch-Site") == "" && r.Header.Get("X-Requested-With") != ""
	if origin := r.Header.Get("Origin"); !ours && !slices.Contains(s.opts.Origins, origin) && s.sites.Check(r) != nil {
		refuseAs(w, r, fmt.Errorf("%w: web pages from origin %.255q may not call this server; see %w", base.ErrDenied, origin, notice.Run("graven serve --allow-origin")))
		return
	}
	// The mux would lead a//b and a/./b to a/b, and those are other keys.
	path := r.URL.EscapedPath()
	parts := strings.Split(strings.TrimSuffix(strings.TrimPrefix(path, "/"), "/"), "/")
	if path != "/" && slices.ContainsFunc(parts, func(part string) bool { return part == "" || part == "." || part == ".." }) {
		fail(w, invalid("path %q: in a key, encode a slash next to another slash as %%2F, and the dots of a . or .. segment as %%2E", path))
		return
	}
	if len(parts) == 2 && parts[0] == "log" || len(parts) == 3 && parts[0] == "sync" && parts[2] == "files" && !strings.HasSuffix(path, "/") {
		// And this to the path with a slash behind it, without the prefix of a proxy.
		fail(w, invalid("path %q: expected /log/VAULT/ or /sync/VAULT/files/ followed by a path", path))
		return
	}
	if routes.IsStream(r) {
		unbuffered(w.Header())
	}
	if owner := s.ownerOf(apiService, stateID(r)); owner != nil {
		s.forwardAPI(owner).ServeHTTP(w, r)
		return
	}
	if err := signedwire.Serve(w, r, s.mux, s.idSuffix()); err != nil {
		refuseAs(w, r, invalid("%v", err))
	}
}

// Drain says on /readyz that no new requests should come, and ends the streams that would not
// end by themselves. All else is still answered.
func (s *Server) Drain() { s.setDrain() }

// await waits for a vault to have more than size records.
func (s *Server) await(ctx context.Context, v *vault.Vault, size uint64) (*ledger.View, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(s.drained, func() { cancel(errEnding) })()
	w, err := v.Await(ctx, size)
	if errors.Is(err, context.Canceled) {
		err = context.Cause(ctx)
	}
	return w, err
}

// Close ends uploads that nobody went on with, and lets each vault know how long its read ledger is. The server answers no
// more.
func (s *Server) Close() {
	s.ready.close()
	s.grantAge.close()
	s.deltas.close()
	s.uploads.Close()
	s.s3.handler.Close()
	ctx, end := context.WithTimeout(context.Background(), lastWords)
	defer end()
	s.closeFeeds(ctx)
	s.ledgers.Range(func(_, l any) bool {
		_ = l.(*reads.Ledger).Anchor(ctx) // else it hears of it when the vault is read again
		return true
	})
}

// lastWords is how long a server that ends goes on writing.
const lastWords = 10 * time.Second
