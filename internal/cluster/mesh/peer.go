package mesh

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"sync"
	"time"

	"graven/internal/util/timex"
)

// firstPause is how long the first pause between two attempts may be. Each is twice as long as
// the one before, up to Options.Retry.
const firstPause = 50 * time.Millisecond

// spareRequests is how many of the requests that a connection can carry at once are kept for
// the mesh itself.
const spareRequests = 16

// errForgotten: the mesh was closed, or the peer removed or moved.
var errForgotten = errors.New("this node no longer connects to the peer at that address")

// peer is another node at one address. If that changes, there is a new one.
type peer struct {
	mesh          *Mesh
	id            NodeID
	address, name string
	former        string
	bound         bool
	box           *outbox

	ctx    context.Context
	cancel context.CancelFunc

	tried chan struct{} // closed when the first attempt has ended

	mu      sync.Mutex
	link    *link     // nil: not connected
	problem error     // why; nil before the first attempt has ended
	since   time.Time // of the last change
}

func newPeer(m *Mesh, to Peer) *peer {
	p := &peer{
		mesh: m, id: to.ID, address: to.Address, name: to.Name, former: to.Former, bound: to.Bound,
		box:   newOutbox(m.o.QueueFrames, m.o.QueueBytes),
		tried: make(chan struct{}), since: time.Now(),
	}
	p.ctx, p.cancel = context.WithCancel(m.ctx)
	return p
}

func (p *peer) described() Peer {
	return Peer{ID: p.id, Name: p.name, Address: p.address, Former: p.former, Bound: p.bound}
}

// run keeps the peer connected until it is forgotten.
func (p *peer) run() {
	log := p.mesh.o.Logger.With("peer", p.name, "node", p.id, "address", p.address)
	for pause := firstPause; ; pause = min(2*pause, p.mesh.o.Retry) {
		l, err := p.connect()
		if err == nil {
			p.set(l, nil)
			log.Info("connected to a peer", "protocol", l.protocol)
			err = l.carry(p.ctx, p.box)
			if time.Since(l.since) > p.mesh.o.Quiet { // it was good for something
				pause = firstPause
			}
		}
		if p.ctx.Err() != nil {
			p.set(nil, errForgotten)
			p.box.empty()
			return
		}
		p.set(nil, err)
		p.box.empty()
		p.mesh.complaints.tell("a peer cannot be reached", p.name, err.Error())
		// Jitter keeps nodes that lost the same peer from coming back all at once.
		_ = timex.Sleep(p.ctx, pause/2+rand.N(pause/2+1)) // the loop checks the context
	}
}

// set notes a change. Only run calls it.
func (p *peer) set(l *link, problem error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.link != nil || l != nil {
		p.since = time.Now()
	}
	p.link, p.problem = l, problem
	select {
	case <-p.tried:
	default:
		close(p.tried)
	}
}

// connected returns the link to the peer. It waits for the first attempt only: who asks may
// have others to turn to.
func (p *peer) connected(ctx context.Context) (*link, error) {
	select {
	case <-p.tried:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.link == nil {
		return nil, fmt.Errorf("node %d (%s at %s) cannot be reached: %w", p.id, p.name, p.address, p.problem)
	}
	return p.link, nil
}

// route is the way of requests to a peer, wherever it is by then.
type route struct {
	mesh *Mesh
	to   NodeID
}

// ErrUnsent says that a request never left this node, so that it may be sent again, to this peer or
// another one, whatever it would have done.
var ErrUnsent = errors.New("nothing was sent")

// RoundTrip implements http.RoundTripper.
func (r route) RoundTrip(req *http.Request) (*http.Response, error) {
	l, err := r.link(req.Context())
	if err != nil {
		err = fmt.Errorf("%w: %w", ErrUnsent, err)
		if req.Body != nil {
			_ = req.Body.Close() // a RoundTripper must, and there is nobody to tell
		}
		return nil, err
	}
	req = req.Clone(req.Context())
	r.mesh.sign(req.Header)
	return l.connFor(req).RoundTrip(req)
}

func (r route) link(ctx context.Context) (*link, error) {
	p := r.mesh.peer(r.to)
	if p == nil {
		return nil, fmt.Errorf("node %d is not a known peer: it is this node, or not a member of the cluster", r.to)
	}
	l, err := p.connected(ctx)
	if err == nil && l.conn.Err() == nil && l.conn.Available() <= spareRequests {
		return nil, fmt.Errorf("node %d (%s) has %d unanswered requests from this node: wait for some to finish", p.id, p.name, l.conn.InFlight())
	}
	return l, err
}
