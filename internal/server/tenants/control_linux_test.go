package tenants

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// workerOf returns a worker's end of a control line that s serves for a tenant.
func workerOf(t *testing.T, s *Supervisor, tenant string) *Part {
	t.Helper()
	ours, f, err := newLine()
	if err != nil {
		t.Fatal(err)
	}
	theirs, err := connection(f)
	if err != nil {
		t.Fatal(err)
	}
	served := make(chan struct{})
	go func() {
		defer close(served)
		serveControl(line{ours}, new(atomic.Bool), func(ctx context.Context, network, address string) (net.Conn, error) {
			return s.connect(ctx, tenant, network, address)
		})
	}()
	p := &Part{control: newController(line{theirs}, time.Hour)}
	t.Cleanup(func() {
		_ = errors.Join(ours.Close(), theirs.Close())
		<-served
		<-p.control.gone
	})
	return p
}

// greeter listens, and sends a text to each client.
func greeter(t *testing.T, network, address, text string) string {
	t.Helper()
	l, err := net.Listen(network, address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			_, _ = io.WriteString(c, text)
			_ = c.Close()
		}
	}()
	return l.Addr().String()
}

// expect checks what a worker reads from an address, or the error that it gets.
func expect(t *testing.T, p *Part, network, address, want string) {
	t.Helper()
	var got []byte
	c, err := p.DialContext(t.Context(), network, address)
	if err == nil {
		defer c.Close()
		got, err = io.ReadAll(c)
	}
	if err != nil {
		got = []byte(err.Error())
	}
	if !strings.Contains(string(got), want) {
		t.Errorf("%s %s: got %q, expected %q", network, address, got, want)
	}
}

func TestWorkerReachesOnlyItsDestinations(t *testing.T) {
	witness, peer := greeter(t, "tcp", "127.0.0.1:0", "the witness"), greeter(t, "tcp", "127.0.0.1:0", "the peer")
	rules, err := ParseDestinations("acme=" + witness)
	tickets := t.TempDir()
	if err := errors.Join(err, os.Mkdir(filepath.Join(tickets, "beta"), 0o700)); err != nil {
		t.Fatal(err)
	}
	s := &Supervisor{
		Destinations: func() []Destination { return rules }, Settings: map[Setting]string{Ticket: tickets},
		ReadTicket: func(string) (Peers, error) { return Peers{Addresses: []string{peer}}, nil },
	}
	acme, beta := workerOf(t, s, "acme"), workerOf(t, s, "beta")
	expect(t, acme, "tcp", witness, "the witness")
	expect(t, acme, "tcp", peer, "--allow-connect acme="+peer)
	expect(t, acme, "udp", witness, "cannot connect over")
	expect(t, beta, "tcp", witness, "may not connect")
	expect(t, beta, "tcp", peer, "the peer")
	expect(t, workerOf(t, &Supervisor{}, "acme"), "tcp", witness, "may not connect")
}

func TestWorkerReachesOnlyItsSigner(t *testing.T) {
	dir, err := os.MkdirTemp("", "signers") // the path of a socket must be short
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	greeter(t, "unix", filepath.Join(dir, "acme"), "signer of acme")
	other := greeter(t, "unix", filepath.Join(dir, "beta"), "signer of beta")
	s := &Supervisor{Settings: map[Setting]string{Signer: dir}}
	expect(t, workerOf(t, s, "acme"), "unix", other, "signer of acme")
	gamma := workerOf(t, s, "gamma")
	expect(t, gamma, "unix", other, "has no socket")
	if err := os.Symlink(other, filepath.Join(dir, "gamma")); err != nil {
		t.Fatal(err)
	}
	expect(t, gamma, "unix", other, "each tenant needs its own")
	if _, err := s.entries("gamma"); err == nil {
		t.Error("a worker would be started with another tenant's signer")
	}
}

func TestWatchdog(t *testing.T) {
	const never = -1
	for name, c := range map[string]struct {
		heardEvery int           // ticks; 0: never
		cpu        time.Duration // used in each tick of a second
		working    bool
		killedAt   int
	}{
		"sends heartbeats late": {heardEvery: beats, killedAt: never},
		"stopped":               {killedAt: beats + 1},
		"deadlocked":            {cpu: 10 * time.Millisecond, killedAt: beats + 1},
		"computes":              {cpu: time.Second / 2, killedAt: beats*busyTimeouts + 1},
		"waits for its disk":    {working: true, killedAt: beats*busyTimeouts + 1},
	} {
		dog, killed := watchdog{tick: time.Second}, never
		for tick := 1; tick < 1000 && killed == never; tick++ {
			if dog.hangs(c.heardEvery > 0 && tick%c.heardEvery == 0, func() activity {
				return activity{cpu: time.Hour + time.Duration(tick)*c.cpu, working: c.working}
			}) {
				killed = tick
			}
		}
		if killed != c.killedAt {
			t.Errorf("%s: killed at tick %d, expected %d", name, killed, c.killedAt)
		}
	}
}
