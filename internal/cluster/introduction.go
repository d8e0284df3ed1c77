package cluster

import (
	"cmp"
	"encoding/json"
	"math"
	"slices"
	"sync"

	"graven/internal/cluster/groups"
)

// A node that was away may not know the present members, or their addresses. The directory would tell it, but the
// directory needs a leader, and the election may need this node. So nodes introduce themselves to their peers with a
// roster.
//
// Every majority has a node whose log holds all committed changes, although that node may not know that they are
// committed. Its roster ranks highest. It reaches the others by that roster, and they learn from it where to answer.
//
// A roster only decides whom a node talks to, and where. Members and votes change through the directory alone.

// roster lists the members as they are at the end of one node's log of the directory. It is never modified once shared.
type roster struct {
	Term  uint64 `json:"term"` // of the last entry
	Index uint64 `json:"index"`
	// Nodes are the members. Where changes are signed, only those with a former address are sent: Signed has the rest.
	Nodes  []Member          `json:"nodes,omitempty"`
	Signed *SignedMembership `json:"signed,omitempty"`

	serial uint64        // of Signed, which was verified; 0: changes are not signed
	from   groups.NodeID // the peer that sent it; 0: this node, or a stranger
}

// outranks orders rosters by their signed memberships, and then as Raft orders logs.
func (r *roster) outranks(o *roster) bool {
	return cmp.Or(cmp.Compare(r.serial, o.serial), cmp.Compare(r.Term, o.Term), cmp.Compare(r.Index, o.Index)) > 0
}

// introductions are the rosters that a node has. The zero value is ready, and is safe for concurrent use.
type introductions struct {
	mu         sync.Mutex // guards what follows
	own, heard roster     // heard is the highest that another node has sent
	text       []byte     // own, as it is sent
	leaderless bool       // the directory had no leader when own was made
}

// updateRoster makes this node's roster from its plan and from the entries after applied.
func (n *Node) updateRoster(p *plan, applied uint64) {
	var s groups.Status
	var entries []groups.Entry // from the last one that was applied
	if n.loop.ask(func(h *groups.Host) error {
		s = h.Status(directoryGroup)
		return h.Entries(directoryGroup, applied, math.MaxUint64, func(e groups.Entry) error {
			entries = append(entries, e)
			return nil
		})
	}) != nil {
		return // the node takes part in nothing any more
	}
	if applied < s.Begin.Index {
		return // a snapshot waits to be applied
	}
	own, ahead := roster{Term: s.Begin.Term, Index: s.Begin.Index}, p.clone()
	for _, e := range entries {
		own.Term, own.Index = e.Term, e.Index
		if e.Index > applied {
			n.foresee(&ahead, e.Data)
		}
	}
	own.Signed, own.serial = ahead.Signed, ahead.Signed.serial()
	if signed, m := n.guard.current(); m != nil && m.Serial > own.serial {
		own.Signed, own.serial, ahead.Nodes = signed, m.Serial, m.Nodes
	}
	sent := own
	for _, m := range ahead.Nodes {
		m.Log, m.Cosigner = nil, "" // an introduction must be short
		own.Nodes = append(own.Nodes, m)
		if own.Signed == nil || m.Former != "" {
			sent.Nodes = append(sent.Nodes, m)
		}
	}
	text, _ := json.Marshal(sent) // it has only numbers, strings and bytes

	in := &n.introductions
	in.mu.Lock()
	defer in.mu.Unlock()
	in.own, in.text, in.leaderless = own, text, s.Leader == 0
	if p.hasLeft(in.heard.from) {
		in.heard = roster{} // a removed node's word does not outlast it
	}
}

// foresee changes a plan as an entry will if it is committed.
func (n *Node) foresee(p *plan, entry []byte) {
	var c directoryCommand
	switch {
	case json.Unmarshal(entry, &c) != nil:
	case c.Signed != nil:
		if next, err := n.guard.verify(c.Signed); err == nil {
			if q, _, err := p.after(next, c.Signed, c.Former); err == nil {
				*p = q
			}
		}
	case c.Node != nil, c.Leave != nil:
		p.apply(c)
	}
}

// introduction returns this node's roster if a peer may need it: the peer does not call, or the directory has no leader.
func (n *Node) introduction(peerCalls bool) []byte {
	in := &n.introductions
	in.mu.Lock()
	defer in.mu.Unlock()
	if peerCalls && !in.leaderless {
		return nil
	}
	return in.text
}

// hearOf takes the roster of a peer, or of a stranger if from is 0. Of a stranger's roster, only what the authority has
// signed counts. Where changes are not signed, a member is believed, since it could make the same changes itself.
func (n *Node) hearOf(from groups.NodeID, introduction []byte) {
	var r roster
	if json.Unmarshal(introduction, &r) != nil {
		return
	}
	if p, _, _ := n.directory.snapshot(); from == 0 || p.hasLeft(from) {
		r, from = roster{Signed: r.Signed}, 0
	}
	r.from = from
	if r.Signed != nil {
		m, err := n.guard.verify(r.Signed)
		if err != nil {
			return
		}
		for i := range m.Nodes {
			sent, _ := findMember(r.Nodes, m.Nodes[i].ID)
			m.Nodes[i].Former = sent.Former
		}
		r.Nodes, r.serial = m.Nodes, m.Serial
	}
	in := &n.introductions
	in.mu.Lock()
	defer in.mu.Unlock()
	if r.outranks(&in.heard) {
		in.heard = r
	}
}

// newestRoster returns the members in the highest roster. If changes are signed, that is a signed one.
func (n *Node) newestRoster() []Member {
	least := n.Membership().serial()
	in := &n.introductions
	in.mu.Lock()
	defer in.mu.Unlock()
	newest := &in.own
	if in.heard.outranks(newest) {
		newest = &in.heard
	}
	if newest.serial < least {
		return nil
	}
	return newest.Nodes
}

// relocate gives nodes the addresses that they have in a roster. The old address stays as the second choice, because the
// roster's change may never be committed.
func relocate(nodes, newer []Member) []Member {
	nodes = slices.Clone(nodes)
	for i, m := range nodes {
		switch now, ok := findMember(newer, m.ID); {
		case !ok:
		case now.Address != m.Address:
			nodes[i].Address, nodes[i].Former = now.Address, cmp.Or(now.Former, m.Address)
		default:
			nodes[i].Former = cmp.Or(m.Former, now.Former)
		}
	}
	return nodes
}
