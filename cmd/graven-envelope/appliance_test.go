//go:build linux || darwin || freebsd

package main

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/envelope/wire"
)

// The socket's name is relative, because the path of a temporary folder may be too long for it.
const (
	applianceSocket = "channel.sock"
	serveAppliance  = "serve --appliance --listen 127.0.0.1:0 " + applianceSocket
)

// mockAppliance serves one connection at a time, as QEMU does. It shares no code with package link.
// A request for the key "end", "garble" or "hang" makes it do that.
type mockAppliance struct {
	greeting string        // the answer to a start, with NONCE for its nonce
	runs     chan struct{} // gets a value for each start
	stops    atomic.Int32
	value    []byte // of the last put
	powerOff func()
}

const started = "stale\xfeended earlier\n\xfestarted 1 NONCE\n"

func escapedFrame(id uint32, m wire.Message) string {
	return strings.ReplaceAll(string(wire.Append(nil, id, m)), "\xfe", "\xfe\x00")
}

func bootHealthyMock(t *testing.T) *mockAppliance {
	return bootMock(t, started+escapedFrame(0, &wire.Data{}))
}

func bootMock(t *testing.T, greeting string) *mockAppliance {
	a := &mockAppliance{greeting: greeting, runs: make(chan struct{}, 100)}
	listener := must(net.Listen("unix", applianceSocket))
	power, cut := context.WithCancel(context.Background())
	var serving sync.WaitGroup
	serving.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			context.AfterFunc(power, func() { _ = conn.Close() })
			a.serve(conn)
		}
	})
	a.powerOff = sync.OnceFunc(func() {
		must(0, listener.Close())
		cut()
		serving.Wait()
	})
	t.Cleanup(a.powerOff)
	return a
}

type unescaper struct{ in *bufio.Reader }

func (u unescaper) Read(p []byte) (int, error) {
	n, err := u.in.Read(p[:1])
	if bytes.Equal(p[:n], []byte{0xfe}) {
		_, err = u.in.Discard(1)
	}
	return n, err
}

// serve returns when the connection has ended.
func (a *mockAppliance) serve(conn net.Conn) {
	in := bufio.NewReader(conn)
	notice, err := in.ReadString('\n')
	nonce := strings.TrimSpace(strings.TrimPrefix(notice, "\xfestart "))
	a.runs <- struct{}{}
	for out := strings.ReplaceAll(a.greeting, "NONCE", nonce); err == nil; {
		_, _ = io.WriteString(conn, out) // the next read fails too
		var id uint32
		var request wire.Message
		id, request, err = wire.Read(unescaper{in})
		out = a.answer(id, request)
	}
}

func (a *mockAppliance) answer(id uint32, request wire.Message) string {
	var key []byte
	var reply wire.Message = &wire.Data{}
	switch m := request.(type) {
	case *wire.Commit:
		key, a.value, reply = m.Ops[0].Key, m.Ops[0].Value, &wire.Receipt{Seq: 2, Size: 4}
	case *wire.Get:
		key, reply = m.Key, &wire.Value{Seq: 2, Size: uint64(len(a.value)), Bytes: a.value}
	case *wire.Stop:
		a.stops.Add(1)
		return escapedFrame(id, reply) + "\xfeended the guest has returned\n"
	}
	switch string(key) {
	case "end":
		return escapedFrame(id, reply)[:12] + "\xfeended out of memory\n"
	case "garble":
		return "\xff\xff\xff\xff"
	case "hang":
		return ""
	}
	return escapedFrame(id, reply)
}

// attach runs a server in this process. terminate does what SIGTERM does, and expects the exit code 0.
func attach(t *testing.T, flags ...string) (s *server, terminate func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	out, stdout := io.Pipe()
	exited := make(chan int, 1)
	go func() {
		defer stdout.Close()
		exited <- run(ctx, append(strings.Fields(serveAppliance), flags...), stdout, t.Output())
	}()
	terminate = sync.OnceFunc(func() {
		cancel()
		if code := <-exited; code != 0 {
			t.Errorf("the server's exit code is %d", code)
		}
	})
	t.Cleanup(terminate)
	s = &server{}
	if _, err := fmt.Fscanf(bufio.NewReader(out), "url %s\ntoken %s\n", &s.url, &s.token); err != nil {
		t.Fatalf("the server did not start: %v", err)
	}
	return s, terminate
}

func (s *server) expect(t *testing.T, method, key, body string, status int, says string) {
	t.Helper()
	if got, text := s.do(method, "/values/main/"+key, s.token, body); got != status || !strings.Contains(text, says) {
		t.Fatalf("%s %s: %d %.300q, expected %d with %.80q", method, key, got, text, status, says)
	}
}

func TestApplianceIsServed(t *testing.T) {
	t.Chdir(t.TempDir())
	a := bootHealthyMock(t)
	s, terminate := attach(t)
	value := strings.Repeat("\xfeended no\n\xfe\x00", 10_000)
	s.expect(t, "PUT", "k", value, 200, `"seq":2`)
	s.expect(t, "GET", "k", "", 200, value)
	(&server{url: s.url}).expect(t, "GET", "k", "", 401, "token")
	terminate()
	if len(a.runs) != 1 || a.stops.Load() != 1 {
		t.Errorf("the engine was started %d times and stopped %d times", len(a.runs), a.stops.Load())
	}
}

func TestApplianceGetsANewRunAfterAFailure(t *testing.T) {
	for key, says := range map[string]string{"end": "engine has ended: out of memory", "garble": "broke the protocol"} {
		for method, status := range map[string]int{"PUT": 504, "GET": 503} {
			t.Run(method+" "+key, func(t *testing.T) {
				t.Chdir(t.TempDir())
				a := bootHealthyMock(t)
				s, _ := attach(t)
				s.expect(t, method, key, "", status, says)
				s.expect(t, "PUT", "k", "", 200, "")
				if len(a.runs) != 2 {
					t.Errorf("the engine was started %d times", len(a.runs))
				}
			})
		}
	}
}

func TestApplianceThatIsSilentIsRestarted(t *testing.T) {
	t.Chdir(t.TempDir())
	a := bootHealthyMock(t)
	s, _ := attach(t, "--timeout", "10ms")
	<-a.runs
	s.expect(t, "PUT", "hang", "", 504, "did not answer within 10ms")
	<-a.runs
}

func TestApplianceGoesAwayAndComesBack(t *testing.T) {
	t.Chdir(t.TempDir())
	a := bootHealthyMock(t)
	s, terminate := attach(t)
	a.powerOff()
	s.expect(t, "GET", "k", "", 503, "appliance") // the server may notice only now
	s.expect(t, "PUT", "k", "", 503, "the appliance is not running")
	a = bootHealthyMock(t)
	<-a.runs
	s.expect(t, "PUT", "k", "", 200, "")
	a.powerOff()
	s.expect(t, "GET", "k", "", 503, "appliance")
	terminate()
}

// The timeout is longer than any run of the tests, so only the signal can end these waits.
func TestApplianceIsNotAwaitedAfterASignal(t *testing.T) {
	for name, greeting := range map[string]string{"booting": "", "opening its vault": started} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			a := bootMock(t, greeting)
			ctx, cancel := context.WithCancel(t.Context())
			exited := make(chan int)
			go func() { exited <- run(ctx, strings.Fields(serveAppliance+" --timeout 100h"), io.Discard, t.Output()) }()
			<-a.runs
			cancel()
			if code := <-exited; code != 130 {
				t.Errorf("the exit code is %d", code)
			}
		})
	}
}

func TestApplianceThatDoesNotOpen(t *testing.T) {
	t.Chdir(t.TempDir())
	failure := func(err error) string {
		return started + escapedFrame(0, wire.Fail(err)) + "\xfeended the vault cannot be opened\n"
	}
	for _, c := range []struct {
		greeting string
		code     int
		says     string
	}{
		{failure(base.ErrDamaged), 1, "damaged"},
		{failure(base.ErrInvalid), 2, "invalid"},
		{failure(base.ErrNotFound), 3, "not found"},
		{failure(base.ErrRefused), 4, "the newest store.img"},
		{failure(base.ErrReadOnly), 4, "belongs to its keys.img"}, // the key disk of another appliance
		{started + "\xfeended out of memory\n", 7, "out of memory"},
		{"\xfestarted 2 NONCE\n", 7, "use a server of the same release"},
	} {
		a := bootMock(t, c.greeting)
		expectCommand(t, serveAppliance, c.code, c.says)
		a.powerOff()
	}
}
