package mesh_test

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/http"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"graven/internal/cluster/mesh"
	"graven/internal/testkit/speed"
	"graven/internal/testkit/tally"
)

// TestThree has every node hear every other one, under its own name.
func TestThree(t *testing.T) {
	ca := newAuthority(t)
	a, b, c := start(t, 1, ca.identity(t, "a"), nil), start(t, 2, ca.identity(t, "b"), nil), start(t, 3, ca.identity(t, "c"), nil)
	introduce(a, b, c)
	for _, from := range []*node{a, b, c} {
		for _, to := range []*node{a, b, c} {
			if from != to {
				to.hears(t, from, "from "+from.name+" to "+to.name)
			}
		}
	}
	if s := a.status(t, b); len(a.Peers()) != 2 || !s.Connected || !s.Incoming || s.Protocol != 1 || s.Problem != "" || s.Heard.IsZero() {
		t.Errorf("a knows %+v", a.Peers())
	}
}

// TestManyFrames sends 100,000 frames through a mesh, and as many through a bare connection.
func TestManyFrames(t *testing.T) {
	tally.FromCI(t)
	sendManyFrames(t)
}

func BenchmarkManyFrames(b *testing.B) { speed.Run(b, sendManyFrames) }

func sendManyFrames(t testing.TB) {
	const many = 100_000
	ca := newAuthority(t)
	var next uint64
	done := make(chan error, 1)
	a := start(t, 1, ca.identity(t, "a"), func(o *mesh.Options) { o.QueueFrames = many })
	b := start(t, 2, ca.identity(t, "b"), func(o *mesh.Options) {
		o.Receive = func(from mesh.NodeID, frame []byte) {
			if i := binary.BigEndian.Uint64(frame); i != next || len(frame) != 8 {
				select {
				case done <- fmt.Errorf("frame %d came in place of %d", i, next):
				default:
				}
			}
			if next++; next == many {
				done <- nil
			}
		}
	})
	introduce(a, b)
	eventually(t, "connected", func() bool { return a.status(t, b).Connected })
	began := time.Now()
	for i := range uint64(many) {
		a.Send(2, numbered(i))
	}
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	took := time.Since(began)
	if s := a.status(t, b); s.SentFrames != many || s.SentBytes != 8*many || s.Dropped != 0 || s.QueuedFrames != 0 {
		t.Errorf("after %d frames the status is %+v", many, s)
	}

	bare := bareFrames(t, many)
	ratio := float64(took) / float64(bare)
	t.Logf("%d frames of 8 bytes took %.2f times as long as the same writes over a bare TLS connection", many, ratio)
	speed.AtMost(t, "sending frames, which should be batched,", took, 5*bare)
}

// bareFrames measures a TLS connection with one write for each frame and its header.
func bareFrames(t testing.TB, many int) time.Duration {
	ca := newAuthority(t)
	cert, key := ca.issue(t, "bare", time.Now())
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		t.Fatal(err)
	}
	listener, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: []tls.Certificate{pair}})
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	read := make(chan int64, 1)
	go func() {
		conn, err := listener.Accept()
		if err != nil {
			read <- 0
			return
		}
		defer conn.Close()
		n, _ := io.Copy(io.Discard, conn)
		read <- n
	}()
	conn, err := tls.Dial("tcp", listener.Addr().String(), &tls.Config{InsecureSkipVerify: true}) // only its speed counts
	if err != nil {
		t.Fatal(err)
	}
	began := time.Now()
	for range many {
		if _, err := conn.Write(make([]byte, 40)); err != nil {
			t.Fatal(err)
		}
	}
	conn.Close()
	if n := <-read; n != int64(many)*40 {
		t.Fatalf("%d bytes came over the bare connection, not %d", n, many*40)
	}
	return time.Since(began)
}

// TestSizes sends frames of all sizes, one of them larger than the whole queue may be.
func TestSizes(t *testing.T) {
	tally.FromCI(t)
	ca := newAuthority(t)
	type sum struct {
		size int
		hash [32]byte
	}
	got := make(chan sum, 100)
	a := start(t, 1, ca.identity(t, "a"), func(o *mesh.Options) { o.QueueBytes = 16 << 20 })
	b := start(t, 2, ca.identity(t, "b"), func(o *mesh.Options) {
		o.Receive = func(_ mesh.NodeID, frame []byte) { got <- sum{len(frame), sha256.Sum256(frame)} }
	})
	introduce(a, b)
	for _, size := range []int{0, 1, 31, 32, 33, 64<<10 - 32, 64 << 10, 1<<20 + 1, 5 << 20, 0, 40 << 20, 7} {
		frame := make([]byte, size)
		for i := range frame {
			frame[i] = byte(i * 7 >> 3)
		}
		eventually(t, "room for the next frame", func() bool { return a.status(t, b).QueuedBytes == 0 })
		a.Send(2, frame)
		if s := <-got; s != (sum{size, sha256.Sum256(frame)}) {
			t.Fatalf("a frame of %d bytes came as one of %d, or changed", size, s.size)
		}
	}
}

// TestMoves restarts a peer on another port.
func TestMoves(t *testing.T) {
	ca := newAuthority(t)
	a, b := start(t, 1, ca.identity(t, "a"), nil), start(t, 2, ca.identity(t, "b"), nil)
	introduce(a, b)
	b.hears(t, a, "before")
	b.Close()
	eventually(t, "a notices", func() bool { return !a.status(t, b).Connected })
	before := a.status(t, b).Dropped
	a.Send(2, []byte("of no use later"))
	eventually(t, "a drops what it cannot send", func() bool { s := a.status(t, b); return s.Dropped == before+1 && s.QueuedFrames == 0 })
	b = start(t, 2, ca.identity(t, "b"), nil)
	introduce(a, b)
	b.hears(t, a, "after")
	a.hears(t, b, "and back")
}

// TestRequests asks a peer for things.
func TestRequests(t *testing.T) {
	ca := newAuthority(t)
	a := start(t, 1, ca.identity(t, "a"), nil)
	b := start(t, 2, ca.identity(t, "b"), func(o *mesh.Options) {
		o.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			from, ok := mesh.PeerOf(r.Context())
			body, _ := io.ReadAll(r.Body)
			fmt.Fprintf(w, "%s %s %s from %d %v", r.Method, r.URL.Path, body, from, ok)
		})
	})
	introduce(a, b)
	// A first attempt may reach b before it knows a, and requests do not wait for the second.
	eventually(t, "connected", func() bool { return a.status(t, b).Connected })
	answer, err := a.Client(2).Post("https://peer/some/file", "text/plain", strings.NewReader("please"))
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	if text, err := io.ReadAll(answer.Body); err != nil || string(text) != "POST /some/file please from 1 true" {
		t.Errorf("b answers %q, %v", text, err)
	}
	if _, ok := mesh.PeerOf(t.Context()); ok {
		t.Error("a context of no request has a peer")
	}
	if _, err := a.Client(7).Get("https://peer/"); err == nil || !strings.Contains(err.Error(), "node 7 is not a known peer") {
		t.Errorf("a request to a node that nobody named: %v", err)
	}
	b.Close()
	eventually(t, "a notices", func() bool { return !a.status(t, b).Connected })
	if _, err := a.Client(2).Get("https://peer/"); err == nil || !strings.Contains(err.Error(), "node 2 (b at "+b.address+") cannot be reached") {
		t.Errorf("a request to a node that is down: %v", err)
	}
}

// TestSlowPeer has a peer that takes one frame and then no more.
func TestSlowPeer(t *testing.T) { synctest.Test(t, testSlowPeer) }

func testSlowPeer(t *testing.T) {
	const room = 4 << 20
	ca := newAuthority(t)
	stuck, free := make(chan struct{}), make(chan struct{})
	network := new(memory)
	a := network.start(t, 1, ca.identity(t, "a"), func(o *mesh.Options) { o.QueueBytes, o.Quiet = room, 400*time.Millisecond })
	b := network.start(t, 2, ca.identity(t, "b"), func(o *mesh.Options) {
		taken := 0
		o.Receive = func(mesh.NodeID, []byte) {
			if taken++; taken == 1 {
				close(stuck)
				<-free
			}
		}
		o.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { _, _ = io.Copy(w, r.Body) })
	})
	t.Cleanup(func() { close(free) }) // before b is closed
	c := network.start(t, 3, ca.identity(t, "c"), nil)
	introduce(a, b, c)
	a.Send(2, []byte("stop here"))
	<-stuck
	began := a.status(t, b).Since
	frame := make([]byte, 64<<10)
	for range 10 * room / len(frame) {
		a.Send(2, frame)
		if s := a.status(t, b); s.QueuedBytes > room {
			t.Fatalf("%d bytes wait for a peer; at most %d may", s.QueuedBytes, room)
		}
	}
	c.hears(t, a, "others are not concerned")
	if s := a.status(t, b); s.Dropped == 0 || s.QueuedFrames == 0 {
		t.Errorf("after ten times what fits, the status is %+v", s)
	}

	// Requests to the slow peer find their way past the frames, and the connection stays.
	large := strings.Repeat("0123456789abcdef", 1<<17)
	answer, err := a.Client(2).Post("https://peer/", "text/plain", strings.NewReader(large))
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	if text, err := io.ReadAll(answer.Body); err != nil || string(text) != large {
		t.Errorf("%d of %d bytes came back, %v", len(text), len(large), err)
	}
	eventually(t, "more than Quiet has gone by", func() bool { return time.Since(began) > time.Second })
	if s := a.status(t, b); !s.Connected || !s.Since.Equal(began) || s.RoundTrip == 0 {
		t.Errorf("a peer that is slow but there: %+v", s)
	}
}

// TestDeadPeer cuts a connection without a word, as a machine does that lost its power.
func TestDeadPeer(t *testing.T) { synctest.Test(t, testDeadPeer) }

func testDeadPeer(t *testing.T) {
	ca := newAuthority(t)
	network := new(memory)
	a := network.start(t, 1, ca.identity(t, "a"), func(o *mesh.Options) { o.Quiet = 300 * time.Millisecond })
	b, c := network.start(t, 2, ca.identity(t, "b"), func(o *mesh.Options) { o.Quiet = 300 * time.Millisecond }), network.start(t, 3, ca.identity(t, "c"), nil)
	wire := newWire(t, network, b.address)
	introduce(a, b, c)
	a.SetPeer(2, wire.address, "b")
	b.hears(t, a, "before")
	wire.cut()
	eventually(t, "a gives the connection up", func() bool { return !a.status(t, b).Connected })
	if s := a.status(t, b); !strings.Contains(s.Problem, "no response for 300ms") {
		t.Errorf("the problem is %q", s.Problem)
	}
	eventually(t, "b gives it up too", func() bool { return !b.status(t, a).Incoming })
	c.hears(t, a, "others are not concerned")
	wire.mend()
	b.hears(t, a, "after")
}

// wire is a network that can stop to carry without closing anything.
type wire struct {
	address string
	open    chan chan struct{} // holds one: closed while bytes pass
}

func newWire(t *testing.T, network *memory, to string) *wire {
	listener := network.Listen()
	w := &wire{address: listener.Addr().String(), open: make(chan chan struct{}, 1)}
	w.open <- make(chan struct{})
	w.mend()
	ctx, cancel := context.WithCancel(context.Background())
	t.Cleanup(func() { cancel(); listener.Close() })
	carry := func(to, from net.Conn) {
		defer to.Close()
		for b := make([]byte, 4096); ; {
			n, err := from.Read(b)
			open := <-w.open
			w.open <- open
			select {
			case <-open:
			case <-ctx.Done():
				return
			}
			if _, failed := to.Write(b[:n]); err != nil || failed != nil {
				return
			}
		}
	}
	go func() {
		for {
			near, err := listener.Accept()
			if err != nil {
				return
			}
			far, err := network.Dial(ctx, "tcp", to)
			if err != nil {
				near.Close()
				continue
			}
			go carry(near, far)
			go carry(far, near)
		}
	}()
	return w
}

func (w *wire) cut() { <-w.open; w.open <- make(chan struct{}) }

func (w *wire) mend() { open := <-w.open; close(open); w.open <- open }

// TestCloseLeavesNothing closes meshes that are connected, calling, and being called.
func TestCloseLeavesNothing(t *testing.T) {
	ours := func() string {
		all := make([]byte, 1<<20)
		var left []string
		for stack := range strings.SplitSeq(string(all[:runtime.Stack(all, true)]), "\n\n") {
			if strings.Contains(stack, "net/http") || strings.Contains(stack, "mesh.(*") || strings.Contains(stack, "crypto/tls") {
				left = append(left, stack)
			}
		}
		return strings.Join(left, "\n\n")
	}
	eventually(t, "earlier tests are gone", func() bool { return ours() == "" })
	ca := newAuthority(t)
	asked := make(chan struct{})
	a := start(t, 1, ca.identity(t, "a"), nil)
	b := start(t, 2, ca.identity(t, "b"), func(o *mesh.Options) {
		o.Handler = http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { close(asked); <-r.Context().Done() })
	})
	introduce(a, b)
	a.SetPeer(3, "127.0.0.1:1", "nobody")
	b.hears(t, a, "one way")
	a.hears(t, b, "the other way")
	failed := make(chan error, 1)
	go func() {
		answer, err := a.Client(2).Get("https://peer/")
		if err == nil {
			answer.Body.Close()
		}
		failed <- err
	}()
	<-asked
	if ours() == "" {
		t.Fatal("goroutines are not found while there are some")
	}
	a.Close()
	b.Close()
	if err := <-failed; err == nil {
		t.Error("a request outlived the mesh")
	}
	eventually(t, "all goroutines end", func() bool { return ours() == "" })
	a.Send(2, []byte("to nobody"))
	a.SetPeer(4, "127.0.0.1:1", "late")
	if len(a.Peers()) != 2 {
		t.Errorf("a closed mesh takes peers: %+v", a.Peers())
	}
	a.Close() // once more does no harm
}
