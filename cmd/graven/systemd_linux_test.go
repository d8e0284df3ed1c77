package main

import (
	"crypto/rand"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"graven/cmd/graven/internal/cli"
	"graven/internal/testkit/proctest"
	"graven/internal/testkit/tally"
)

// serviceManager stands in for systemd. make test-systemd runs the real one.
type serviceManager struct {
	t          *testing.T
	socket     net.PacketConn
	reloadFile string
	service    *proctest.Process
}

func startManaged(t *testing.T, store string, args ...string) *serviceManager {
	socket, err := net.ListenPacket("unixgram", "@graven-test-"+rand.Text())
	cli.Must(err)
	t.Cleanup(func() { _ = socket.Close() })
	m := &serviceManager{t: t, socket: socket, reloadFile: filepath.Join(t.TempDir(), "result")}
	cmd := command(t, store, append(args, "-o", "json")...)
	cmd.Env = append(cmd.Env, "NOTIFY_SOCKET="+socket.LocalAddr().String(), "RELOAD_RESULT_FILE="+m.reloadFile)
	m.service = proctest.Start(t, cmd)
	return m
}

func (m *serviceManager) expect(state string) {
	m.t.Helper()
	cli.Must(m.socket.SetDeadline(time.Now().Add(proctest.Limit)))
	b := make([]byte, 4096)
	n, _, err := m.socket.ReadFrom(b)
	if err != nil || !strings.HasPrefix(string(b[:n]), state) {
		m.t.Fatalf("got %q, %v; expected %q\n%s", b[:n], err, state, m.service.Logged())
	}
}

// reload does what the units' ExecReload does.
func (m *serviceManager) reload() (result string) {
	cli.Must(os.Truncate(m.reloadFile, 0))
	cli.Must(m.service.Process.Signal(syscall.SIGHUP))
	m.service.Await(m.t, func() error {
		if result = string(readFile(m.t, m.reloadFile)); result == "" {
			return fmt.Errorf("%s is empty", m.reloadFile)
		}
		return nil
	})
	return result
}

func TestServicesReportStartAndReload(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	s := newScratchStore(t)
	dir, err := os.MkdirTemp("", "managed") // other users cannot enter t.TempDir
	cli.Must(err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	cli.Must(os.Chmod(dir, 0o755))
	file := filepath.Join(dir, "tls.pem")
	logs := saveFile(t, "logs", "log "+strings.Fields(s.ok("", "key"))[0]+"\nquorum none\n")
	for _, args := range [][]string{
		{"serve", "--drain", "0s"},
		{"serve", "--drain", "0s", "--tenants", t.TempDir()},
		{"witness", "--dir", t.TempDir(), "--name", "w", "--logs", logs},
		{"mirror", "--dir", t.TempDir(), "--name", "m", "--logs", logs},
	} {
		client := writeServerPEM(file, time.Hour)
		m := startManaged(t, s.dir, append(args, "--listen", "127.0.0.1:0", "--tls-cert", file, "--tls-key", file)...)
		m.expect("READY=1\nSTATUS=serving")
		var said struct{ URL string }
		m.service.Decode(t, &said)
		if result := m.reload(); result != "ok\n" {
			t.Errorf("%s: a reload of good files gives %q", args, result)
		}
		writeServerPEM(file, -time.Hour)
		if result := m.reload(); !strings.Contains(result, "has expired") {
			t.Errorf("%s: a reload of an expired certificate gives %q", args, result)
		}
		if err := handshakeWith(said.URL, client); err != nil {
			t.Errorf("%s: %v", args, err)
		}
		cli.Must(m.service.Stop())
	}
}

func TestFailedGatewayEndsManagedStart(t *testing.T) {
	t.Parallel()
	missing := filepath.Join(t.TempDir(), "tls.pem")
	m := startManaged(t, "", "serve", "--tenants", t.TempDir(), "--listen", "127.0.0.1:0", "--tls-cert", missing, "--tls-key", missing)
	err := m.service.Wait()
	if code := m.service.ProcessState.ExitCode(); code != cli.ExitNotFound && code != cli.ExitDenied { // the gateway may be another user
		t.Errorf("got %v, expected the gateway's exit code\n%s", err, m.service.Logged())
	}
}
