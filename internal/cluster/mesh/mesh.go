package mesh

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"
)

// NodeID is a node of the cluster. It is never used again for another, and never 0.
type NodeID uint64

// Options say who a node is and what it does with what arrives. Without a default are Cluster,
// Node, Identity, Listener and Receive.
type Options struct {
	// Cluster is the id of the cluster. Nodes of others are refused.
	Cluster  [16]byte
	Node     NodeID
	Identity Identity
	// Listener is where peers come in. The mesh closes it.
	Listener net.Listener
	// Dial makes the connections to peers, for a process that cannot create sockets itself. It must
	// return when its context ends. Nil: a [net.Dialer] does.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// Receive gets the frames of peers, in the order in which each sent them, and one at a time
	// for each peer. It must not keep the frame, and must return; as long as it does not, that
	// peer waits. A panic ends the process.
	Receive func(from NodeID, frame []byte)
	// Handler gets the requests of peers, except for the paths /frames and /hello; PeerOf tells
	// who asks. It must return soon after the context of a request ended. Nil: there is nothing
	// to ask for.
	Handler http.Handler
	// Stranger, if it is set, is told of a caller whose certificate is bound to an id that is no
	// peer's. It must not wait.
	Stranger func(id NodeID, name string)
	// Introduction, if it is set, returns what this node shows when it connects to a peer or asks whether it is there.
	// peerCalls says whether that peer's frames have a way to this node. Nil, or more than 32 KiB, shows nothing.
	Introduction func(peerCalls bool) []byte
	// Introduced gets the introductions of others. from is 0 for a caller that has a certificate of the cluster and is no
	// peer. That caller is refused all the same, and tries again. Neither function may wait.
	Introduced func(from NodeID, introduction []byte)
	// Bulk, if it is set, reports whether a request or its answer may be large. Such requests take a second connection,
	// so that frames and small requests do not wait behind them.
	Bulk func(*http.Request) bool
	// CheckRenewals ignores changed certificates that the peers would refuse: those of another node
	// or authority, and those that are not valid now.
	CheckRenewals bool
	// Logger hears of connections that come and go, and why some do not come. Nil: nobody does.
	Logger *slog.Logger

	// QueueFrames and QueueBytes bound what waits for each peer; 10,000 and 64 MiB if 0. A
	// single larger frame may wait alone.
	QueueFrames int
	QueueBytes  int64
	// Quiet is how long nothing may come back over a connection before it is given up; 4 s if 0.
	Quiet time.Duration
	// Retry is the longest pause before another attempt to reach a peer; 2 s if 0.
	Retry time.Duration
}

// Mesh is the connections of a node to its peers. It is safe for concurrent use.
type Mesh struct {
	o          Options
	speaks     span
	complaints *complaints
	server     *http.Server

	ctx    context.Context // of all that the mesh started
	cancel context.CancelFunc
	work   sync.WaitGroup // goroutines of peers, and requests of others; grows only while not closed
	conns  sync.WaitGroup // connections that others made
	served chan struct{}  // closed when no new connections come in

	mu      sync.Mutex
	closed  bool
	peers   map[NodeID]*peer    // as Set named them; never this node
	streams map[NodeID]*inbound // the newest stream of frames from each peer that has one
}

// Listen begins to receive peers. Those that may come, and to whom this node connects, are
// named with Set.
func Listen(o Options) (*Mesh, error) {
	return listen(o, span{lowest: lowestProtocol, highest: highestProtocol})
}

func listen(o Options, speaks span) (*Mesh, error) {
	switch {
	case o.Node == 0:
		return nil, errors.New("mesh: Options.Node must not be 0")
	case o.Identity.source == nil:
		return nil, errors.New("mesh: Options.Identity is empty: create one with LoadIdentity")
	case o.Listener == nil || o.Receive == nil:
		return nil, errors.New("mesh: Options.Listener and Options.Receive are required")
	case o.QueueFrames < 0 || o.QueueBytes < 0 || o.Quiet < 0 || o.Retry < 0:
		return nil, errors.New("mesh: a limit in Options is negative")
	}
	o.QueueFrames = cmp.Or(o.QueueFrames, 10_000)
	o.QueueBytes = cmp.Or(o.QueueBytes, 64<<20)
	o.Quiet = cmp.Or(o.Quiet, 4*time.Second)
	o.Retry = cmp.Or(o.Retry, 2*time.Second)
	if o.Dial == nil {
		o.Dial = new(net.Dialer).DialContext
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	m := &Mesh{
		o: o, speaks: speaks, complaints: newComplaints(o.Logger), served: make(chan struct{}),
		peers: map[NodeID]*peer{}, streams: map[NodeID]*inbound{},
	}
	m.ctx, m.cancel = context.WithCancel(context.Background())
	if s := o.Identity.source; o.CheckRenewals {
		s.mu.Lock()
		s.node = o.Node
		s.mu.Unlock()
	}
	m.work.Go(m.watchCertificates)
	m.server = m.newServer()
	go func() {
		defer close(m.served)
		if err := m.server.ServeTLS(o.Listener, "", ""); !errors.Is(err, http.ErrServerClosed) {
			o.Logger.Error("peers can no longer connect to this node; restart it", "reason", err)
		}
	}()
	return m, nil
}

// Peer describes another node.
type Peer struct {
	ID            NodeID
	Name, Address string
	// Former is the address that it had before. It is used while the peer does not answer at Address.
	Former string
	// Bound requires a certificate that [Issue] made for this id.
	Bound bool
}

// Set names a peer, or says where it is now. The name is that in its certificate, the
// address a host and a port. The mesh connects to it, and again whenever that ends. If nothing
// changed, or it is this node itself, nothing happens.
func (m *Mesh) Set(to Peer) {
	m.mu.Lock()
	defer m.mu.Unlock()
	id := to.ID
	old := m.peers[id]
	if m.closed || id == m.o.Node || id == 0 || old != nil && old.described() == to {
		return
	}
	if old != nil {
		old.cancel()
		if old.name != to.Name || old.bound != to.Bound {
			m.hangUp(id)
		}
	}
	p := newPeer(m, to)
	m.peers[id] = p
	m.work.Go(p.run)
}

// RemovePeer forgets a peer: it is no longer called, and refused when it calls.
func (m *Mesh) RemovePeer(id NodeID) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if p := m.peers[id]; p != nil {
		p.cancel()
		delete(m.peers, id)
		m.hangUp(id)
	}
}

// Send gives a peer a frame, and never waits. The frame must not be changed any more; it may be
// sent to others too. It is dropped if the peer is not known, and dropped and counted if its
// queue is full or it cannot be reached: who needs it there must notice that it did not come.
// What is sent while the mesh connects waits for how that ends.
func (m *Mesh) Send(to NodeID, frame []byte) {
	p := m.peer(to)
	if p == nil {
		return
	}
	if len(frame) > MaxFrame {
		m.complaints.tell("a frame is too large to be sent", p.name, fmt.Sprintf("it has %d bytes; at most %d are allowed", len(frame), MaxFrame))
		return
	}
	p.box.put(frame)
}

// Client returns a client whose requests go to a peer's Handler, whatever host their URL names,
// over the connection that also carries the frames, unless [Options.Bulk] says otherwise. While
// the peer cannot be reached they fail at once and say why.
func (m *Mesh) Client(to NodeID) *http.Client {
	return &http.Client{Transport: route{m, to}}
}

// Close ends all connections and waits for what the mesh started. Receive is not called any
// more when it returns.
func (m *Mesh) Close() error {
	m.mu.Lock()
	m.closed = true
	m.mu.Unlock()
	m.cancel()
	err := m.server.Close()
	<-m.served
	m.conns.Wait()
	m.work.Wait()
	return err
}

// peer returns a peer by its id; nil if it is not known.
func (m *Mesh) peer(id NodeID) *peer {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.peers[id]
}

// credentials returns the newest that are of use.
func (m *Mesh) credentials() *credentials {
	c, err := m.o.Identity.source.current()
	if err != nil {
		m.complaints.tell("this node's certificates have changed but cannot be used, so the old ones stay in use", c.name, err.Error())
	}
	return c
}
