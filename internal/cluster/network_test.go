package cluster

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"sync"
	"time"

	"graven/internal/cluster/groups"
	"graven/internal/cluster/mesh"
	"graven/internal/engine/base"
	"graven/internal/testkit/simnet"
)

// network lies between the machines of a lab. Frames get lost, come twice, late, or in another
// order. Requests and their answers get lost too, and whoever asked notices some time later.
type network struct {
	lab *lab

	mu     sync.Mutex // guards what follows
	random *rand.Rand
	link   simnet.Link // between all machines, in both directions
	cuts   map[[2]groups.NodeID]bool
	deaf   map[groups.NodeID]bool // whose requests get no answer, while frames pass
}

var fine = simnet.Link{Delay: 100 * time.Microsecond, Jitter: 900 * time.Microsecond}

func newNetwork(l *lab, r *rand.Rand) *network {
	return &network{lab: l, random: r, link: fine, cuts: map[[2]groups.NodeID]bool{}, deaf: map[groups.NodeID]bool{}}
}

// be changes how the network is.
func (n *network) be(link simnet.Link) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.link = link
}

// cut lets nothing pass from the one to the other any more.
func (n *network) cut(from, to groups.NodeID) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.cuts[[2]groups.NodeID{from, to}] = true
}

// keepFrom lets a machine get no answers from others, or lets it again.
func (n *network) keepFrom(id groups.NodeID, deaf bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.deaf[id] = deaf
}

// answers reports whether a machine gets answers.
func (n *network) answers(id groups.NodeID) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return !n.deaf[id]
}

// heal ends all cuts.
func (n *network) heal() {
	n.mu.Lock()
	defer n.mu.Unlock()
	clear(n.cuts)
}

// fate says how long something takes from one machine to another, once for each time that it
// arrives.
func (n *network) fate(from, to groups.NodeID) (arrivals []time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	one := func() {
		wait := n.link.Delay + time.Duration(n.random.Int64N(int64(n.link.Jitter)+1))
		if n.random.Float64() < n.link.Late {
			wait += 10 * (n.link.Delay + n.link.Jitter)
		}
		arrivals = append(arrivals, wait)
	}
	if n.cuts[[2]groups.NodeID{from, to}] || n.random.Float64() < n.link.Drop {
		return nil
	}
	one()
	if n.random.Float64() < n.link.Duplicate {
		one()
	}
	return arrivals
}

// patience is how long somebody waits for an answer that does not come.
func (n *network) patience() time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	return time.Duration(n.random.IntN(2000)) * time.Millisecond
}

// receiver is the process at a machine now, if it listens to whoever sends. What it does not know
// yet, or any more, it refuses, as package mesh does.
func (n *network) receiver(from, to groups.NodeID) *life {
	n.lab.mu.Lock()
	defer n.lab.mu.Unlock()
	for _, m := range n.lab.machines {
		if m.member.ID != to || m.life == nil {
			continue
		}
		known := m.life.known.Load()
		if known == nil { // its directory is not here yet
			known = &map[groups.NodeID]bool{}
			for _, k := range append(m.founders, m.known...) {
				(*known)[k.ID] = true
			}
		}
		if (*known)[from] {
			return m.life
		}
	}
	return nil
}

// wire is the network as one process has it.
type wire struct {
	net  *network
	from *life
}

// A wire has neither addresses nor certificates.
func (wire) Probe(context.Context, Member) error      { return errors.ErrUnsupported }
func (wire) Authority() (string, []ed25519.PublicKey) { return "", nil }
func (wire) Expiry() mesh.Expiry                      { return mesh.Expiry{} }

// Know implements Network.
func (w wire) Know(nodes []Member) {
	if len(nodes) == 0 {
		return
	}
	known := map[groups.NodeID]bool{}
	for _, n := range nodes {
		known[n.ID] = true
	}
	w.from.known.Store(&known)
}

func (w wire) self() groups.NodeID { return w.from.machine.member.ID }

// Send implements Network.
func (w wire) Send(to groups.NodeID, frame []byte) {
	if !w.from.ice.pass(w.from.over) {
		return
	}
	for _, wait := range w.net.fate(w.self(), to) {
		frame := bytes.Clone(frame)
		time.AfterFunc(wait, func() {
			p := w.net.receiver(w.self(), to)
			if p == nil || !p.ice.pass(p.over) {
				return
			}
			if n := p.node.Load(); n != nil && n.loop.running.Load() {
				n.Receive(w.self(), frame)
			}
		})
	}
}

// Client implements Network.
func (w wire) Client(to groups.NodeID) *http.Client {
	return &http.Client{Transport: roundTrip(func(r *http.Request) (*http.Response, error) {
		var body []byte
		if r.Body != nil {
			var err error
			if body, err = io.ReadAll(r.Body); err != nil {
				return nil, err
			}
		}
		resp, err := w.ask(to, r, body)
		if !w.from.ice.pass(w.from.over) {
			return nil, errors.New("the process is gone")
		}
		return resp, err
	})}
}

type roundTrip func(*http.Request) (*http.Response, error)

func (f roundTrip) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// ask carries a request there, and the answer back.
func (w wire) ask(to groups.NodeID, r *http.Request, body []byte) (*http.Response, error) {
	ctx := r.Context()
	sleep := func(d time.Duration) error {
		select {
		case <-time.After(d):
			return nil
		case <-ctx.Done():
			return ctx.Err()
		case <-w.from.over:
			return errors.New("the process is gone")
		}
	}
	lost := func(what string) error { return errors.Join(sleep(w.net.patience()), errors.New(what)) }
	way := w.net.fate(w.self(), to)
	if len(way) == 0 || !w.net.answers(w.self()) {
		return nil, lost("a connection cannot be made")
	}
	if err := sleep(way[0]); err != nil {
		return nil, err
	}
	p := w.net.receiver(w.self(), to)
	if p == nil {
		return nil, fmt.Errorf("%w: connection refused", mesh.ErrUnsent)
	}
	there, cancel := context.WithCancel(ctx) // the server notices when who asked is gone
	defer cancel()
	answer, done := httptest.NewRecorder(), make(chan error, 1)
	go func() { done <- p.serve(w.self(), answer, r.Clone(there), body) }()
	select {
	case err := <-done:
		if err != nil {
			return nil, err
		}
	case <-p.over:
		return nil, errors.New("connection reset")
	case <-w.from.over:
		return nil, errors.New("the process is gone")
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if way = w.net.fate(to, w.self()); len(way) == 0 {
		return nil, lost("the answer got lost")
	}
	resp := answer.Result()
	resp.ContentLength = int64(answer.Body.Len())
	if err := sleep(way[0]); err != nil {
		return nil, err
	}
	return resp, nil
}

// serve answers a request at the other end.
func (p *life) serve(from groups.NodeID, w http.ResponseWriter, r *http.Request, body []byte) (err error) {
	if !p.ice.pass(p.over) {
		return errors.New("connection reset")
	}
	defer func() {
		if reason := recover(); reason == http.ErrAbortHandler {
			err = errors.New("the answer breaks off")
		} else if reason != nil {
			panic(reason)
		}
	}()
	n := p.node.Load()
	if n == nil || !n.loop.running.Load() && r.URL.Path != beganPath {
		refuse(w, fmt.Errorf("this node is starting: %w", base.ErrBusy))
		return nil
	}
	r.Body = io.NopCloser(bytes.NewReader(body))
	handler, ok := p.handlers.Load(from)
	if !ok {
		handler, _ = p.handlers.LoadOrStore(from, n.Handler(func(*http.Request) groups.NodeID { return from }))
	}
	handler.(http.Handler).ServeHTTP(w, r)
	return nil
}
