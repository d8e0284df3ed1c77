package serve

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/console"
	"graven/internal/server/tenants"
	"graven/internal/util/confine"
)

// Serve gives each store in a folder a process of its own.
func (tenancy) Serve(ctx context.Context, a *cli.App, o *serveOptions) error {
	if err := cli.WantDirectory("--tenants", o.tenants); err != nil {
		return err
	}
	if err := o.checkSandbox(); err != nil {
		return err
	}
	settings, err := tenantSettings(a, o)
	if err != nil {
		return err
	}
	backups, err := openTenantBackups(ctx, o, settings)
	if err != nil {
		return err
	}
	destinations, err := o.workers.destinations(a)
	if err != nil {
		return err
	}
	token, err := target.ReadToken(o.tokenFile)
	if err != nil {
		return err
	}
	clientSecret, err := o.readClientSecret() // the gateway's user may not be able to
	if err != nil {
		return err
	}
	at, f, err := listenFile(o.listen)
	if err != nil {
		return err
	}
	defer f.Close()
	said := map[string]string{"url": o.scheme() + "://" + at}
	if o.tokenFile == "" {
		said["token"] = token
	}
	var forSQL *os.File
	if o.sqlListen != "" {
		if at, forSQL, err = listenFile(o.sqlListen); err != nil {
			return err
		}
		defer forSQL.Close()
		said["sql"] = "postgres://" + sqlAdmin + "@" + at + "/TENANT/main"
	}
	var forS3 *os.File
	if o.s3Listen != "" {
		if at, forS3, err = listenFile(o.s3Listen); err != nil {
			return err
		}
		defer forS3.Close()
		said["s3"] = o.scheme() + "://" + at
	}
	url := cmp.Or(strings.TrimSuffix(o.url, "/"), said["url"])
	if o.console {
		said["web"] = url + tenants.Prefix + "TENANT" + console.Path
	}
	if err := sayServed(a, said); err != nil {
		return err
	}
	// The children run as other users, and restart at any time, so they do not read the settings again.
	args := slices.Concat(partArgs(os.Args[1:]), a.Conf.AppliedArgs(), []string{"--part"})
	secrets := &tenantSecrets{app: a}
	s := &tenants.Supervisor{
		Folder: o.tenants, Args: args, Token: token, Listen: f, SQL: forSQL, S3: forS3, Logger: logger(a),
		Changed: func(tenant string, l tenants.Level) { a.Talk("%s: %v", tenant, l) },
		URL:     url, Settings: settings, ReadTicket: o.peersOf, Destinations: destinations, Timeout: o.workers.timeout,
		Env: partEnv(os.Environ()), Memory: a.Conf.MemoryBudget(), ClientSecret: clientSecret,
		Provide: func(ctx context.Context, tenant string, entries map[tenants.Setting]string) (p tenants.Provision, err error) {
			if p.Contents, err = secrets.fetch(ctx, tenant); err == nil {
				eviction, key := o.evict.forTenant(filepath.Join(o.tenants, tenant))
				p.Relay, p.PermitKey = backups.relay(ctx, tenant, entries[tenants.RecoveryKey], p.Contents, eviction), key
			}
			return p, err
		},
	}
	o.hangups.handleWith(s.HangUpGateway)
	return supervise(ctx, s, o.hangups.systemd)
}

// supervise runs s, and reports for it to the service manager. If that waits for a start, and the gateway exits before
// it serves, this process exits with the same code. Otherwise a wrong TLS file would make "systemctl start" hang.
func supervise(ctx context.Context, s *tenants.Supervisor, manager systemd) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	var failure error // Serve waits for Started
	s.Reloaded = manager.reloaded
	s.Started = func(err error) {
		if err == nil {
			manager.ready()
		} else if manager.awaitsStart() && ctx.Err() == nil {
			failure = err
			stop()
		}
	}
	if err := s.Serve(ctx); err != nil || failure == nil {
		return err
	}
	if exit := (*exec.ExitError)(nil); errors.As(failure, &exit) && exit.ExitCode() > 0 {
		return cli.ExitError(exit.ExitCode()) // the gateway has logged the reason
	}
	return fmt.Errorf("the gateway did not start: %w", failure)
}

// Check tries what the supervisor uses. It reads no tenant's vaults, because only a confined worker may.
func (tenancy) Check(ctx context.Context, p *preflight) {
	o := p.options
	entries, err := os.ReadDir(o.tenants)
	p.judge("tenants "+o.tenants, "it can be listed", err)
	p.running = slices.ContainsFunc(entries, func(e os.DirEntry) bool { return e.IsDir() && target.IsLocked(filepath.Join(o.tenants, e.Name())) })
	settings, err := tenantSettings(p.app, o)
	if err == nil {
		_, err = openTenantBackups(ctx, o, settings)
	}
	if err == nil {
		_, err = o.workers.destinations(p.app)
	}
	p.judge("settings of the tenants", "their directories and lists are valid", err)
	p.judge("apart "+o.apart, "the kernel has what that level requires of it", o.checkSandbox())
	p.report(checkSkipped, "workers", "each tenant's isolation, secrets, vaults, witnesses, time-stamp authorities, anchors and nodes; "+
		"for one store, run graven serve --check --store DIR as its owner")
}

// checkSandbox refuses a machine on which no worker could reach the level of --apart.
func (o *serveOptions) checkSandbox() error {
	if err := confine.Available(); err != nil && o.apart != "W0" {
		return cli.WithHint(cli.Usage("tenants are served only in a sandbox, and %w", err), "To serve them without one, add --apart W0.")
	}
	return nil
}

// listenFile listens for another process, which is given the file; until it answers, clients wait.
func listenFile(address string) (at string, f *os.File, err error) {
	l, err := net.Listen("tcp", address)
	if err != nil {
		return "", nil, err
	}
	defer l.Close()
	f, err = l.(*net.TCPListener).File()
	return l.Addr().String(), f, err
}

// TakePart is what a process does that Serve has started.
func (tenancy) TakePart(ctx context.Context, a *cli.App, o *serveOptions) error {
	p, err := tenants.Begun()
	if err != nil {
		return err
	}
	switch p.Role {
	case tenants.Keeper:
		return p.Keep(ctx, func(err error) { a.Talk("%v", err) })
	case tenants.Gate:
		return gate(ctx, a, o, p)
	}
	a = asTenant(a, o, p)
	return a.Own(work(ctx, a, o, p))
}
