package serve

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/spf13/pflag"
	"golang.org/x/net/netutil"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/base"
	"graven/internal/format/proof"
	"graven/internal/local"
	"graven/internal/oversight/witness"
	"graven/internal/server"
)

// watchOptions are the flags of commands that watch logs for everybody: whoever asks them is known
// by what he brings, and by no token.
type watchOptions struct {
	dir, logs, name string
	listen, debug   string
	origins         originList
	tls             server.TLSFiles
	hangups         *hangups
}

func (o *watchOptions) add(f *pflag.FlagSet, listen string) {
	f.StringVar(&o.dir, "dir", "", "directory for the signing keys and the state of each log; created if missing")
	f.StringVar(&o.logs, "logs", "", "C2SP tlog-policy file whose log lines list the logs to accept")
	o.origins = originList{}
	f.Var(o.origins, "log-origin", "key name, a space and an origin, for a log in --logs whose origin is not the name of its key; may be repeated")
	f.StringVar(&o.name, "name", "", "name for the signing keys created on the first start, under a domain that you own, such as example.com/w1")
	f.StringVar(&o.listen, "listen", listen, "address and port to listen on; port 0 picks a free port")
	f.StringVar(&o.debug, "debug-listen", "", "loopback address for Prometheus metrics and pprof profiles; open to all local users")
	f.StringVar(&o.tls.Cert, "tls-cert", "", "PEM file with the TLS certificate; reloaded when it changes")
	f.StringVar(&o.tls.Key, "tls-key", "", "PEM file with the certificate's private key")
	cli.IsPath.Mark(f, "dir logs tls-cert tls-key")
}

// originList is the value of --log-origin: the key name for each origin. It implements [pflag.Value].
type originList map[string]string

func (originList) Type() string   { return "strings" }
func (originList) String() string { return "" }

func (l originList) Set(text string) error {
	name, origin, ok := strings.Cut(text, " ")
	if !ok {
		return errors.New("a key name, a space and an origin, such as 'sum.example go.sum database tree'")
	}
	if other, given := l[origin]; given && other != name {
		return fmt.Errorf("one key name for each origin, but this origin already has %s", other)
	}
	l[origin] = name
	return nil
}

// check refuses what cannot be served, before anything is made.
func (o *watchOptions) check() error {
	here, err := target.OnThisMachine(o.listen)
	switch {
	case err != nil:
		return err
	case o.dir == "":
		return cli.Usage("--dir DIR is missing: give a directory for the signing keys and the state of each log")
	case o.logs == "":
		return cli.Usage("--logs FILE is missing: give a file with a line `log VKEY` for each log, and a line `quorum none`")
	case (o.tls.Cert == "") != (o.tls.Key == ""):
		return cli.Usage("--tls-cert and --tls-key must be used together")
	case !here && o.tls.Cert == "":
		return cli.Usage("--listen %q is reachable from other machines, so it requires --tls-cert and --tls-key; or listen on loopback and use a local TLS proxy", o.listen)
	}
	return errors.Join(cli.WantDirectory("--dir", o.dir), checkDebug(o.debug))
}

// watcher watches logs, and answers for what it has seen.
type watcher interface {
	prometheus.Collector
	Handler() http.Handler
	VKeys() []string
	Forked() error
	Close() error
}

// watch opens a watcher in its folder, and has it answer until ctx ends.
func watch(ctx context.Context, a *cli.App, o *watchOptions, open func(base.Host, []proof.PolicyLog, base.Options, *slog.Logger) (watcher, error)) (err error) {
	hangups, stop := catchHangups(a)
	defer stop()
	o.hangups = hangups
	if err := o.check(); err != nil {
		return err
	}
	logs, err := readLogs(ctx, a, o)
	if err != nil {
		return err
	}
	if _, err := witness.KeysByOrigin(logs, o.origins); err != nil {
		return cli.Usage("--log-origin: %w", err)
	}
	a = a.With(func(c *cli.Config) { c.MasterKeyFile, c.MasterKeyCommand = "", "" }) // these settings are for stores
	keys, err := target.WithKeys(ctx, a, base.Options{})
	if err != nil {
		return err
	}
	host, err := local.Host(o.dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, host.Close()) }()
	w, err := open(host, logs, keys, logger(a))
	if errors.Is(err, base.ErrDamaged) { // a vault's advice is to bring files back
		err = cli.WithHint(err, "Never restore an older copy of this directory: a second history could then be cosigned. See \"What to keep\" in \"graven manual cosigning\".")
	}
	if err != nil {
		return fmt.Errorf("%s: %w", o.dir, err)
	}
	defer func() { err = errors.Join(err, w.Close()) }()
	if forked := w.Forked(); forked != nil {
		a.Talk("%s: %s", o.dir, cli.OneLine(forked.Error()))
	}
	err = serveWatch(ctx, a, o, w.Handler(), w.VKeys(), w)
	if forked := w.Forked(); forked != nil {
		err = errors.Join(err, fmt.Errorf("%s: %w", o.dir, forked))
	}
	return err
}

// readLogs reads which logs are watched. Witnesses and quorum of the file do not count.
func readLogs(ctx context.Context, a *cli.App, o *watchOptions) ([]proof.PolicyLog, error) {
	p, err := a.ReadPolicy(ctx, o.logs)
	if err != nil {
		return nil, err
	}
	return p.Logs(), nil
}

// serveWatch says where it answers, and with which keys, and answers until ctx ends.
func serveWatch(ctx context.Context, a *cli.App, o *watchOptions, handler http.Handler, vkeys []string, metrics ...prometheus.Collector) error {
	var secure *tls.Config
	scheme := "http"
	if o.tls.Cert != "" {
		var err error
		if secure, err = o.hangups.loadTLS(a, o.tls); err != nil {
			return err
		}
		scheme = "https"
	}
	l, err := net.Listen("tcp", o.listen)
	if err != nil {
		return err
	}
	said := map[string]any{"url": scheme + "://" + l.Addr().String(), "vkeys": vkeys}
	if o.debug != "" {
		debug, err := serveMetrics(o.debug, metrics...)
		if err != nil {
			return errors.Join(err, l.Close())
		}
		said["debug"] = "http://" + debug.Addr().String()
		defer debug.Close()
	}
	if err := a.Print(said, func(w io.Writer) {
		fmt.Fprintf(w, "url    %s\n", said["url"])
		if at, ok := said["debug"]; ok {
			fmt.Fprintf(w, "debug  %s\n", at)
		}
		for _, vkey := range vkeys {
			fmt.Fprintf(w, "vkey   %s\n", vkey)
		}
	}); err != nil {
		return errors.Join(err, l.Close())
	}
	o.hangups.systemd.ready()
	return serveUntil(ctx, []endpoint{{netutil.LimitListener(l, maxConnections()), handler}}, secure, 0, func(context.Context) {})
}

// serveMetrics answers with metrics and profiles at an address, until the listener is closed.
func serveMetrics(address string, metrics ...prometheus.Collector) (net.Listener, error) {
	debug, err := net.Listen("tcp", address)
	if err != nil {
		return nil, err
	}
	registry := prometheus.NewRegistry()
	registry.MustRegister(append(metrics, collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))...)
	mux := profiles()
	mux.Handle("GET /metrics", promhttp.HandlerFor(registry, promhttp.HandlerOpts{}))
	go func() { _ = http.Serve(debug, mux) }() // until it is closed
	return debug, nil
}
