package main

import (
	"cmp"
	"context"
	"crypto/tls"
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
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/net/netutil"

	"graven"
	"graven/console"
	"graven/cosign"
	"graven/local"
	"graven/server"
)

// serveOptions are the flags of serve.
type serveOptions struct {
	listen, debug string
	tokenFile     string
	edges         string // file that says who may keep mirrors here; empty: nobody
	tls           server.TLSFiles
	issuer        string
	audience      string
	publicLogs    bool
	console       bool
	rate          float64
	origins       []string
	drain         time.Duration
	cluster       string // folder of a ticket; empty: this machine holds the vaults alone
	clusterListen string
	sqlListen     string // empty: no SQL
	sqlTimeout    time.Duration
	url           string // as others reach the server; empty: what it listens on
	store         graven.Options
	cosign        cosign.Options
	tenants       string // folder with a store of each tenant; empty: there are none
	apart         string // the least level at which a tenant is served
	part          string // what this process is called that --tenants has started; empty: nobody has
}

func (a *app) serveCommand() *cobra.Command {
	var o serveOptions
	cmd := &cobra.Command{
		Use:   "serve [--listen ADDRESS] [--token-file FILE] [--tls-cert FILE --tls-key FILE]",
		Short: "Offer the store to programs over HTTP",
		Long: "Offer all vaults of the store over HTTP until an interrupt or a request to terminate: a typed API (gRPC, gRPC-Web\n" +
			"and JSON), values of any size, and each log as C2SP tlog-tiles. See docs/server.md. No other process can write\n" +
			"to the store meanwhile; others can read it.\n\n" +
			"Whoever shows the server's own token may do everything. Without --token-file one is made and printed, once. What\n" +
			"others may do stands in the vaults: see graven grant. Beyond this machine only TLS is spoken.",
		Example: "  graven serve &\n  curl -H \"Authorization: Bearer $TOKEN\" -T report.pdf http://localhost:7410/values/main/report\n" +
			"  graven serve --listen :7410 --tls-cert tls.crt --tls-key tls.key --token-file token",
		Args: args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error { return a.serve(cmd.Context(), o) },
	}
	f := cmd.Flags()
	f.StringVar(&o.listen, "listen", "127.0.0.1:7410", "address and port; port 0: any that is free")
	f.StringVar(&o.debug, "debug-listen", "", "address of this machine itself for metrics (Prometheus) and profiles (pprof), to everybody here")
	f.StringVar(&o.tokenFile, "token-file", "", "file with the server's own token, 16 bytes or more; only its owner may read it, or a group if it is root's")
	f.StringVar(&o.tls.Cert, "tls-cert", "", "PEM file with the server's certificate; it is read again when it changes")
	f.StringVar(&o.tls.Key, "tls-key", "", "PEM file with its key")
	f.StringVar(&o.tls.ClientCAs, "tls-client-ca", "", "PEM file with authorities whose certificates clients may show instead of a token")
	f.StringVar(&o.issuer, "oidc-issuer", "", "URL of an OpenID Connect provider whose ID tokens clients may show")
	f.StringVar(&o.audience, "oidc-audience", "", "for whom those tokens must be made")
	f.StringVar(&o.edges, "edges", "", "file with a line MIRROR VKEY CREDENTIAL for each vault that graven sync may bring here; it is read again when it changes")
	f.BoolVar(&o.console, "console", true, "offer web pages under /console/, in which the browser verifies what it shows; not with --tenants")
	f.BoolVar(&o.publicLogs, "public-logs", false, "let everybody who can reach the address read the logs, without a token")
	f.StringSliceVar(&o.origins, "allow-origin", nil, "web site whose pages may talk to the server, such as https://app.example.com")
	f.DurationVar(&o.drain, "drain", time.Second, "how long requests are still taken at the end, after /readyz has begun to say so")
	f.IntVar(&o.store.BatchOps, "batch-ops", 0, "ops with which a group is full (default 4096)")
	f.IntVar(&o.store.BatchBytes, "batch-bytes", 0, "bytes with which a group is full (default 8 MiB)")
	f.IntVar(&o.store.Queue, "queue", 0, "transactions that may wait (default 65536)")
	f.Int64Var(&o.store.CacheBytes, "cache-bytes", 0, "memory for what was read, of each vault (default 128 MiB)")
	f.StringVar(&o.sqlListen, "sql-listen", "", "address and port for clients of PostgreSQL, such as psql; each vault is a database")
	f.DurationVar(&o.sqlTimeout, "sql-timeout", 0, "how long a statement of SQL may run whose session sets no statement_timeout; 0: for ever")
	f.DurationVar(&o.cosign.Timeout, "witness-timeout", 0, "how long a witness has to cosign a checkpoint; see graven witnesses (default 5s)")
	f.StringVar(&o.url, "public-url", "", "address that others reach this server by, for links to proofs and for the console (default: what it listens on)")
	f.StringVar(&o.cluster, "cluster", "", "folder with the ticket of a node: the store is made if it is missing, and is a part of that cluster; see graven cluster")
	f.StringVar(&o.clusterListen, "cluster-listen", "", "address and port where the other nodes come in, if it is not the one in the ticket")
	f.StringVar(&o.tenants, "tenants", "", "folder with a store of each tenant, which get processes of their own; their requests begin with /t/NAME. See docs/tenants.md")
	f.StringVar(&o.apart, "apart", "W0", "serve a tenant only if it is kept apart at this level or a higher one: W0, W1 or W2")
	f.StringVar(&o.part, "part", "", "")
	_ = f.MarkHidden("part") // for processes that --tenants starts
	f.Float64Var(&o.rate, "rate", 0, "requests a second that each caller may send, and statements over PostgreSQL's protocol; 0: as many as he can")
	return cmd
}

// endWithin is how long a server that ends waits for requests that are under way.
const endWithin = 30 * time.Second

// onThisMachine reports whether nobody else can reach an address.
func onThisMachine(address string) (bool, error) {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return false, usage("address %q: wanted an address and a port, such as 127.0.0.1:7410", address)
	}
	ip := net.ParseIP(host)
	return host == "localhost" || ip != nil && ip.IsLoopback(), nil
}

// check refuses to serve others in the clear, or without a way to know them.
func (o *serveOptions) check() error {
	here, err := onThisMachine(o.listen)
	if err != nil {
		return err
	}
	encrypted := o.tls.Cert != "" && o.tls.Key != ""
	switch {
	case !slices.Contains([]string{"W0", "W1", "W2"}, o.apart):
		return usage("--apart %q: wanted W0, W1 or W2", o.apart)
	case o.apart != "W0" && o.tenants == "":
		return usage("--apart is about processes of tenants: it wants --tenants")
	case o.edges != "" && o.tenants+o.cluster != "":
		return usage("--edges is for one store on one machine: not with --tenants or --cluster")
	case (o.tls.Cert == "") != (o.tls.Key == ""):
		return usage("--tls-cert and --tls-key belong together")
	case o.tls.ClientCAs != "" && !encrypted:
		return usage("--tls-client-ca wants --tls-cert and --tls-key")
	case (o.issuer == "") != (o.audience == ""):
		return usage("--oidc-issuer and --oidc-audience belong together")
	case !here && !(encrypted && (o.tokenFile != "" || o.tls.ClientCAs != "" || o.issuer != "")):
		return &advisedError{
			usage("--listen %q can be reached by others: that wants TLS, and a way to know them (--token-file, --tls-client-ca or --oidc-issuer)", o.listen),
			"These lines make a certificate for a first try, and a token:\n" +
				"  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 90 -keyout tls.key -out tls.crt -subj \"/CN=$(hostname)\" -addext \"subjectAltName=DNS:$(hostname),DNS:localhost,IP:127.0.0.1\"\n" +
				"  (umask 077; head -c 20 /dev/urandom | base64 > token)\n" +
				"  graven serve --listen " + o.listen + " --tls-cert tls.crt --tls-key tls.key --token-file token",
		}
	}
	if o.sqlListen != "" {
		here, err := onThisMachine(o.sqlListen)
		if err != nil {
			return usage("--sql-listen %q: wanted an address and a port, such as 127.0.0.1:5432", o.sqlListen)
		}
		if !here && (!encrypted || o.tokenFile == "") {
			return usage("--sql-listen %q can be reached by others: that wants --tls-cert, --tls-key and --token-file", o.sqlListen)
		}
	}
	return checkDebug(o.debug)
}

// checkDebug refuses to show others what is in memory.
func checkDebug(address string) error {
	if address == "" {
		return nil
	}
	if here, err := onThisMachine(address); err != nil || !here {
		return errors.Join(err, usage("--debug-listen %q: wanted 127.0.0.1, [::1] or localhost; profiles show what is in memory", address))
	}
	return nil
}

func (a *app) serve(ctx context.Context, o serveOptions) (err error) {
	if o.part != "" {
		return a.takePart(ctx, &o)
	}
	if err := o.check(); err != nil {
		return err
	}
	if o.tenants != "" {
		return a.serveTenants(ctx, &o)
	}
	options, secure, err := a.servedBy(ctx, &o)
	if err != nil {
		return err
	}
	if err := wantDirectory("--store", a.conf.Store); err != nil {
		return err
	}
	o.store.LockWait = a.conf.LockWait
	if o.cluster != "" && a.conf.SignerSocket != "" {
		return usage("--signer-socket is for a store of one machine: each node of a cluster signs what it has decided with the others")
	}
	if o.store, err = a.withKeys(ctx, o.store); err != nil {
		return err
	}
	store, leave, err := a.openServed(ctx, &o, &options)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, store.Close()) }()
	if o.cluster == "" {
		o.cosign.Logger = slog.New(slog.NewTextHandler(a.err, nil))
		options.Cosigning = cosign.New(o.cosign)
		defer options.Cosigning.Close()
	}
	if o.console {
		options.Console = console.New(hostOf(o.url))
	}
	handler, tables, err := newHandler(ctx, store, options, &o)
	if err != nil {
		return err
	}
	defer handler.Close()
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
	if err := a.sayServed(said); err != nil {
		return errors.Join(err, l.Close())
	}
	until, failed := ctx, func() error { return nil }
	if n, ok := store.(*node); ok {
		var end context.CancelFunc
		until, end = context.WithCancel(ctx)
		defer end()
		failed = n.endsWith(until, end)
	}
	return errors.Join(serveUntil(until, l, handler, secure, o.drain, func(ctx context.Context) {
		handler.Drain()
		leave(ctx)
	}), failed())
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
func (a *app) sayServed(said map[string]string) error {
	return a.print(said, func(w io.Writer) {
		for _, name := range []string{"url", "token", "sql", "debug", "web"} {
			if text, ok := said[name]; ok {
				fmt.Fprintf(w, "%-6s %s\n", name, text)
			}
		}
	})
}

// servedBy is what the flags say of who may ask, and how.
func (a *app) servedBy(ctx context.Context, o *serveOptions) (options server.Options, secure *tls.Config, err error) {
	options = server.Options{PublicLogs: o.publicLogs, Rate: o.rate, Origins: o.origins}
	if options.Token, err = readToken(o.tokenFile); err != nil {
		return options, nil, err
	}
	if o.edges != "" {
		list := &edgeList{name: o.edges, talk: a.talk}
		if err := list.load(); err != nil {
			return options, nil, err
		}
		options.Edges = list.now
	}
	if o.issuer != "" {
		if options.OIDC, err = server.NewOIDC(ctx, o.issuer, o.audience); err != nil {
			return options, nil, err
		}
	}
	if o.tls.Cert != "" {
		o.tls.Report = func(err error) { a.talk("%v", err) }
		secure, err = o.tls.Config()
	}
	return options, secure, err
}

// newHandler answers requests from a store, also in SQL.
func newHandler(ctx context.Context, store server.Store, options server.Options, o *serveOptions) (*server.Server, *databases, error) {
	tables := &databases{open: map[string]*database{}, rate: o.rate, timeout: o.sqlTimeout}
	options.SQL = tables.answer
	handler, err := server.New(store, options)
	if err != nil {
		return nil, nil, err
	}
	tables.server = handler
	names, err := store.Vaults(ctx)
	if err != nil {
		return nil, nil, err
	}
	if len(names) >= manyVaults && os.Getenv("GOMAXPROCS") == "" {
		runtime.GOMAXPROCS(4 * runtime.NumCPU())
	}
	return handler, tables, nil
}

// offered is a store behind a server, which the command closes.
type offered interface {
	server.Store
	Close() error
}

// openServed opens the store of this machine alone, or as a node of a cluster. Leave is to be
// called when no new requests should come.
func (a *app) openServed(ctx context.Context, o *serveOptions, options *server.Options) (s offered, leave func(context.Context), err error) {
	if o.cluster != "" {
		n, err := a.openNode(ctx, o)
		if err != nil {
			return nil, nil, err
		}
		options.Cluster = n
		return n, n.leave, nil
	}
	if err := ofNoCluster(a.conf.Store); err != nil {
		return nil, nil, err
	}
	open := local.Open
	if o.edges != "" {
		open = local.OpenForSync // a centre needs no vault of its own
	}
	store, err := open(ctx, a.conf.Store, o.store)
	if err != nil {
		return nil, nil, err
	}
	return store, func(context.Context) {}, a.openVaults(ctx, store)
}

// openVaults opens all vaults of a store. It closes the store if that cannot be.
func (a *app) openVaults(ctx context.Context, store *graven.Store) error {
	names, err := store.Vaults(ctx)
	if err != nil {
		return errors.Join(err, store.Close())
	}
	for _, name := range names {
		if _, err := store.Vault(ctx, name); err != nil { // the others are served all the same
			a.talk("vault %s is not served: %s", name, oneLine(err.Error()))
		}
	}
	return nil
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
	var files syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files); err != nil {
		return 512
	}
	return int(min(files.Cur, 1<<20)/2) + 1
}

// serveUntil answers requests until ctx ends, and then those that are under way. It calls leave when
// no new ones should come.
func serveUntil(ctx context.Context, l net.Listener, handler http.Handler, secure *tls.Config, drain time.Duration, leave func(context.Context)) error {
	h := &http.Server{Handler: handler, ReadHeaderTimeout: 10 * time.Second, IdleTimeout: 2 * time.Minute, Protocols: new(http.Protocols), TLSConfig: secure}
	h.Protocols.SetHTTP1(true)
	h.Protocols.SetHTTP2(true)
	h.Protocols.SetUnencryptedHTTP2(secure == nil) // for gRPC
	ended := make(chan error, 1)
	go func() {
		if secure != nil {
			ended <- h.ServeTLS(l, "", "")
			return
		}
		ended <- h.Serve(l)
	}()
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
	last, cancel := context.WithTimeout(context.WithoutCancel(ctx), endWithin)
	defer cancel()
	if err := h.Shutdown(last); err != nil {
		return errors.Join(fmt.Errorf("requests were cut off after %v: %w", endWithin, err), h.Close())
	}
	return nil
}

// readToken reads the token from a file, or makes one.
func readToken(name string) (string, error) {
	if name == "" {
		return server.NewToken(), nil
	}
	token, err := readSecret("--token-file", name)
	if err != nil {
		return "", err
	}
	token = strings.TrimSpace(token)
	if err := server.CheckToken(token); err != nil {
		return "", usage("--token-file %s: %w", name, err)
	}
	return token, nil
}
