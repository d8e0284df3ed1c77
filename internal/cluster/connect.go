package cluster

import (
	"context"
	"crypto/ed25519"
	"encoding/hex"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"

	"graven/internal/cluster/groups"
	"graven/internal/cluster/mesh"
	"graven/internal/engine/base"
)

// Mesh is the Network of real machines: package mesh between nodes. The mesh and the node need
// each other, so the mesh is there first, and serves the node from [Mesh.Bind] on. What comes
// before that is refused, and frames are dropped: whoever sent them sends again.
type Mesh struct {
	net  *mesh.Mesh
	opts mesh.Options
	node atomic.Pointer[Node] // nil before Bind

	mu    sync.Mutex
	known map[groups.NodeID]bool // guarded by mu: the peers that were named to net
}

// Connect begins to receive peers. Of the options it sets Receive, Handler, Stranger, Introduction,
// Introduced, Bulk and CheckRenewals itself. Nodes are where they are known to be until the directory
// says something else. Close it after the node.
func Connect(o mesh.Options, nodes []Member) (*Mesh, error) {
	m := &Mesh{opts: o, known: map[groups.NodeID]bool{}}
	o.CheckRenewals = true
	o.Bulk = isTransfer
	o.Stranger = func(id mesh.NodeID, name string) {
		if n := m.node.Load(); n != nil {
			n.marks.stranger.Store(&Member{ID: groups.NodeID(id), Name: name})
		}
	}
	o.Introduction = func(peerCalls bool) []byte {
		if n := m.node.Load(); n != nil && n.loop.running.Load() {
			return n.introduction(peerCalls)
		}
		return nil
	}
	o.Introduced = func(from mesh.NodeID, text []byte) {
		if n := m.node.Load(); n != nil { // a node that joins may need it to find the leader
			n.hearOf(groups.NodeID(from), text)
		}
	}
	o.Receive = func(from mesh.NodeID, frame []byte) {
		// A node that does not take part yet has made no promise, and must not make one now.
		if n := m.node.Load(); n != nil && n.loop.running.Load() {
			n.Receive(groups.NodeID(from), append([]byte(nil), frame...)) // the mesh needs its own again
		}
	}
	handler := sync.OnceValue(func() http.Handler { // once there is a node
		return m.node.Load().Handler(func(r *http.Request) groups.NodeID {
			id, _ := mesh.PeerOf(r.Context())
			return groups.NodeID(id)
		})
	})
	o.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		n := m.node.Load()
		if n == nil || !n.loop.running.Load() && r.URL.Path != beganPath {
			refuse(w, fmt.Errorf("this node is starting: %w", base.ErrBusy))
			return
		}
		handler().ServeHTTP(w, r)
	})
	var err error
	if m.net, err = mesh.Listen(o); err != nil {
		return nil, err
	}
	m.Know(nodes)
	return m, nil
}

// Bind says which node is served. It is what Options.Bind wants.
func (m *Mesh) Bind(n *Node) { m.node.Store(n) }

// Send implements [Network].
func (m *Mesh) Send(to groups.NodeID, frame []byte) { m.net.Send(mesh.NodeID(to), frame) }

// Client implements [Network].
func (m *Mesh) Client(to groups.NodeID) *http.Client { return m.net.Client(mesh.NodeID(to)) }

// Know implements [Network]. Who is not among the nodes any more is refused from now on. No nodes
// at all means that the directory is not here yet, and changes nothing.
func (m *Mesh) Know(nodes []Member) {
	if len(nodes) == 0 {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	now := map[groups.NodeID]bool{}
	for _, n := range nodes {
		now[n.ID] = true
		m.net.Set(n.peer())
	}
	for id := range m.known {
		if !now[id] {
			m.net.RemovePeer(mesh.NodeID(id))
		}
	}
	m.known = now
}

func (m Member) peer() mesh.Peer {
	return mesh.Peer{ID: mesh.NodeID(m.ID), Name: m.Name, Address: m.Address, Former: m.Former, Bound: m.Bound}
}

// Probe implements [Network].
func (m *Mesh) Probe(ctx context.Context, to Member) error { return m.net.Probe(ctx, to.peer()) }

// Authority implements [Network].
func (m *Mesh) Authority() (cluster string, keys []ed25519.PublicKey) {
	return hex.EncodeToString(m.opts.Cluster[:]), m.opts.Identity.Authorities()
}

// Expiry implements [Network].
func (m *Mesh) Expiry() mesh.Expiry { return m.opts.Identity.Expiry() }

// Close ends all connections.
func (m *Mesh) Close() error { return m.net.Close() }
