package mesh

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

// ListenSpeaking is Listen in a build that speaks other protocols.
func ListenSpeaking(o Options, lowest, highest uint16) (*Mesh, error) {
	return listen(o, span{lowest, highest})
}

// PeerStatus is what a node knows of its connection to a peer. Counts begin with the SetPeer
// that named this address.
type PeerStatus struct {
	ID            NodeID
	Name, Address string

	Connected bool
	Since     time.Time     // since when it is connected, or is not
	Problem   string        // why it is not connected; empty before the first attempt has ended
	Heard     time.Time     // when anything last came back over this connection
	RoundTrip time.Duration // of the last question whether the peer is there; 0: none yet
	Protocol  uint16        // that both sides speak; 0 if not connected
	Incoming  bool          // whether the peer's frames have a way to this node

	QueuedFrames int
	QueuedBytes  int64  // with the frame that is being sent
	SentFrames   uint64 // given to a connection; whether they came is not known
	SentBytes    uint64
	Dropped      uint64 // frames that were given to no connection
}

// Peers returns what is known of each peer, in the order of their ids.
func (m *Mesh) Peers() []PeerStatus {
	m.mu.Lock()
	peers := slices.Collect(maps.Values(m.peers))
	incoming := map[NodeID]bool{}
	for id := range m.streams {
		incoming[id] = true
	}
	m.mu.Unlock()
	list := make([]PeerStatus, 0, len(peers))
	for _, p := range peers {
		s := p.status()
		s.Incoming = incoming[p.id]
		list = append(list, s)
	}
	slices.SortFunc(list, func(a, b PeerStatus) int { return cmp.Compare(a.ID, b.ID) })
	return list
}

func (p *peer) status() PeerStatus {
	s := PeerStatus{ID: p.id, Name: p.name, Address: p.address}
	p.mu.Lock()
	s.Since = p.since
	if p.problem != nil {
		s.Problem = p.problem.Error()
	}
	if l := p.link; l != nil {
		s.Connected, s.Protocol, s.Heard, s.RoundTrip = true, l.protocol, l.raw.lastHeard(), time.Duration(l.roundTrip.Load())
	}
	p.mu.Unlock()
	b := p.box
	b.mu.Lock()
	defer b.mu.Unlock()
	s.QueuedFrames, s.QueuedBytes = len(b.frames), b.bytes
	s.SentFrames, s.SentBytes, s.Dropped = b.sent, b.sentBytes, b.dropped
	return s
}

// SetPeer is [Mesh.Set] for a peer with one address and any certificate of its name.
func (m *Mesh) SetPeer(id NodeID, address, name string) {
	m.Set(Peer{ID: id, Address: address, Name: name})
}
