package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync"

	"graven/internal/cluster/groups"
)

// membershipFile holds the newest signed membership, so that it counts from the first moment of a restart.
const membershipFile = "membership.json"

// guard makes a node follow only the members that the authority has signed. It is the node's
// [groups.Guard], and is safe for concurrent use.
//
// It goes by the newest signed membership from the ticket, the disk or the directory. That one is
// ahead of the directory while a node replays the directory's log.
type guard struct {
	node  *Node
	saved *SignedMembership // what membershipFile holds; only save uses it

	mu     sync.Mutex
	signed *SignedMembership // guarded by mu; nil: changes are not signed
	now    *Membership       // guarded by mu: what it says; never modified
	// left are removed nodes that a group was seen to be without, while this node was up to date. An
	// entry that adds one of the others may be history that this node has yet to replay.
	left map[groupMember]bool // guarded by mu
}

type groupMember struct {
	group groups.GroupID
	node  groups.NodeID
}

func openGuard(n *Node) (*guard, error) {
	g := &guard{node: n, left: map[groupMember]bool{}}
	if err := g.adopt(n.opts.Membership); err != nil {
		return nil, fmt.Errorf("the ticket: %w", err)
	}
	text, err := n.dir.ReadFile(membershipFile, maxMembership)
	if errors.Is(err, fs.ErrNotExist) {
		return g, nil
	}
	if err == nil {
		if err = json.Unmarshal(text, &g.saved); err == nil {
			err = g.adopt(g.saved)
		}
	}
	if err != nil {
		g.saved = nil
		n.opts.Logger.Warn("cannot use cluster/"+membershipFile+"; it will be written again from the directory", "err", err)
	}
	return g, nil
}

// verify checks the authority's signature.
func (g *guard) verify(s *SignedMembership) (*Membership, error) {
	cluster, keys := g.node.opts.Network.Authority()
	return s.Verify(cluster, keys...)
}

// adopt goes by a membership from now on, if it is newer.
func (g *guard) adopt(s *SignedMembership) error {
	if old, _ := g.current(); s == nil || s == old {
		return nil
	}
	m, err := g.verify(s)
	if err != nil {
		return err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.now == nil {
		g.node.toldOf.Store(nil) // nobody signed that
	}
	if g.now == nil || m.Serial >= g.now.Serial {
		g.signed, g.now = s, m
	}
	return nil
}

// current returns the newest signed membership, or nil twice.
func (g *guard) current() (*SignedMembership, *Membership) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.signed, g.now
}

// save writes the newest signed membership to the disk, unless it is there.
func (g *guard) save() error {
	s, _ := g.current()
	if s == nil || g.saved != nil && g.saved.Statement == s.Statement {
		return nil
	}
	text, err := json.Marshal(s)
	if err == nil {
		err = g.node.dir.Replace(membershipFile, append(text, '\n'))
	}
	if err == nil {
		g.saved = s
	}
	return err
}

// Enforced implements [groups.Guard].
func (g *guard) Enforced() bool {
	s, _ := g.current()
	return s != nil
}

// AllowChange implements [groups.Guard].
func (g *guard) AllowChange(group groups.GroupID, now groups.Members, c groups.Change) error {
	_, m := g.current()
	p, _, _ := g.node.directory.snapshot()
	for _, id := range c.Learners {
		if slices.Contains(now.Voters, id) {
			return fmt.Errorf("node %d would lose its vote", id)
		}
	}
	for _, id := range c.Remove {
		if hasMember(m.Nodes, id) {
			return fmt.Errorf("node %d was not removed by the authority", id)
		}
	}
	return g.mayBelong(m, &p, group, slices.Concat(c.Voters, c.Learners))
}

// mayBelong returns an error unless all these nodes belong to a group, or once may have.
func (g *guard) mayBelong(m *Membership, p *plan, group groups.GroupID, ids []groups.NodeID) error {
	shard, known := p.Shard(group)
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, id := range ids {
		switch node, ok := findMember(slices.Concat(m.Nodes, m.Gone), id); {
		case !ok:
			return fmt.Errorf("node %d was not added by the authority", id)
		case g.left[groupMember{group, id}]:
			return fmt.Errorf("node %d was removed", id)
		case group != directoryGroup && (!known || shard.Region != node.Region):
			return fmt.Errorf("node %d is not in the group's region", id)
		}
	}
	return nil
}

// AllowSnapshot implements [groups.Guard].
func (g *guard) AllowSnapshot(group groups.GroupID, now, next groups.Members, commit uint64, data []byte) (err error) {
	_, m := g.current()
	p, applied, _ := g.node.directory.snapshot()
	if group == directoryGroup {
		if applied < commit {
			return errors.New("this node has not applied its own directory yet")
		}
		if m, err = g.allowDirectory(&p, data, slices.Contains(now.Voters, g.node.opts.Self.ID)); err != nil {
			return err
		}
	}
	if len(next.Outgoing) > 0 {
		return errors.New("members must change one at a time")
	}
	shard, _ := p.Shard(group)
	for _, id := range slices.Concat(now.Voters, shard.Founders) {
		if hasMember(m.Nodes, id) && !slices.Contains(next.Voters, id) {
			return fmt.Errorf("node %d would lose its vote", id)
		}
	}
	if group == directoryGroup {
		// A node that started from this snapshot is a learner in it, although it was added later, and it passes
		// the snapshot on like that. A learner has no vote, and gets nothing until the directory lists it.
		next.Learners = slices.DeleteFunc(slices.Clone(next.Learners), func(id groups.NodeID) bool { return !hasMember(m.Gone, id) })
	}
	return g.mayBelong(m, &p, group, next.All())
}

// allowDirectory judges a directory that would replace p, and returns the newest membership then.
// A node that joins gets an old directory first, which may be from before changes were signed.
func (g *guard) allowDirectory(p *plan, data []byte, voter bool) (*Membership, error) {
	var q plan
	if err := json.Unmarshal(data, &q); err != nil {
		return nil, err
	}
	least, newest := g.current()
	if !voter {
		least = p.Signed
	}
	if q.Signed == nil && least == nil {
		return newest, nil
	}
	if q.Signed == nil {
		return nil, errors.New("the directory is not signed")
	}
	m, err := g.verify(q.Signed)
	switch {
	case err != nil:
		return nil, err
	case m.Serial < least.serial() || m.Serial == least.serial() && q.Signed.Statement != least.Statement:
		return nil, fmt.Errorf("the directory has membership %d, which does not follow membership %d", m.Serial, least.serial())
	case !slices.Equal(m.Nodes, signedParts(q.Nodes)) || !slices.Equal(m.Gone, signedParts(q.Gone)):
		return nil, errors.New("the directory lists other nodes than its signed membership")
	case slices.ContainsFunc(p.Gone, func(o Member) bool { return !hasMember(q.Gone, o.ID) }):
		return nil, errors.New("the directory omits a removal")
	}
	for _, old := range p.Nodes {
		node, stays := findMember(q.Nodes, old.ID)
		if !stays {
			continue
		}
		if old.Cosigner != "" && node.Cosigner != old.Cosigner || old.Log != nil && (node.Log == nil || *node.Log != *old.Log) {
			return nil, fmt.Errorf("the directory changes the cosigning key or the log of node %d", old.ID)
		}
		for _, s := range p.Shards {
			if now, _ := q.Shard(s.Group); s.Region == old.Region && (now.Region != s.Region || !slices.Equal(now.Founders, s.Founders)) {
				return nil, fmt.Errorf("the directory changes group %d", s.Group)
			}
		}
	}
	if m.Serial > newest.Serial {
		newest = m
	}
	return newest, nil
}

// noteLeft finds the removed nodes that a group is without for good.
func (g *guard) noteLeft(group groups.GroupID) {
	n := g.node
	_, m := g.current()
	if m == nil {
		return
	}
	g.mu.Lock()
	open := slices.DeleteFunc(slices.Clone(m.Gone), func(o Member) bool { return g.left[groupMember{group, o.ID}] })
	g.mu.Unlock()
	if len(open) == 0 {
		return
	}
	// Any error leaves the question open until the next call.
	_ = n.upToDate(n.ctx, group, func(_ context.Context, index uint64) error {
		return n.loop.ask(func(h *groups.Host) error {
			s := h.Status(group)
			g.mu.Lock()
			defer g.mu.Unlock()
			for _, o := range open {
				if s.Applied >= index && !slices.Contains(s.Members.All(), o.ID) {
					g.left[groupMember{group, o.ID}] = true
				}
			}
			return nil
		})
	})
}
