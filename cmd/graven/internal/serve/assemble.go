package serve

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/console"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/format/record/retention"
	"graven/internal/local"
	"graven/internal/oversight/anchors"
	"graven/internal/server"
)

// site is where a server runs: on a machine, or in the sandbox of a tenant's worker. It holds all that
// differs between the two. Either can serve a standalone store or be a node of a cluster.
type site interface {
	// DialContext makes an outgoing connection.
	DialContext(ctx context.Context, network, address string) (net.Conn, error)
	// enter is called when the secrets have been read, before the store is opened.
	enter() error
	// host lends the store its disk.
	host() (base.Host, error)
	// listenForPeers is for a node.
	listenForPeers(address string) (net.Listener, error)
	// opened is called when the store is open, before any request is served.
	opened(ctx context.Context, store offered, options *server.Options) error
}

// transportOf returns the transport for a site's requests to witnesses, time-stamp authorities and other logs.
//
//safeguard:witness,timestamp,anchor
func transportOf(s site) *http.Transport {
	return &http.Transport{
		DialContext: s.DialContext, Proxy: http.ProxyFromEnvironment, ForceAttemptHTTP2: true, TLSHandshakeTimeout: 10 * time.Second,
		IdleConnTimeout: time.Minute, MaxIdleConnsPerHost: 16, MaxResponseHeaderBytes: 64 << 10,
		HTTP2: &http.HTTP2Config{SendPingTimeout: 15 * time.Second}, // notices a dead connection
	}
}

func logger(a *cli.App) *slog.Logger { return slog.New(slog.NewTextHandler(a.Err, nil)) }

// machine is the site of a server that is not confined.
type machine struct {
	net.Dialer
	store string
}

func (*machine) enter() error { return nil }

func (m *machine) host() (base.Host, error) {
	h, err := local.Host(m.store)
	h.Archive = target.ArchiveReader(context.Background()) // requests are still served while the server drains
	return h, err
}

func (*machine) listenForPeers(address string) (net.Listener, error) {
	return net.Listen("tcp", address)
}

func (*machine) opened(context.Context, offered, *server.Options) error { return nil }

// offered is a store behind a server, which the command closes.
type offered interface {
	server.Store
	Tombstone(name string) (*retention.End, error)
	Close() error
}

// service is an open store with everything that serves it.
type service struct {
	log     *slog.Logger
	store   offered
	handler *server.Server
	tables  *databases
	backups []interface{ Unfinished() error } // the continuous ones
	stops   []func()                          // of the background work, in the order in which it was started

	evictions evictionRounds
	gateway   atomic.Pointer[gatewayReport] // in a tenant's worker, what the gateway has said last
}

// assemble opens the store at o.site and starts its background work. A single machine, a node and a
// tenant's worker all get their features here. The caller closes the service.
func assemble(ctx context.Context, a *cli.App, o *serveOptions, options server.Options) (_ *service, err error) {
	if err := o.archive.checkFolder(a.Conf.Store); err != nil {
		return nil, err
	}
	//safeguard:writes for the signer
	if o.store, err = target.WithKeysThrough(ctx, a, o.store, o.site.DialContext); err != nil {
		return nil, err
	}
	s := &service{log: logger(a)}
	o.store.Logger, o.cosign.Logger, options.Logger = s.log, s.log, s.log
	//safeguard:witness,timestamp,anchor
	outgoing := transportOf(o.site)
	o.cosign.Transport = outgoing
	anchoring := target.AnchorOptions(a)
	anchoring.Client = target.WithoutRedirects(outgoing)
	if _, err := anchoring.Token(); err != nil { // now, and not at the first anchor
		return nil, err
	}
	stamps, err := target.StampOptionsThrough(a, outgoing)
	if err != nil {
		return nil, err
	}
	if err := o.site.enter(); err != nil {
		return nil, err
	}
	if s.store, err = openServed(ctx, a, o, &options); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, s.close())
		}
	}()
	if err := o.archive.admit(ctx, a, s.store); err != nil {
		return nil, err
	}
	if err := o.site.opened(ctx, s.store, &options); err != nil {
		return nil, err
	}
	options.Cosigning = startCollector(s.store, o.cosign)
	options.Anchors = anchors.NewService(anchoring)
	options.Timestamps = scheduleStamps(s.log, s.store, stamps, options.Anchors.Job())
	options.Schedules = o.schedules
	s.stops = append(s.stops, options.Cosigning.Close, options.Timestamps.Close)
	options.AccessKeys = o.accessKeys(a.Conf.Store, options.Token)
	if o.console {
		secret, err := o.readClientSecret()
		if err != nil {
			return nil, err
		}
		options.Console = console.New(signIn(options.OIDC, secret), hostOf(o.url))
	}
	if s.handler, s.tables, err = newHandler(ctx, s.store, options, o); err != nil {
		return nil, err
	}
	s.observe(o)
	o.archive.after = o.evict.afterArchiving(s.log, &s.evictions)
	s.startArchiving(&o.archive, a.Conf.Store)
	s.stops = append(s.stops, s.handler.Close, s.handler.WatchDamage())
	return s, nil
}

// close stops the background work, and then closes the store.
func (s *service) close() error {
	for i := len(s.stops) - 1; i >= 0; i-- {
		s.stops[i]()
	}
	var errs []error
	for _, backup := range s.backups {
		errs = append(errs, backup.Unfinished())
	}
	return errors.Join(append(errs, s.store.Close())...)
}

// run answers requests until ctx ends or the node fails. A node hands over before it stops.
func (s *service) run(ctx context.Context, endpoints []endpoint, secure *tls.Config, drain time.Duration) error {
	n, ok := s.store.(*node)
	if !ok {
		return serveUntil(ctx, endpoints, secure, drain, func(context.Context) { s.handler.Drain() })
	}
	until, end := context.WithCancel(ctx)
	defer end()
	failed := n.endsWith(until, end)
	return errors.Join(serveUntil(until, endpoints, secure, drain, func(ctx context.Context) {
		s.handler.Drain()
		n.leave(ctx)
	}), failed())
}

// openServed opens the store alone, or as a node of a cluster.
func openServed(ctx context.Context, a *cli.App, o *serveOptions, options *server.Options) (offered, error) {
	if o.cluster != "" {
		if err := target.CompareStore(ctx, a); err != nil { // the node may have missed a change of the key, and must catch up
			a.WarnOfKey(err.Error())
		}
		n, err := openNode(ctx, a, o)
		if err != nil {
			return nil, err
		}
		options.Cluster, options.Certificates = n, n.withCertificates(options.Certificates)
		return n, nil
	}
	if err := target.OfNoCluster(a.Conf.Store); err != nil {
		return nil, err
	}
	store, err := openWatched(ctx, a.Conf.Store, o, options)
	if err != nil {
		return nil, err
	}
	return store, openVaults(ctx, a, store, o.tenants != "")
}

// openVaults opens all vaults of a store. It closes the store if that cannot be.
func openVaults(ctx context.Context, a *cli.App, store *store.Store, isTenant bool) error {
	names, err := store.Vaults(ctx)
	if err != nil {
		return errors.Join(err, store.Close())
	}
	if err := target.CompareOpenStore(ctx, a, store); err != nil {
		return errors.Join(err, store.Close())
	}
	for _, name := range names {
		if v, err := store.Vault(ctx, name); err != nil { // the others are served all the same
			a.Talk("vault %s is not served: %s", name, cli.OneLine(err.Error()))
		} else if info := store.Identify(name); info.Restored && !info.Mirror {
			logger(a).Warn("the vault was restored, and is read-only until you stop the server and run graven adopt", "vault", name)
		} else if err := target.CheckMasterKey(a, v); err != nil && !info.Mirror && !isTenant {
			return errors.Join(err, store.Close())
		}
	}
	return nil
}
