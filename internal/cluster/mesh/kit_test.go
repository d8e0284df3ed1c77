package mesh_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/binary"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"graven/internal/cluster/mesh"
	"graven/internal/testkit/memnet"
)

var thisCluster = [16]byte{0: 0xc1, 15: 0x01}

// authority issues certificates for a test.
type authority struct{ cert, key []byte }

func newAuthority(t testing.TB) authority {
	t.Helper()
	cert, key, err := mesh.NewAuthority(rand.Reader, time.Now(), thisCluster)
	if err != nil {
		t.Fatal(err)
	}
	return authority{cert, key}
}

func (a authority) issue(t testing.TB, name string, from time.Time, addresses ...string) (cert, key []byte) {
	t.Helper()
	cert, key, err := mesh.Issue(rand.Reader, from, a.cert, a.key, 0, name, addresses, 24*time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	return cert, key
}

func (a authority) identity(t testing.TB, name string) mesh.Identity {
	t.Helper()
	cert, key := a.issue(t, name, time.Now())
	return identity(t, cert, key, a.cert)
}

func identity(t testing.TB, cert, key, authorities []byte) mesh.Identity {
	t.Helper()
	i, err := mesh.NewIdentity(cert, key, authorities)
	if err != nil {
		t.Fatal(err)
	}
	return i
}

// node is a mesh with what it received and logged.
type node struct {
	*mesh.Mesh
	id      mesh.NodeID
	name    string
	address string
	frames  chan frame
	log     *logbook
}

type frame struct {
	from mesh.NodeID
	text string
}

// start begins a node; change may change its options, or be nil.
func start(t testing.TB, id mesh.NodeID, who mesh.Identity, change func(*mesh.Options)) *node {
	t.Helper()
	return startSpeaking(t, id, who, 1, 1, change)
}

func startSpeaking(t testing.TB, id mesh.NodeID, who mesh.Identity, lowest, highest uint16, change func(*mesh.Options)) *node {
	t.Helper()
	n := &node{id: id, name: who.Name(), frames: make(chan frame, 1000), log: &logbook{}}
	o := mesh.Options{
		Cluster: thisCluster, Node: id, Identity: who,
		Receive: func(from mesh.NodeID, b []byte) { n.frames <- frame{from, string(b)} },
		Logger:  slog.New(slog.NewTextHandler(io.MultiWriter(n.log, t.Output()), nil)),
		Retry:   100 * time.Millisecond,
	}
	if change != nil {
		change(&o)
	}
	var err error
	if o.Listener == nil {
		if o.Listener, err = net.Listen("tcp", "127.0.0.1:0"); err != nil {
			t.Fatal(err)
		}
	}
	n.address = o.Listener.Addr().String()
	if n.Mesh, err = mesh.ListenSpeaking(o, lowest, highest); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { n.Close() })
	return n
}

// introduce makes all nodes peers of each other.
func introduce(nodes ...*node) {
	for _, n := range nodes {
		for _, other := range nodes {
			n.SetPeer(other.id, other.address, other.name)
		}
	}
}

// hears sends a frame again and again, as Raft does, until it has come.
func (n *node) hears(t testing.TB, from *node, text string) {
	t.Helper()
	again := time.NewTicker(20 * time.Millisecond)
	defer again.Stop()
	for end := time.After(10 * time.Second); ; {
		select {
		case f := <-n.frames:
			if f == (frame{from.id, text}) {
				return
			}
		case <-again.C:
			from.Send(n.id, []byte(text))
		case <-end:
			t.Fatalf("%s did not hear %q from %s within 10 seconds; there the peers are %+v", n.name, text, from.name, from.Peers())
		}
	}
}

// status is what a node knows of a peer.
func (n *node) status(t testing.TB, of *node) mesh.PeerStatus {
	t.Helper()
	for _, s := range n.Peers() {
		if s.ID == of.id {
			return s
		}
	}
	t.Fatalf("%s does not know node %d", n.name, of.id)
	panic("not reached")
}

// eventually waits for something that is to become true soon.
func eventually(t testing.TB, what string, is func() bool) {
	t.Helper()
	for end := time.Now().Add(10 * time.Second); !is(); time.Sleep(2 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("%s: not after 10 seconds", what)
		}
	}
}

// logbook keeps what was logged.
type logbook struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *logbook) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

// says waits for a line with all these words.
func (l *logbook) says(t testing.TB, words ...string) {
	t.Helper()
	eventually(t, "a line in the log with "+strings.Join(words, ", "), func() bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		for line := range strings.Lines(l.text.String()) {
			all := true
			for _, w := range words {
				all = all && strings.Contains(line, w)
			}
			if all {
				return true
			}
		}
		return false
	})
}

func numbered(i uint64) []byte { return binary.BigEndian.AppendUint64(nil, i) }

// memory is a network for tests of timeouts, which run in a synctest bubble.
type memory struct{ memnet.Network }

func (m *memory) start(t *testing.T, id mesh.NodeID, who mesh.Identity, change func(*mesh.Options)) *node {
	t.Helper()
	t.Cleanup(func() { time.Sleep(time.Second) }) // the clock stops with the test, so let the last reads return
	return start(t, id, who, func(o *mesh.Options) {
		o.Listener, o.Dial = m.Listen(), m.dial
		if change != nil {
			change(o)
		}
	})
}

func (m *memory) dial(ctx context.Context, network, address string) (net.Conn, error) {
	c, err := m.Dial(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return distant{c}, nil
}

// distant gives round trips a duration in fake time.
type distant struct{ net.Conn }

func (c distant) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if err == nil {
		time.Sleep(time.Microsecond)
	}
	return n, err
}
