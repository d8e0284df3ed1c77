package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"

	"graven/internal/server"
)

// sqlServer is a connection to a server in processes of its own.
type sqlServer struct {
	*pgPeer
	pid int // of the server if it is one process; otherwise 0
}

// Answer implements [BulkLoader].
func (p *sqlServer) Answer(ctx context.Context, text string) (string, error) {
	results, err := p.conn.PgConn().Exec(ctx, text).ReadAll()
	if err != nil || len(results[0].Rows) == 0 {
		return "", err
	}
	return string(bytes.Join(results[0].Rows[0], []byte(" "))), nil
}

// Copy implements [BulkLoader].
func (p *sqlServer) Copy(ctx context.Context, text string, rows io.Reader) error {
	_, err := p.conn.PgConn().CopyFrom(ctx, rows, text)
	return err
}

// PeakMemory implements [BulkLoader].
func (p *sqlServer) PeakMemory() (mb float64, known bool, err error) {
	if p.pid == 0 {
		return 0, false, nil
	}
	mb, err = peakMemoryIn(fmt.Sprintf("/proc/%d/status", p.pid))
	return mb, err == nil, err
}

// openGravenSQLNode runs graven serve, built from this tree, with its default settings.
func openGravenSQLNode(ctx context.Context, dir string) (*sqlServer, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	graven, err := buildGraven(ctx, dir)
	if err != nil {
		return nil, err
	}
	addresses, err := freeAddresses(2)
	if err != nil {
		return nil, err
	}
	token, tokenFile, store := server.NewToken(), filepath.Join(dir, "token"), filepath.Join(dir, "store")
	if err := errors.Join(os.WriteFile(tokenFile, []byte(token), 0o600), command(ctx, graven, "--store", store, "init")); err != nil {
		return nil, err
	}
	node, err := startProcess(exec.Command(graven, "--store", store, "serve", "--listen", addresses[0], "--sql-listen", addresses[1], "--token-file", tokenFile))
	if err != nil {
		return nil, err
	}
	nodes := &gravenNodes{processes: processes{node}, urls: []string{"http://" + addresses[0]}}
	if err := nodes.ready(ctx); err != nil {
		return nil, errors.Join(err, nodes.Close())
	}
	_, port, _ := net.SplitHostPort(addresses[1])
	conn, err := dialPostgres(ctx, fmt.Sprintf("host=127.0.0.1 port=%s user=admin password='%s' dbname=main sslmode=disable", port, token), nodes.Close)
	if err != nil {
		return nil, err
	}
	return &sqlServer{conn, node.cmd.Process.Pid}, nil
}
