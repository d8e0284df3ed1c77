package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5"

	"graven/internal/engine/base"
	"graven/internal/sql"
	"graven/internal/sql/wire"
)

// pgPeer is a connection of pgx over the loopback interface.
type pgPeer struct {
	conn *pgx.Conn
	stop func() error // the server
}

func dialPostgres(ctx context.Context, address string, stop func() error) (*pgPeer, error) {
	conn, err := pgx.Connect(ctx, address)
	if err != nil {
		return nil, errors.Join(err, stop())
	}
	return &pgPeer{conn, stop}, nil
}

// Do implements [Relational].
func (p *pgPeer) Do(ctx context.Context, text string, args ...any) (n int, err error) {
	rows, err := p.conn.Query(ctx, text, args...)
	if err != nil {
		return 0, err
	}
	for rows.Next() {
		n++
	}
	return n, rows.Err()
}

func (p *pgPeer) Close() error { return errors.Join(p.conn.Close(context.Background()), p.stop()) }

// openGravenSQL is a store with its SQL server in this process.
func openGravenSQL(ctx context.Context, dir string) (*pgPeer, error) {
	store, err := openGraven(base.Options{})(ctx, dir)
	if err != nil {
		return nil, err
	}
	db, err := sql.Open(sql.Vault{Vault: store.vault}, sql.Options{Rand: rand.Reader, Now: time.Now})
	if err != nil {
		return nil, errors.Join(err, store.Close())
	}
	const secret = "sixteen letters!"
	s := wire.New(wire.Options{
		Enter: func(_ context.Context, _, user, _ string) (*wire.Guest, error) {
			return &wire.Guest{DB: db, Actor: user, May: func(context.Context, sql.Need) error { return nil }}, nil
		},
		Secret: func(string) (string, bool) { return secret, true },
		Logger: slog.New(slog.DiscardHandler),
	})
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, errors.Join(err, store.Close())
	}
	done := make(chan error, 1)
	go func() { done <- s.Serve(context.WithoutCancel(ctx), l) }()
	return dialPostgres(ctx, fmt.Sprintf("host=127.0.0.1 port=%d user=admin password='%s' dbname=main sslmode=disable", l.Addr().(*net.TCPAddr).Port, secret), func() error {
		err := l.Close()
		s.Close()
		return errors.Join(err, <-done, store.Close())
	})
}

// openPostgres runs the PostgreSQL of this machine, as a user who is not root, which it demands.
func openPostgres(ctx context.Context, dir string) (*sqlServer, error) {
	return startPostgres(ctx, dir)
}

// startPostgres is openPostgres with more arguments for the server.
func startPostgres(ctx context.Context, dir string, settings ...string) (*sqlServer, error) {
	found, _ := filepath.Glob("/usr/lib/postgresql/*/bin/postgres")
	if len(found) == 0 {
		return nil, errors.New("there is no PostgreSQL here: install the package postgresql")
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	who := &syscall.SysProcAttr{}
	if os.Getuid() == 0 {
		u, err := user.Lookup("postgres")
		if err != nil {
			return nil, err
		}
		uid, _ := strconv.Atoi(u.Uid)
		gid, _ := strconv.Atoi(u.Gid)
		who.Credential = &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}
		work := filepath.Dir(filepath.Dir(dir)) // this run's own folder, which nobody else may enter
		if err := errors.Join(os.Chown(dir, uid, gid), os.Chmod(work, 0o711)); err != nil {
			return nil, err
		}
	}
	as := func(name string, args ...string) *exec.Cmd {
		cmd := exec.Command(filepath.Join(filepath.Dir(found[len(found)-1]), name), args...)
		cmd.Dir, cmd.SysProcAttr = dir, who
		return cmd
	}
	data := filepath.Join(dir, "data")
	if out, err := as("initdb", "-D", data, "-A", "trust", "-U", "postgres", "--locale=C", "--encoding=UTF8").CombinedOutput(); err != nil {
		return nil, fmt.Errorf("initdb: %w: %s", err, out)
	}
	free, err := freeAddresses(1)
	if err != nil {
		return nil, err
	}
	port := free[0][strings.LastIndexByte(free[0], ':')+1:]
	server, err := startProcess(as("postgres", append([]string{"-D", data, "-k", dir, "-h", "127.0.0.1", "-p", port}, settings...)...))
	if err != nil {
		return nil, err
	}
	address := "host=127.0.0.1 port=" + port + " user=postgres dbname=postgres sslmode=disable"
	for range 2400 { // two minutes, for a busy machine
		conn, err := pgx.Connect(ctx, address)
		if err == nil {
			_ = conn.Close(ctx)
			break
		}
		time.Sleep(50 * time.Millisecond)
	}
	conn, err := dialPostgres(ctx, address, func() error { return stopPostgres(server) })
	if err != nil {
		return nil, err
	}
	return &sqlServer{pgPeer: conn}, nil
}

// stopPostgres asks for an immediate shutdown. After a kill, the server's shared memory would stay allocated.
func stopPostgres(server *process) error {
	if err := errors.Join(server.cmd.Process.Signal(syscall.SIGQUIT), server.cmd.Wait()); err != nil {
		return errors.Join(fmt.Errorf("stopping PostgreSQL: %w", err), lastLines(server.complaint.String()))
	}
	return nil
}
