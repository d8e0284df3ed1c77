package serve

import (
	"context"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"runtime"

	"golang.org/x/net/netutil"

	"graven/cmd/graven/internal/cli"
	"graven/internal/console"
	"graven/internal/server"
	"graven/internal/server/tenants"
	"graven/internal/sql/wire"
)

// gate answers clients, and sends their requests on.
func gate(ctx context.Context, a *cli.App, o *serveOptions, p *tenants.Part) error {
	if err := p.Reach(); err != nil {
		return err
	}
	o.hangups.forwardTo(func(failure error) {
		_ = p.ReportReload(failure) // it fails only if the supervisor has exited
	})
	o.tokenFile = "" // the supervisor has it
	// In a cgo build the C resolver would load libraries that a confined gateway cannot open.
	net.DefaultResolver.PreferGo = true
	if os.Getenv("GOMAXPROCS") == "" {
		// It hardly does anything but wait, and a request that goes from thread to thread waits longer.
		runtime.GOMAXPROCS(max(1, runtime.NumCPU()/2))
	}
	options, secure, err := servedBy(ctx, a, o)
	if err != nil {
		return err
	}
	read := []string{"/etc/resolv.conf", "/etc/hosts", "/etc/nsswitch.conf", "/etc/ssl", "/etc/pki", "/usr/share/ca-certificates"} // to ask a provider of ID tokens
	for _, file := range []string{o.tls.Cert, o.tls.Key, o.tls.ClientCAs} {
		if file != "" { // a new one may take its place, or that of the file that it links to
			real, _ := filepath.EvalSymlinks(file) // it was read just now
			read = append(read, filepath.Dir(file), filepath.Dir(real))
		}
	}
	if err := p.Read(read...); err != nil {
		a.Talk("the gateway is not sandboxed and can open any file that its user can: %v", err)
	}
	g := &tenants.Gateway{Sockets: p.Sockets, Digest: p.Digest, Share: int64(maxConnections() / 4), Logger: logger(a), Refuse: server.Refuse, Credential: func(r *http.Request) (string, error) {
		return server.GatewayCredential(r, options.OIDC)
	}}
	if o.console {
		g.Console = console.ForTenants(signIn(options.OIDC, p.ClientSecret), hostOf(o.url))
	}
	if o.debug != "" {
		debug, err := net.Listen("tcp", o.debug)
		if err != nil {
			return err
		}
		a.Talk("metrics of a tenant: http://%v%sNAME/metrics", debug.Addr(), tenants.Prefix)
		mux := profiles()
		mux.Handle("GET "+tenants.Prefix+"{tenant}/metrics", withGatewayReport(http.HandlerFunc(g.Metrics), options))
		go func() { _ = http.Serve(debug, mux) }() // until it is closed
		defer debug.Close()
	}
	if p.SQL != nil {
		defer answerSQL(ctx, p.SQL, wire.Options{
			Logger: g.Logger, TLS: secure, Elsewhere: g.Database, Identify: identifyWith(options.OIDC),
			Secret: func(user string) (string, bool) { return p.Token, user == sqlAdmin },
			Enter:  func(_ context.Context, _, user, _ string) (*wire.Guest, error) { return nil, wrongPassword(user) },
		})()
	}
	address, stopRELP, err := o.relp.start(ctx, g, secure, g.Logger)
	if err != nil {
		return err
	}
	defer stopRELP()
	if address != "" {
		a.Talk("RELP for %s: %s", o.relp.stream, address)
	}
	h, drain := withGatewayHealth(g)
	endpoints := []endpoint{{netutil.LimitListener(p.Listen, maxConnections()), withGatewayReport(h, options)}}
	if p.S3 != nil {
		endpoints = append(endpoints, s3Endpoint(p.S3, g.S3()))
	}
	if err := p.ReportServing(); err != nil {
		return err
	}
	return serveUntil(ctx, endpoints, secure, o.drain, drain)
}
