package serve

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/pprof"
	"net/url"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/net/netutil"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/console"
	"graven/internal/engine/base"
	"graven/internal/format/notice"
	"graven/internal/oversight/cosign"
	"graven/internal/server"
	"graven/internal/sql"
	"graven/internal/util/platform"
)

// serveOptions are the flags of serve.
type serveOptions struct {
	listen, debug string
	tokenFile     string
	edges         string // file that says who may keep mirrors here; empty: nobody
	tls           server.TLSFiles
	issuer        string
	audience      string
	clientSecret  string // file; empty: the console is a public client
	signIn        signInOptions
	publicLogs    bool
	console       bool
	rate          float64
	origins       []string
	proxies       proxyList
	drain         time.Duration
	cluster       string // folder of a ticket; empty: this machine holds the vaults alone
	clusterListen string
	maxGrantAge   time.Duration
	sqlListen     string // empty: no SQL
	s3Listen      string // empty: no S3
	s3Domains     []string
	tlsMinimum    string
	sqlTimeout    time.Duration
	readCommitted bool
	url           string // as others reach the server; empty: what it listens on
	store         base.Options
	cosign        cosign.Options
	tenants       string // folder with a store of each tenant; empty: there are none
	apart         string // the least level at which a tenant is served
	part          string // what this process is called that --tenants has started; empty: nobody has
	workers       workerOptions
	archive       archiveOptions
	evict         evictOptions
	relp          relpOptions
	schedules     server.Schedules
	checkOnly     bool
	intervals     scheduleOptions
	hangups       *hangups
	edgeList      *edgeList // nil without edges
	site          site      // where the store is opened
}

func serveCommand(a *cli.App) *cobra.Command {
	var o serveOptions
	cmd := &cobra.Command{
		Use:   "serve [--listen ADDRESS] [--token-file FILE] [--tls-cert FILE --tls-key FILE]",
		Short: "Serve the store over HTTP",
		Long: "Serve every vault in the store over HTTP until the process receives SIGINT or SIGTERM. The server\n" +
			"provides a typed API (gRPC, gRPC-Web and JSON), uploads and downloads of values of any size, and\n" +
			"each log as C2SP tlog-tiles. While it runs, other processes can read the store, and the commands of\n" +
			"the store's owner write through the server. See \"graven manual server\".\n\n" +
			"The server's own token allows everything. Without --token-file, a token is generated and printed\n" +
			"once at startup. Access for everyone else is stored in the vaults; see graven grant. Listening on a\n" +
			"non-loopback address requires TLS. See \"graven manual access\".",
		Example: "  graven serve &\n  curl -H \"Authorization: Bearer $TOKEN\" -T report.pdf http://localhost:7410/values/main/report\n" +
			"  graven serve --listen :7410 --tls-cert tls.crt --tls-key tls.key --token-file token",
		Args: cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			defer queueLog(a)()
			hangups, stop := catchHangups(a)
			defer stop()
			o.hangups = hangups
			dropIdleTunings(a, cmd.Flags())
			if err := o.checkFlags(cmd.Flags()); err != nil {
				return err
			}
			if o.schedules, err = o.intervals.parse(); err != nil {
				return err
			}
			if o.maxGrantAge != 0 && o.maxGrantAge < time.Second {
				return cli.Usage("max-grant-age %v: expected at least 1s, or 0 for no limit", o.maxGrantAge)
			}
			for _, note := range o.idleFlags(cmd.Flags(), &a.Conf) {
				a.Talk("note: %s", note)
			}
			o.warnOfIdleSettings(a)
			o.noteSharedToken(a)
			if o.part != "" {
				return serve(cmd.Context(), a, o)
			}
			return o.archive.suggestRestore(a, serve(cmd.Context(), a, o))
		},
	}
	f := cmd.Flags()
	f.BoolVar(&o.checkOnly, "check", false, "validate the settings and try each destination, without serving or changing anything")
	f.StringVar(&o.listen, "listen", "127.0.0.1:7410", "address and port to listen on; port 0 picks a free port")
	f.StringVar(&o.debug, "debug-listen", "", "loopback address for Prometheus metrics and pprof profiles; open to all local users")
	f.StringVar(&o.tokenFile, "token-file", "", "file with the server's own token (at least 16 bytes); must be readable only by its owner, or also by its group if root owns it")
	f.StringVar(&o.tls.Cert, "tls-cert", "", "PEM file with the server's certificate; reloaded when it changes")
	f.StringVar(&o.tls.Key, "tls-key", "", "PEM file with the certificate's private key")
	f.StringVar(&o.tls.ClientCAs, "tls-client-ca", "", "PEM file with the CAs whose client certificates are accepted instead of a token")
	f.StringVar(&o.tlsMinimum, "tls-min-version", "1.3", "oldest version of TLS that clients may use: 1.3, or 1.2 for older ones")
	f.StringVar(&o.issuer, "oidc-issuer", "", "URL of an OpenID Connect provider whose ID tokens are accepted")
	f.StringVar(&o.audience, "oidc-audience", "", "audience (aud claim) that ID tokens must have, and the client id for the console's sign-in")
	f.StringVar(&o.clientSecret, "oidc-client-secret-file", "", "file with the client secret for the console's sign-in, if the provider requires one")
	f.StringVar(&o.edges, "edges", "", "file that lists the vaults that graven sync may push here, as lines of MIRROR VKEY CREDENTIAL; reloaded when it changes; with --tenants, a directory of such files named after tenants")
	f.BoolVar(&o.console, "console", true, "serve the web console, which verifies data in the browser, at /console/")
	f.BoolVar(&o.publicLogs, "public-logs", false, "let anyone who can reach the address read the logs without a token")
	f.StringSliceVar(&o.origins, "allow-origin", nil, "web origin that may call the server (CORS), such as https://app.example.com")
	f.DurationVar(&o.drain, "drain", time.Second, "at shutdown, how long to keep accepting requests after /readyz starts to fail")
	f.IntVar(&o.store.BatchOps, "batch-ops", 0, "close a commit group when it reaches this many operations (default 4096)")
	f.IntVar(&o.store.BatchBytes, "batch-bytes", 0, "close a commit group when it reaches this many bytes (default 8 MiB)")
	f.IntVar(&o.store.Queue, "queue", 65536, "maximum number of queued transactions")
	f.Int64Var(&o.store.CacheBytes, "cache-bytes", 0, "give each vault its own read cache of this many bytes, instead of one within --memory for all")
	f.StringVar(&o.sqlListen, "sql-listen", "", "address and port for PostgreSQL clients such as psql; each vault is a database")
	f.StringVar(&o.s3Listen, "s3-listen", "", "address and port for S3 clients; each vault is a bucket; see graven manual s3")
	f.StringSliceVar(&o.s3Domains, "s3-domain", nil, "host name under which S3 clients may name their bucket, as in BUCKET.DOMAIN; may be repeated")
	f.DurationVar(&o.sqlTimeout, "sql-timeout", 0, "time limit for a SQL statement if its session sets no statement_timeout (0: no limit)")
	f.BoolVar(&o.readCommitted, "sql-read-committed", false, "run SQL transactions that ask for no isolation level at READ COMMITTED instead of SERIALIZABLE; see graven manual sql-transactions")
	f.DurationVar(&o.cosign.Timeout, "witness-timeout", 0, "how long a witness has to cosign a checkpoint; see graven witnesses (default 5s)")
	f.StringVar(&o.url, "public-url", "", "external URL of this server, used for proof links and the console (default: the listen address)")
	f.StringVar(&o.cluster, "cluster", "", "run as a cluster node with this ticket directory, creating the store if missing; with --tenants, a directory of tickets named after tenants; see graven cluster")
	f.StringVar(&o.clusterListen, "cluster-listen", "", "address and port to listen on for other nodes (default: the address in the ticket)")
	f.DurationVar(&o.maxGrantAge, "max-grant-age", server.DefaultGrantAge, "how long a cluster node that is cut off still trusts its grants, for eventual reads and running transfers (0: no limit)")
	f.StringVar(&o.tenants, "tenants", "", "directory with one store per tenant, each served by its own process under /t/NAME; see graven manual tenants")
	f.StringVar(&o.apart, "apart", "W1", "minimum isolation level for serving a tenant: W0 (own process), W1 (also sandboxed) or W2 (also immutable files)")
	o.signIn.addFlags(f)
	o.workers.addFlags(f)
	o.archive.addFlags(f)
	o.evict.addFlags(f)
	o.relp.addFlags(f)
	o.intervals.addFlags(f)
	f.StringVar(&o.part, "part", "", "")
	_ = f.MarkHidden("part") // for processes that --tenants starts
	f.Float64Var(&o.rate, "rate", 0, "maximum requests, and PostgreSQL statements, per second for each caller; anonymous readers count by address (0: no limit)")
	f.Var(&o.proxies, "trusted-proxy", "IP address or CIDR network of a reverse proxy whose X-Forwarded-For header gives the address of anonymous readers; may be repeated")
	markServeSettings(f)
	return a.MarkService(cmd)
}

// EndWithin is how long a server that ends waits for requests that are under way.
const EndWithin = 30 * time.Second

// check refuses to serve others in the clear, or without a way to know them.
func (o *serveOptions) check() error {
	here, err := target.OnThisMachine(o.listen)
	if err != nil {
		return err
	}
	encrypted := o.tls.Cert != "" && o.tls.Key != ""
	switch {
	case !slices.Contains([]string{"W0", "W1", "W2"}, o.apart):
		return cli.Usage("--apart %q: expected W0, W1 or W2", o.apart)
	case (o.tls.Cert == "") != (o.tls.Key == ""):
		return cli.Usage("--tls-cert and --tls-key must be used together")
	case o.tlsMinimum != "1.2" && o.tlsMinimum != "1.3":
		return cli.Usage("--tls-min-version %q: expected 1.2 or 1.3", o.tlsMinimum)
	case o.tlsMinimum != "1.3" && !encrypted:
		return cli.Usage("--tls-min-version requires --tls-cert and --tls-key")
	case o.tls.ClientCAs != "" && !encrypted:
		return cli.Usage("--tls-client-ca requires --tls-cert and --tls-key")
	case (o.issuer == "") != (o.audience == ""):
		return cli.Usage("--oidc-issuer and --oidc-audience must be used together")
	case len(o.signIn.scopes)+len(o.signIn.parties) > 0 && o.issuer == "":
		return cli.Usage("--oidc-scopes and --oidc-authorized-parties require --oidc-issuer")
	case o.clientSecret != "" && (o.issuer == "" || !o.console):
		return cli.Usage("--oidc-client-secret-file requires --oidc-issuer and the console")
	case !here && !(encrypted && (o.tokenFile != "" || o.tls.ClientCAs != "" || o.issuer != "")):
		return cli.WithHint(
			cli.Usage("--listen %q is reachable from other machines, so it requires TLS and a way to authenticate clients (--token-file, --tls-client-ca or --oidc-issuer)", o.listen),
			"To try it out, create a self-signed certificate and a token:\n"+
				"  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 90 -keyout tls.key -out tls.crt -subj \"/CN=$(hostname)\" -addext \"subjectAltName=DNS:$(hostname),DNS:localhost,IP:127.0.0.1\"\n"+
				"  (umask 077; head -c 20 /dev/urandom | base64 > token)\n"+
				"  ", notice.Run("graven serve --listen %s --tls-cert tls.crt --tls-key tls.key --token-file token", cli.Quote(o.listen)),
		)
	}
	if o.sqlListen != "" {
		here, err := target.OnThisMachine(o.sqlListen)
		if err != nil {
			return cli.Usage("--sql-listen %q: expected an address and a port, such as 127.0.0.1:5432", o.sqlListen)
		}
		if !here && (!encrypted || o.tokenFile == "") {
			return cli.Usage("--sql-listen %q is reachable from other machines, so it requires --tls-cert, --tls-key and --token-file", o.sqlListen)
		}
	}
	return cmp.Or(o.checkS3(), o.checkRELP(), checkDebug(o.debug))
}

// checkDebug refuses to show others what is in memory.
func checkDebug(address string) error {
	if address == "" {
		return nil
	}
	if here, err := target.OnThisMachine(address); err != nil || !here {
		return errors.Join(err, cli.Usage("--debug-listen %q: expected 127.0.0.1, [::1] or localhost, because profiles expose the contents of memory", address))
	}
	return nil
}

func serve(ctx context.Context, a *cli.App, o serveOptions) (err error) {
	if o.part != "" {
		return tenancy{}.TakePart(ctx, a, &o)
	}
	if err := o.check(); err != nil {
		return err
	}
	if o.checkOnly {
		if o.tenants == "" && o.cluster == "" {
			if err := target.CompareAll(ctx, a); err != nil {
				return err
			}
		}
		return checkServer(ctx, a, &o)
	}
	if o.tenants != "" {
		return tenancy{}.Serve(ctx, a, &o)
	}
	options, secure, err := servedBy(ctx, a, &o)
	if err != nil {
		return err
	}
	if err := cli.WantDirectory("--store", a.Conf.Store); err != nil {
		return err
	}
	o.store.LockWait = a.Conf.LockWait
	o.site = &machine{store: a.Conf.Store}
	s, err := assemble(ctx, a, &o, options)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.close()) }()
	handler, tables := s.handler, s.tables
	l, err := net.Listen("tcp", o.listen)
	if err != nil {
		return err
	}
	l = netutil.LimitListener(l, maxConnections())
	said := map[string]string{"url": o.scheme() + "://" + l.Addr().String()}
	tables.url = cmp.Or(strings.TrimSuffix(o.url, "/"), said["url"])
	if o.console {
		said["web"] = tables.url + console.Path
	}
	if o.tokenFile == "" {
		said["token"] = options.Token
	}
	if o.debug != "" {
		debug, err := net.Listen("tcp", o.debug)
		if err != nil {
			return errors.Join(err, l.Close())
		}
		said["debug"] = "http://" + debug.Addr().String()
		go func() { _ = http.Serve(debug, debugging(handler)) }() // until it is closed
		defer debug.Close()
	}
	if o.sqlListen != "" {
		forSQL, err := net.Listen("tcp", o.sqlListen)
		if err != nil {
			return errors.Join(err, l.Close())
		}
		defer tables.serve(ctx, forSQL, options.Token, secure, false)()
		said["sql"] = "postgres://" + sqlAdmin + "@" + forSQL.Addr().String() + "/main"
	}
	endpoints := []endpoint{{l, handler}}
	if o.s3Listen != "" {
		forS3, err := net.Listen("tcp", o.s3Listen)
		if err != nil {
			return errors.Join(err, l.Close())
		}
		defer forS3.Close() // in case it is never served
		endpoints = append(endpoints, s3Endpoint(forS3, handler.S3()))
		said["s3"] = o.scheme() + "://" + forS3.Addr().String()
	}
	address, stopRELP, err := o.relp.start(ctx, handler, secure, logger(a))
	if err != nil {
		return errors.Join(err, l.Close())
	}
	defer stopRELP()
	if address != "" {
		said["relp"] = address
	}
	defer s.offerSocket(a)()
	if err := sayServed(a, said); err != nil {
		return errors.Join(err, l.Close())
	}
	o.hangups.systemd.ready()
	return s.run(ctx, endpoints, secure, o.drain)
}

// hostOf is the name in an address; empty if it has none.
func hostOf(address string) string {
	u, err := url.Parse(address)
	if err != nil {
		return ""
	}
	return u.Hostname()
}

// scheme is that of the server's address.
func (o *serveOptions) scheme() string {
	if o.tls.Cert != "" {
		return "https"
	}
	return "http"
}

// sayServed says where the server answers.
func sayServed(a *cli.App, said map[string]string) error {
	if said["token"] != "" {
		if err := a.KeepOutputPrivate(); err != nil {
			return err
		}
	}
	return a.Print(said, func(w io.Writer) {
		for _, name := range []string{"url", "token", "sql", "s3", "relp", "debug", "web"} {
			if text, ok := said[name]; ok {
				fmt.Fprintf(w, "%-6s %s\n", name, text)
			}
		}
	})
}

// servedBy is what the flags say of who may ask, and how.
func servedBy(ctx context.Context, a *cli.App, o *serveOptions) (options server.Options, secure *tls.Config, err error) {
	options = server.Options{PublicLogs: o.publicLogs, Rate: o.rate, Origins: o.origins, S3Domains: o.s3Domains}
	if options.Token, err = target.ReadToken(o.tokenFile); err != nil {
		return options, nil, err
	}
	if o.edges != "" && o.tenants == "" { // each tenant's worker reads its own
		list := &edgeList{name: o.edges, talk: a.Talk}
		if err := list.load(); err != nil {
			return options, nil, err
		}
		options.Edges, o.edgeList = list.now, list
	}
	if o.issuer != "" {
		// The tenant gateway gives up its access to files before the provider may first answer.
		_, _ = x509.SystemCertPool() // it is loaded once; a failure is reported by the first fetch
		// Requests that arrive while the server drains still need keys.
		if options.OIDC, err = server.StartOIDC(context.WithoutCancel(ctx), o.providerOptions(logger(a))); err != nil {
			return options, nil, cli.Usage("--oidc-issuer: %w", err)
		}
	}
	if o.tls.Cert != "" {
		o.tls.AllowTLS12 = o.tlsMinimum == "1.2"
		options.Certificates = o.hangups.certificates
		secure, err = o.hangups.loadTLS(a, o.tls)
	}
	return options, secure, err
}

// newHandler answers requests from a store, also in SQL.
func newHandler(ctx context.Context, store server.Store, options server.Options, o *serveOptions) (*server.Server, *databases, error) {
	tables := &databases{open: map[string]*database{}, log: cmp.Or(options.Logger, slog.New(slog.DiscardHandler)), timeout: o.sqlTimeout, readCommitted: o.readCommitted}
	options.SQL, options.SQLSession, options.TrustedProxies = tables.answer, tables.sessions(), o.proxies
	options.Retention, options.MaxGrantAge = sql.Retention, cmp.Or(o.maxGrantAge, server.NoGrantAge)
	if n, replicated := options.Cluster.(*node); replicated {
		tables.cluster = n.Node
	}
	handler, err := server.New(store, options)
	if err != nil {
		return nil, nil, err
	}
	tables.server = handler
	if tables.cluster != nil {
		tables.cluster.RegisterService(lockService, http.HandlerFunc(tables.serveLocks))
	}
	names, err := store.Vaults(ctx)
	if err != nil {
		return nil, nil, err
	}
	if len(names) >= manyVaults && os.Getenv("GOMAXPROCS") == "" {
		runtime.GOMAXPROCS(4 * runtime.NumCPU())
	}
	return handler, tables, nil
}

// debugging answers with metrics and profiles.
func debugging(s *server.Server) http.Handler {
	mux := profiles()
	mux.Handle("GET /metrics", s.Metrics())
	return mux
}

func profiles() *http.ServeMux {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /debug/pprof/", pprof.Index)
	mux.HandleFunc("GET /debug/pprof/profile", pprof.Profile)
	mux.HandleFunc("GET /debug/pprof/trace", pprof.Trace)
	return mux
}

// manyVaults sync their logs at the same time so often that the runtime needs more processors
// than there are: a goroutine that waits for a disk keeps its own for a while.
const manyVaults = 16

// maxConnections leaves half of the files that this process may have open to the store. Whoever
// comes when there are so many waits.
func maxConnections() int {
	files, ok := platform.OpenFileLimit()
	if !ok {
		return 512
	}
	return int(min(files, 1<<20)/2) + 1
}

// endpoint is a listener with the handler of its requests.
type endpoint struct {
	net.Listener
	handler http.Handler
}

// serveUntil answers requests until ctx ends, and then those that are under way. It calls leave when
// no new ones should come.
func serveUntil(ctx context.Context, endpoints []endpoint, secure *tls.Config, drain time.Duration, leave func(context.Context)) error {
	var servers []*http.Server
	ended := make(chan error, len(endpoints))
	for _, e := range endpoints {
		h := &http.Server{Handler: server.CloseExpiredConnections(e.handler), ReadHeaderTimeout: 10 * time.Second, IdleTimeout: 2 * time.Minute, Protocols: new(http.Protocols), TLSConfig: secure.Clone()}
		h.Protocols.SetHTTP1(true)
		h.Protocols.SetHTTP2(true)
		h.Protocols.SetUnencryptedHTTP2(secure == nil) // for gRPC
		servers = append(servers, h)
		defer h.Close() // if another one fails
		go func() {
			if secure != nil {
				ended <- h.ServeTLS(e.Listener, "", "")
				return
			}
			ended <- h.Serve(e.Listener)
		}()
	}
	select {
	case err := <-ended:
		return err
	case <-ctx.Done():
	}
	leave(ctx)
	select { // who directs requests here hears of it before they are refused
	case <-time.After(drain):
	case err := <-ended:
		return err
	}
	last, cancel := context.WithTimeout(context.WithoutCancel(ctx), EndWithin)
	defer cancel()
	failed := make([]error, len(servers))
	var all sync.WaitGroup
	for i, h := range servers {
		all.Go(func() { failed[i] = h.Shutdown(last) })
	}
	all.Wait()
	if err := cmp.Or(failed...); err != nil {
		return fmt.Errorf("requests were cut off after %v: %w", EndWithin, err)
	}
	return nil
}
