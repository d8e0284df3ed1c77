package serve

// This file is serve --check. It calls the functions that a starting server calls, and then tries what a server would
// only find out later. It takes no write lock, so it also works while the server runs.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os/user"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/cluster/mesh"
	"graven/internal/engine/base"
	"graven/internal/server/idtoken"
)

// tryWithin bounds the requests to one destination.
const tryWithin = 20 * time.Second

// The results of a line of the report.
const (
	checkPassed  = "ok"
	checkWarning = "warning"
	checkFailed  = "failed"
	checkSkipped = "not tried"
)

// preflight is one run of serve --check.
type preflight struct {
	app     *cli.App
	options *serveOptions

	archiveErr error // why the archive's folder does not fit the store; found while that is open
	running    bool  // another process has locked a store that this one would serve

	counts   map[string]int // of lines, by their result
	failure  error          // the first
	printErr error
}

func checkServer(ctx context.Context, a *cli.App, o *serveOptions) error {
	p := &preflight{app: a, options: o, counts: map[string]int{}}
	p.report(checkPassed, "settings", cmp.Or(a.Conf.File, "no settings file"))
	p.tryAccess(ctx)
	if o.tenants != "" {
		tenancy{}.Check(ctx, p)
	} else {
		p.tryStore(ctx)
	}
	p.tryListeners(p.tryCluster(ctx))
	p.tryBackups(ctx)
	who := "this user"
	if u, err := user.Current(); err == nil {
		who = "the user " + u.Username
	}
	p.report(checkSkipped, "service", "a service's own user, sandbox and variables; this check ran as "+who)
	return cmp.Or(ctx.Err(), p.verdict(), p.printErr)
}

func (p *preflight) report(result, subject, detail string) {
	p.counts[result]++
	err := p.app.Print(map[string]string{"result": result, "subject": subject, "detail": detail}, func(w io.Writer) {
		fmt.Fprintf(w, "%-9s  %s: %s\n", result, cli.OneLine(subject), cli.OneLine(detail))
	})
	p.printErr = cmp.Or(p.printErr, err)
}

// failed reports err, if there is one.
func (p *preflight) failed(subject string, err error) bool {
	if err != nil {
		p.failure = cmp.Or(p.failure, fmt.Errorf("%s: %w", subject, err))
		p.report(checkFailed, subject, err.Error())
	}
	return err != nil
}

// judge reports err, or else what has worked.
func (p *preflight) judge(subject, worked string, err error) {
	if !p.failed(subject, err) {
		p.report(checkPassed, subject, worked)
	}
}

// try judges a call that uses the network.
func (p *preflight) try(ctx context.Context, subject, worked string, call func(context.Context) error) {
	ctx, cancel := context.WithTimeout(ctx, tryWithin)
	defer cancel()
	err := call(ctx)
	if err != nil && cli.Code(err) == cli.ExitOther {
		err = &target.AnsweredError{Text: err.Error(), Kind: base.ErrBusy}
	}
	p.judge(subject, worked, err)
}

// verdict has the exit code of the first failure.
func (p *preflight) verdict() error {
	summary := fmt.Sprintf("%d ok, %d with a warning, %d not tried", p.counts[checkPassed], p.counts[checkWarning], p.counts[checkSkipped])
	if p.failure != nil {
		return cli.WithHint(fmt.Errorf("%d failed, %s; first %w", p.counts[checkFailed], summary, p.failure), "")
	}
	p.app.Talk("the check passed: %s", summary)
	return nil
}

func (p *preflight) tryAccess(ctx context.Context) {
	o := p.options
	if o.tokenFile != "" {
		_, err := target.ReadToken(o.tokenFile)
		p.judge("token-file", o.tokenFile, err)
	}
	if o.tls.Cert != "" {
		p.tryCertificate()
	}
	if o.edges != "" && o.tenants == "" {
		p.judge("edges", o.edges, (&edgeList{name: o.edges}).load())
	}
	if o.issuer != "" {
		p.try(ctx, "oidc-issuer "+o.issuer, "fetched its keys", func(ctx context.Context) error {
			provider, err := idtoken.New(ctx, o.providerOptions(logger(p.app)))
			if err != nil {
				return err
			}
			defer provider.Close()
			return provider.Prefetch(ctx)
		})
		if _, err := o.readClientSecret(); !p.failed("oidc-client-secret-file", err) {
			p.report(checkSkipped, "sign-in", "only a person's sign-in shows that the provider knows the client id and its secret")
		}
	}
}

func (p *preflight) tryCertificate() {
	config, err := p.options.tls.Config()
	if p.failed("tls-cert", err) {
		return
	}
	leaf := config.Certificates[0].Leaf
	p.judgeValidity("tls-cert "+p.options.tls.Cert, leaf.NotBefore, leaf.NotAfter)
	if host := hostOf(p.options.url); host != "" && leaf.VerifyHostname(host) != nil {
		p.report(checkWarning, "public-url", "the certificate is not valid for "+host+", so a proxy must present another")
	}
}

func (p *preflight) judgeValidity(subject string, from, until time.Time) {
	var err error
	switch now := p.app.Now; {
	case now.Before(from):
		err = cli.Usage("the certificate is not valid before %s", from.UTC().Format(time.RFC3339))
	case now.After(until):
		err = cli.Usage("the certificate expired at %s", until.UTC().Format(time.RFC3339))
	}
	p.judge(subject, "matches its key, and expires at "+until.UTC().Format(time.RFC3339), err)
}

// tryListeners holds all addresses at once, as the server does.
func (p *preflight) tryListeners(forPeers string) {
	o := p.options
	taken := map[string]bool{} // the ports of the earlier flags
	for _, flag := range []struct{ name, address string }{
		{"listen", o.listen},
		{"sql-listen", o.sqlListen},
		{"s3-listen", o.s3Listen},
		{"relp-listen", o.relp.listen},
		{"debug-listen", o.debug},
		{"cluster-listen", forPeers},
	} {
		if flag.address == "" {
			continue
		}
		l, err := net.Listen("tcp", flag.address)
		if err == nil {
			defer l.Close()
		}
		subject := flag.name + " " + flag.address
		_, port, _ := net.SplitHostPort(flag.address) // Listen reports a mistake
		if errors.Is(err, syscall.EADDRINUSE) && p.running && !taken[port] {
			p.report(checkSkipped, subject, "it is in use, perhaps by the server that has locked the store")
		} else {
			p.judge(subject, "it is free", err)
		}
		taken[port] = true
	}
}

// tryCluster returns the address on which a node would listen for the others.
func (p *preflight) tryCluster(ctx context.Context) (listen string) {
	o := p.options
	if o.cluster == "" || o.tenants != "" {
		return ""
	}
	subject := "cluster " + o.cluster
	t, err := readTicket(o.cluster)
	if err == nil && t.Self == nil {
		err = cli.Usage("this is not a node's ticket")
	}
	if p.failed(subject, err) {
		return ""
	}
	who, err := mesh.LoadIdentity(filepath.Join(o.cluster, nodeCert), filepath.Join(o.cluster, nodeKey), filepath.Join(o.cluster, authorityCert))
	if !p.failed(subject, err) {
		p.judgeValidity(subject, time.Time{}, who.Expires())
	}
	tried := map[string]bool{t.Self.Address: true}
	for _, m := range slices.Concat(t.Founders, t.Known) {
		if !tried[m.Address] {
			p.tryPeer(ctx, m.Name, m.Address)
		}
		tried[m.Address] = true
	}
	p.report(checkSkipped, "membership", "whether the other nodes accept this one; see graven cluster status")
	return cmp.Or(o.clusterListen, t.Self.Address)
}

// tryPeer only warns, because one node must start first, and a ticket may name a node that has left.
//
//safeguard:none serve --check serves nothing
func (p *preflight) tryPeer(ctx context.Context, name, address string) {
	conn, err := (&net.Dialer{Timeout: tryWithin}).DialContext(ctx, "tcp", address)
	if err != nil {
		p.report(checkWarning, "node "+name, err.Error())
		return
	}
	p.judge("node "+name, address+" accepts connections", conn.Close())
}
