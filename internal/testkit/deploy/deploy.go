//go:build unix

// Package deploy serves a store with the real program, in the deployment that a test run has chosen.
//
// A suite that starts its servers here runs against one server by default. With GRAVEN_DEPLOYMENT=cluster it runs
// against three nodes behind a round-robin nginx, and with GRAVEN_DEPLOYMENT=tenant against a tenant. Suites in other
// languages get the same from the command in the folder standin.
//
// The test prepares an ordinary store. A cluster imports it through its first node. A tenant's store is moved into
// a folder of tenants while it is served. All other files are in STORE.deployment, so a store that is served again
// gets the same nodes.
//
//	d := deploy.Start(t, deploy.Options{Program: proctest.Program(t), Store: store, Token: token, SQL: true})
//	db, err := sql.Open("postgres", d.SQL)
package deploy

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"graven/internal/testkit/proctest"
)

// Variable is the environment variable that chooses the deployment.
const Variable = "GRAVEN_DEPLOYMENT"

// Kind is a way to serve a store.
type Kind string

// The values of [Variable].
const (
	Server  Kind = "server"
	Cluster Kind = "cluster"
	Tenant  Kind = "tenant"
)

// Chosen returns the deployment of this test run.
func Chosen() Kind { return cmp.Or(Kind(os.Getenv(Variable)), Server) }

// Options describe what to serve. Paths may be relative to the current directory.
type Options struct {
	Kind      Kind // empty for [Chosen]
	Program   string
	Store     string
	Token     string    // the server's own
	Listen    string    // the address of the API; empty or with port 0 for a free port
	SQL, S3   bool      // whether to listen for these clients too
	Cert, Key string    // PEM files for HTTPS; empty for plain HTTP
	Flags     []string  // more flags for every graven serve
	Env       []string  // of all processes; nil for that of this one
	Log       io.Writer // gets their standard error; if nil, [Deployment.Report] has it
}

// Deployment is a served store. Its methods are not safe for concurrent use.
type Deployment struct {
	URL       string // of the API, with a tenant's prefix
	SQL       string // the PostgreSQL URL of the vault "main", with the user and the password
	S3        string // the endpoint
	Token     string
	TokenFile string

	opts      Options
	dir       string
	servers   []*proctest.Process
	balancer  *proctest.Process // nil without one
	afterStop []func() error
	ended     bool
}

// Start is like [Launch], and stops the deployment when the test ends.
func Start(t testing.TB, o Options) *Deployment {
	t.Helper()
	d, err := Launch(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := d.Stop(); err != nil {
			t.Errorf("stopping the deployment: %v", err)
		} else if t.Failed() {
			t.Log(d.Report())
		}
	})
	return d
}

// Launch returns when the store is served. The caller must stop or kill the deployment.
func Launch(o Options) (*Deployment, error) {
	o.Kind, o.Listen = cmp.Or(o.Kind, Chosen()), cmp.Or(o.Listen, anyPort)
	start := map[Kind]func(*Deployment) error{
		Server: (*Deployment).startServer, Cluster: (*Deployment).startCluster, Tenant: (*Deployment).startTenant,
	}[o.Kind]
	if start == nil {
		return nil, fmt.Errorf("%s=%s: expected %s, %s or %s", Variable, o.Kind, Server, Cluster, Tenant)
	}
	var err error
	if o.Store, err = filepath.Abs(o.Store); err != nil {
		return nil, err
	}
	d := &Deployment{opts: o, dir: o.Store + ".deployment", Token: o.Token}
	d.TokenFile = d.path("token")
	if err := errors.Join(os.MkdirAll(d.dir, 0o700), os.WriteFile(d.TokenFile, []byte(o.Token), 0o600)); err != nil {
		return nil, err
	}
	if err := start(d); err != nil {
		return nil, fmt.Errorf("starting a %s: %w", o.Kind, errors.Join(err, d.Kill()))
	}
	return d, nil
}

// Stop ends the deployment as an operator does, and returns an error unless every process exits with code 0.
// Later calls do nothing.
func (d *Deployment) Stop() error { return d.end(syscall.SIGTERM) }

// Kill ends the deployment as a crash of all its processes does.
func (d *Deployment) Kill() error { return d.end(syscall.SIGKILL) }

func (d *Deployment) end(signal syscall.Signal) error {
	if d.ended {
		return nil
	}
	if d.ended = true; d.balancer != nil {
		d.balancer.Kill()
	}
	for _, p := range d.servers {
		_ = p.Process.Signal(signal) // all at once, so that no node waits for a successor
	}
	var errs []error
	for _, p := range d.servers {
		if err := p.Wait(); err != nil && signal != syscall.SIGKILL {
			errs = append(errs, fmt.Errorf("%w: %s", err, p.Report()))
		}
	}
	for _, undo := range d.afterStop {
		errs = append(errs, undo())
	}
	return errors.Join(errs...)
}

// Report returns the end of what each process has logged.
func (d *Deployment) Report() (text string) {
	for _, p := range d.servers {
		text += p.Report() + "\n"
	}
	if d.balancer != nil {
		text += d.balancer.Report()
	}
	return text
}

const anyPort = "127.0.0.1:0"

func (d *Deployment) path(names ...string) string {
	return filepath.Join(d.dir, filepath.Join(names...))
}

func (d *Deployment) command(program string, args ...string) *exec.Cmd {
	cmd := exec.Command(program, args...)
	cmd.Env, cmd.SysProcAttr = d.opts.Env, endsWithParent()
	return cmd
}

// launch starts a process that serves.
func (d *Deployment) launch(program string, args ...string) (*proctest.Process, error) {
	cmd := d.command(program, args...)
	cmd.Stderr = d.opts.Log
	return proctest.Launch(cmd)
}

// serve starts one graven serve, with its API at listen.
func (d *Deployment) serve(listen string, flags ...string) (*proctest.Process, error) {
	args := []string{"serve", "-o", "json", "--listen", listen, "--token-file", d.TokenFile}
	if d.opts.SQL {
		args = append(args, "--sql-listen", anyPort)
	}
	if d.opts.S3 {
		args = append(args, "--s3-listen", anyPort)
	}
	p, err := d.launch(d.opts.Program, slices.Concat(args, flags, d.opts.Flags)...)
	if err == nil {
		d.servers = append(d.servers, p)
	}
	return p, err
}

// addresses are HOST:PORT. That of a listener that was not asked for is empty.
type addresses struct{ api, sql, s3 string }

// addressesOf waits until a server prints where it listens.
func addressesOf(p *proctest.Process) (addresses, error) {
	line, err := p.ReadLine()
	if err != nil {
		return addresses{}, err
	}
	var printed map[string]string
	err = json.Unmarshal([]byte(line), &printed)
	host := func(name string) string {
		u, bad := url.Parse(printed[name])
		if err = errors.Join(err, bad); bad != nil {
			return ""
		}
		return u.Host
	}
	at := addresses{host("url"), host("sql"), host("s3")}
	return at, err
}

// publish sets the fields that clients use.
func (d *Deployment) publish(at addresses, prefix, database string) {
	scheme := "http://"
	if d.opts.Cert != "" {
		scheme = "https://"
	}
	d.URL = scheme + at.api + prefix
	if d.opts.SQL {
		d.SQL = (&url.URL{Scheme: "postgres", User: url.UserPassword("admin", d.Token), Host: at.sql, Path: "/" + database, RawQuery: "sslmode=disable"}).String()
	}
	if d.opts.S3 {
		d.S3 = scheme + at.s3
	}
}

func tlsFlags(cert, key string) []string {
	if cert == "" {
		return nil
	}
	return []string{"--tls-cert", cert, "--tls-key", key}
}

func (d *Deployment) startServer() error {
	p, err := d.serve(d.opts.Listen, append(tlsFlags(d.opts.Cert, d.opts.Key), "--store", d.opts.Store)...)
	if err != nil {
		return err
	}
	at, err := addressesOf(p)
	d.publish(at, "", "main")
	return err
}
