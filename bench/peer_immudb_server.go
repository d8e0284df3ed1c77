//go:build !etcd

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"

	"github.com/codenotary/immudb/embedded/logger"
	"github.com/codenotary/immudb/embedded/store"
	"github.com/codenotary/immudb/pkg/api/schema"
	"github.com/codenotary/immudb/pkg/auth"
	"github.com/codenotary/immudb/pkg/client"
	"github.com/codenotary/immudb/pkg/server"
)

// rivalServers are those that this program is built with. What the clients of immudb and of etcd are generated from
// claims the same numbers, so they cannot be in one program.
func rivalServers() []kind {
	const module = "github.com/codenotary/immudb"
	return []kind{kindOf("immudb-server", module, openImmudbServer), kindOf("immudb-node", module, openImmudbNode), kindOf("immudb-sql", module, openImmudbSQL)}
}

// serverPeer is immudb's server, and its client with one session over the loopback
// interface, both in this process. Only what else the server would listen on is
// turned off, and its log output.
type serverPeer struct {
	refusals
	server  *server.ImmuServer
	stopped chan error // receives once, when the server has ended
	client  client.ImmuClient
}

// newImmudbServer prepares a server that listens on a port of the loopback interface; 0: any that is free.
func newImmudbServer(dir string, port int) (*server.ImmuServer, error) {
	s := server.DefaultServer()
	s.WithLogger(logger.NewSimpleLoggerWithLevel("immudb", io.Discard, logger.LogError))
	s.WithOptions(server.DefaultOptions().
		WithDir(filepath.Join(dir, "server")).
		WithAddress("127.0.0.1").WithPort(port).
		WithMetricsServer(false).WithWebServer(false).WithPgsqlServer(false).
		WithLogFormat(logger.LogFormatJSON)) // or it greets on standard output, which belongs to the figures
	return s, s.Initialize()
}

// connect opens the client's session.
func (p *serverPeer) connect(ctx context.Context, dir string, port int) error {
	own := filepath.Join(dir, "client") // where the client remembers the state that it trusts
	if err := os.MkdirAll(own, 0o755); err != nil {
		return err
	}
	p.client = client.NewClient().WithOptions(client.DefaultOptions().WithDir(own).WithPort(port))
	return p.client.OpenSession(ctx, []byte(auth.SysAdminUsername), []byte(auth.SysAdminPassword), server.DefaultDBName)
}

func openImmudbServer(ctx context.Context, dir string) (*serverPeer, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	s, err := newImmudbServer(dir, 0)
	if err != nil {
		return nil, err
	}
	p := &serverPeer{server: s, stopped: make(chan error, 1)}
	go func() { p.stopped <- s.Start() }()
	if err := p.connect(ctx, dir, s.Listener.Addr().(*net.TCPAddr).Port); err != nil {
		return nil, errors.Join(err, p.stop())
	}
	return p, nil
}

// Commit does not wait for the index.
func (p *serverPeer) Commit(ctx context.Context, entries []Entry) error {
	request := &schema.SetRequest{NoWait: true}
	for _, e := range entries {
		request.KVs = append(request.KVs, &schema.KeyValue{Key: e.Key, Value: e.Value})
	}
	return p.repeat(ctx, func() error {
		_, err := p.client.SetAll(ctx, request)
		return err
	})
}

// WaitReadable asks for a key that is not there: the server looks when its index has
// the newest transaction.
func (p *serverPeer) WaitReadable(ctx context.Context) error {
	if _, err := p.Get(ctx, keyOf(absentKeys, 0)); !errors.Is(err, errAbsent) {
		return err
	}
	return nil
}

func (p *serverPeer) Get(ctx context.Context, key []byte) ([]byte, error) {
	return valueOrAbsent(p.client.Get(ctx, key))
}

// VerifiedGet is the client's own: it checks the proofs against the state that it
// trusts, and writes the new one to a file. It does one at a time.
func (p *serverPeer) VerifiedGet(ctx context.Context, key []byte) ([]byte, error) {
	return valueOrAbsent(p.client.VerifiedGet(ctx, key))
}

func valueOrAbsent(entry *schema.Entry, err error) ([]byte, error) {
	if saysError(err, store.ErrKeyNotFound) {
		return nil, errAbsent
	}
	return entry.GetValue(), err
}

func (p *serverPeer) Close() error {
	return errors.Join(p.client.CloseSession(context.Background()), p.stop())
}

func (p *serverPeer) stop() error { return errors.Join(p.server.Stop(), <-p.stopped) }

// immudbSQL is the same server, asked in its SQL.
type immudbSQL struct{ server *serverPeer }

func openImmudbSQL(ctx context.Context, dir string) (*immudbSQL, error) {
	p, err := openImmudbServer(ctx, dir)
	if err != nil {
		return nil, err
	}
	return &immudbSQL{p}, nil
}

// Do implements [Relational].
func (p *immudbSQL) Do(ctx context.Context, text string, args ...any) (int, error) {
	text = strings.NewReplacer("$", "@p", "VARCHAR(30)", "VARCHAR[30]").Replace(text) // its own words
	params := map[string]any{}
	for i, a := range args {
		params[fmt.Sprint("p", i+1)] = a
	}
	if !strings.HasPrefix(text, "SELECT") {
		_, err := p.server.client.SQLExec(ctx, text, params)
		return 0, err
	}
	rows, err := p.server.client.SQLQueryReader(ctx, text, params)
	if err != nil {
		return 0, err
	}
	n := 0
	for rows.Next() {
		if _, err := rows.Read(); err != nil {
			return n, errors.Join(err, rows.Close())
		}
		n++
	}
	return n, rows.Close()
}

func (p *immudbSQL) Close() error { return p.server.Close() }
