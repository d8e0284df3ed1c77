package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/jackc/pgx/v5"
)

const eventStream = "audit"

// gravenEvents is one process of graven serve that takes events over HTTP, and the command that searches them.
type gravenEvents struct {
	processes // empty while the server is stopped
	node      *gravenNodes
	serve     []string // the server's command line
	store     string
	shell     shell
	client    *http.Client
}

func openGravenEvents(ctx context.Context, dir string) (*gravenEvents, error) {
	s, err := newShell(dir)
	if err != nil {
		return nil, err
	}
	node, err := openGravenNodes(1, false)(ctx, s.dir)
	if err != nil {
		return nil, err
	}
	serve := node.processes[0].cmd.Args
	s.graven = serve[0]
	return &gravenEvents{
		processes: node.processes, node: node, serve: serve, store: filepath.Join(s.dir, "n0"), shell: s,
		client: &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: eventLoaders, WriteBufferSize: 64 << 10}},
	}, nil
}

// PrepareEvents implements [EventSink].
func (p *gravenEvents) PrepareEvents(from, to uint64) eventWrite {
	return p.post(eventLines(from, to))
}

func (p *gravenEvents) post(body []byte) eventWrite {
	return func(ctx context.Context) error {
		r, err := http.NewRequestWithContext(ctx, http.MethodPost, p.node.urls[0]+"/events/main/"+eventStream, bytes.NewReader(body))
		if err != nil {
			return err
		}
		r.Header.Set("Authorization", "Bearer "+p.node.token)
		r.Header.Set("Content-Type", "application/x-ndjson")
		reply, err := p.client.Do(r)
		if err != nil {
			return err
		}
		defer reply.Body.Close()
		text, err := io.ReadAll(reply.Body)
		if reply.StatusCode != http.StatusOK {
			return fmt.Errorf("POST %s: %s: %.1000s", r.URL, reply.Status, text)
		}
		return err
	}
}

// CountEvents implements [EventSink], by a verified search through the server.
func (p *gravenEvents) CountEvents(ctx context.Context) (uint64, error) {
	out, _, err := p.search(ctx, true, "--count")
	if err != nil {
		return 0, err
	}
	return strconv.ParseUint(strings.TrimSpace(out), 10, 64)
}

// search runs graven events search, on the store or through the server.
func (p *gravenEvents) search(ctx context.Context, remote bool, flags ...string) (string, cost, error) {
	target := []string{"--store", p.store}
	if remote {
		key := filepath.Join(p.store, "vaults", "main", "meta", "keys", "pub", "log.vkey")
		target = []string{"--server", p.node.urls[0], "--token-file", filepath.Join(p.shell.dir, "token"), "--vkey", "@" + key}
	}
	return p.shell.measure(ctx, p.shell.graven, slices.Concat([]string{"events", "search", eventStream}, target, flags), "")
}

// stop ends the server cleanly, or kills it when ctx ends.
func (p *gravenEvents) stop(ctx context.Context) error {
	server := p.processes[0]
	p.client.CloseIdleConnections()
	if err := server.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		return err
	}
	p.processes = nil
	defer context.AfterFunc(ctx, func() { _ = server.cmd.Process.Kill() })() // Wait reports it
	if err := server.cmd.Wait(); err != nil {
		return errors.Join(fmt.Errorf("stopping the server: %w", err), lastLines(server.complaint.String()))
	}
	return nil
}

// restart starts the server after a stop.
func (p *gravenEvents) restart(ctx context.Context) error {
	server, err := startProcess(exec.Command(p.serve[0], p.serve[1:]...))
	if err != nil {
		return err
	}
	p.processes = processes{server}
	return p.node.ready(ctx)
}

// setUp runs commands of graven on the store while the server is stopped.
func (p *gravenEvents) setUp(ctx context.Context, commands ...string) error {
	if err := p.stop(ctx); err != nil {
		return err
	}
	for _, command := range commands {
		if _, _, err := p.shell.measure(ctx, p.shell.graven, append(strings.Fields(command), "--store", p.store), ""); err != nil {
			return err
		}
	}
	return p.restart(ctx)
}

// postgresEvents is a PostgreSQL with a table of events, and a connection for each writer.
type postgresEvents struct {
	server *sqlServer
	idle   chan *pgx.Conn
}

func openPostgresEvents(ctx context.Context, dir string) (*postgresEvents, error) {
	server, err := startPostgres(ctx, dir, "-c", "synchronous_commit=on")
	if err != nil {
		return nil, err
	}
	p := &postgresEvents{server, make(chan *pgx.Conn, eventWriters)}
	if _, err := server.Answer(ctx, "CREATE TABLE events (time timestamptz, event jsonb); CREATE INDEX ON events (time)"); err != nil {
		return nil, errors.Join(err, p.Close())
	}
	for range eventWriters {
		conn, err := pgx.ConnectConfig(ctx, server.conn.Config())
		if err != nil {
			return nil, errors.Join(err, p.Close())
		}
		p.idle <- conn
	}
	return p, nil
}

// PrepareEvents implements [EventSink], by one COPY.
func (p *postgresEvents) PrepareEvents(from, to uint64) eventWrite {
	rows := make([]byte, 0, (to-from)*350)
	for n := from; n < to; n++ {
		rows = append(timeOfEvent(n).AppendFormat(rows, eventTime), '\t')
		rows = append(appendEvent(rows, n), '\n')
	}
	return func(ctx context.Context) error {
		conn := <-p.idle
		defer func() { p.idle <- conn }()
		_, err := conn.PgConn().CopyFrom(ctx, bytes.NewReader(rows), "COPY events FROM STDIN")
		return err
	}
}

// CountEvents implements [EventSink].
func (p *postgresEvents) CountEvents(ctx context.Context) (n uint64, err error) {
	err = p.server.conn.QueryRow(ctx, "SELECT count(*) FROM events").Scan(&n)
	return n, err
}

func (p *postgresEvents) Close() (err error) {
	for len(p.idle) > 0 {
		err = errors.Join(err, (<-p.idle).Close(context.Background()))
	}
	return errors.Join(err, p.server.Close())
}

// eventKeyPrefix begins the key of every event in a key-value store.
const eventKeyPrefix = eventStream + "/"

// commitEvents is [EventSink.PrepareEvents] for a key-value store. An event is an entry whose key has its time, which is unique.
func commitEvents(p Committer, from, to uint64) eventWrite {
	entries := make([]Entry, 0, to-from)
	for n := from; n < to; n++ {
		entries = append(entries, Entry{Key: timeOfEvent(n).AppendFormat([]byte(eventKeyPrefix), eventTime), Value: appendEvent(make([]byte, 0, 320), n)})
	}
	return func(ctx context.Context) error { return p.Commit(ctx, entries) }
}
