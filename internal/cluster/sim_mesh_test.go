package cluster

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"encoding/hex"
	"net"
	"slices"
	"sync"
	"time"

	"graven/internal/cluster/groups"
	"graven/internal/cluster/mesh"
	"graven/internal/testkit/memnet"
)

// labMesh connects the machines of a lab by package mesh, with certificates and addresses, in place of the lab's own
// network. So the product decides who is refused, and where a peer is looked for.
type labMesh struct {
	lab       *lab
	id        [16]byte
	cert, key []byte // of the authority
	signer    ed25519.PrivateKey
	network   memnet.Network

	perByte sync.Map // node id → the time.Duration that each byte takes to arrive at its listener
	listens sync.Map // node id → the address at which its next process listens, if not that of its ticket
	tickets sync.Map // node id → the *SignedMembership of its ticket
}

func newLabMesh(l *lab) *labMesh {
	w := &labMesh{lab: l, id: [16]byte{1}}
	var err error
	w.cert, w.key, err = mesh.NewAuthority(rand.Reader, time.Now(), w.id)
	l.must(err)
	_, w.signer, err = mesh.ParseAuthority(w.cert, w.key)
	l.must(err)
	for _, m := range l.machines {
		m.member.Address += ":1"
	}
	for i, m := range l.machines {
		m.founders[i] = m.member // they share the list
	}
	return w
}

func (w *labMesh) cluster() string { return hex.EncodeToString(w.id[:]) }

func (w *labMesh) public() ed25519.PublicKey { return w.signer.Public().(ed25519.PublicKey) }

// options returns how a node with a certificate of the authority connects.
func (w *labMesh) options(m Member) mesh.Options {
	cert, key, err := mesh.Issue(rand.Reader, time.Now(), w.cert, w.key, mesh.NodeID(m.ID), m.Name, nil, 24*time.Hour)
	w.lab.must(err)
	who, err := mesh.NewIdentity(cert, key, w.cert)
	w.lab.must(err)
	if address, moved := w.listens.Load(m.ID); moved {
		m.Address = address.(string)
	}
	return mesh.Options{Cluster: w.id, Node: mesh.NodeID(m.ID), Identity: who, Listener: slowListener{w.network.ListenAt(m.Address), w, m.ID}, Dial: w.network.Dial}
}

// slowListener makes what arrives wait in the network's buffer, as in the sender's socket on a slow link.
type slowListener struct {
	net.Listener
	mesh *labMesh
	node groups.NodeID
}

func (l slowListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	return slowConn{conn, l}, err
}

type slowConn struct {
	net.Conn
	at slowListener
}

func (c slowConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if perByte, slow := c.at.mesh.perByte.Load(c.at.node); slow {
		time.Sleep(time.Duration(n) * perByte.(time.Duration))
	}
	return n, err
}

// plug gives a process that boots its mesh, which ends with the process. Call it from lab.tune.
func (w *labMesh) plug(o *Options) {
	p, bind := o.Network.(wire).from, o.Bind
	opts := w.options(o.Self)
	opts.Logger = o.Logger
	opts.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		if p.ended.Load() {
			return nil, net.ErrClosed
		}
		return w.network.Dial(ctx, network, address)
	}
	way, err := Connect(opts, slices.Concat(o.Founders, o.Known))
	w.lab.must(err)
	o.Network, o.Bind = way, func(n *Node) { bind(n); way.Bind(n) }
	if ticket, ok := w.tickets.Load(o.Self.ID); ok {
		o.Membership = ticket.(*SignedMembership)
	}
	go func() {
		<-p.over
		_ = way.Close() // the process is gone
	}()
}

// sign makes the next signed change through a node, as the operator's commands do.
func (w *labMesh) sign(ctx context.Context, n *Node, change func(*Membership)) (*SignedMembership, error) {
	p, err := n.freshPlan(ctx)
	if err != nil {
		return nil, err
	}
	next := &Membership{Cluster: w.cluster(), Serial: 1, Nodes: p.Nodes, Gone: p.Gone}
	if p.Signed != nil {
		if next, err = p.Signed.Next(w.cluster(), w.public()); err != nil {
			return nil, err
		}
	}
	change(next)
	signed, err := next.Sign(w.signer)
	if err != nil {
		return nil, err
	}
	return signed, n.ChangeMembership(ctx, signed)
}

// votes reports whether a node counts itself among the voters of all its groups.
func votes(n *Node) (votes bool) {
	p, _, _ := n.directory.snapshot()
	_ = n.loop.ask(func(h *groups.Host) error { // a node that has ended does not vote
		votes = len(h.Groups()) == 1+len(p.Shards) && len(p.Shards) > 0
		for _, g := range h.Groups() {
			votes = votes && slices.Contains(h.Status(g).Members.Voters, n.opts.Self.ID)
		}
		return nil
	})
	return votes
}
