package cluster

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"

	"graven/internal/cluster/groups"
	"graven/internal/cluster/layout"
	"graven/internal/engine/base"
)

// tend brings about what the directory says: who is known, which groups run here, and, for
// groups that this node leads, who belongs to them. It is done again and again, so each step may
// fail.
func (n *Node) tend() {
	p, applied, _ := n.directory.snapshot()
	n.updateRoster(&p, applied)
	n.opts.Network.Know(append(n.known(&p), n.stillCounted(&p)...))
	n.askAround(&p)
	if n.removed(&p) {
		n.farewell.Do(func() {
			n.opts.Logger.Error("this node was permanently removed from the cluster; stop it when graven cluster status on another node no longer lists it")
		})
	}
	for _, s := range p.Shards {
		if s.Region == n.region(&p) && n.shard(s.Group) == nil {
			if err := n.beginShard(s); err != nil {
				n.complain("cannot start a shard on this node", err)
			}
		}
	}
	if !n.arranging.Swap(true) {
		n.work.Go(func() {
			defer n.arranging.Store(false)
			for _, g := range append(n.shardIDs(), directoryGroup) {
				if err := n.reconcile(&p, g); err != nil {
					n.complain("cannot change the members of a group", err)
				}
				n.guard.noteLeft(g)
			}
		})
	}
	n.moveVaults(&p)
	if !n.offering.Swap(true) {
		n.work.Go(func() {
			defer n.offering.Store(false)
			loose, err := n.looseVaults(n.ctx)
			if err != nil {
				n.complain("the vaults of this store cannot be listed", err)
			}
			n.takeIn(loose)
		})
	}
	if err := n.cutDirectory(&p, applied, directoryEntries); err != nil {
		n.complain("cannot compact the log of the cluster directory", err)
	}
}

// known are the nodes that this one listens to. Its directory may be so old that it does not name
// this node, nor others who joined since, and one of them may lead: then those count too that it
// was told to ask, or that its peers have told it of. Where changes are not signed, the ticket always
// counts, so that an operator can name a member there that nobody else can vouch for.
func (n *Node) known(p *plan) []Member {
	if _, signed := n.guard.current(); signed != nil && signed.Serial > p.Signed.serial() {
		p = &plan{Nodes: signed.Nodes, Gone: signed.Gone}
	}
	nodes := slices.Clip(p.Nodes)
	newest := n.newestRoster()
	others := slices.Clip(newest)
	if told := n.toldOf.Load(); told != nil {
		others = append(others, *told...)
	}
	if !hasMember(p.Nodes, n.opts.Self.ID) || !n.guard.Enforced() {
		others = append(others, n.opts.Known...)
	}
	for _, m := range others {
		if !p.hasLeft(m.ID) && !hasMember(nodes, m.ID) {
			nodes = append(nodes, m)
		}
	}
	return relocate(nodes, newest)
}

// askAround asks the peers that this node knows for those that it does not, while it hears of nobody
// who leads the directory. It was away, perhaps, and a node leads now that joined meanwhile: the
// directory would tell of it, and comes from there.
func (n *Node) askAround(p *plan) {
	leader := groups.NodeID(0)
	if err := n.loop.ask(func(h *groups.Host) error {
		leader = h.Status(directoryGroup).Leader
		return nil
	}); err != nil || leader != 0 || n.asking.Swap(true) {
		return
	}
	n.work.Go(func() {
		defer n.asking.Store(false)
		n.hearsay(n.ctx, n.known(p))
	})
}

// hearsay asks nodes whom they know. From then on this one may talk to those too.
func (n *Node) hearsay(ctx context.Context, nodes []Member) (told []Member) {
	for _, m := range nodes {
		limited, cancel := context.WithTimeout(ctx, answerWithin)
		if m.ID != n.opts.Self.ID {
			if theirs, err := n.nodesKnownTo(limited, m.ID); err == nil { // else another one may know
				told = append(told, theirs...)
			}
		}
		cancel()
	}
	if len(told) > 0 {
		n.toldOf.Store(&told)
	}
	return told
}

// serveNodes tells a peer of the nodes that this one knows.
func (n *Node) serveNodes(w http.ResponseWriter, _ *http.Request) error {
	p, _, _ := n.directory.snapshot()
	return json.NewEncoder(w).Encode(p.Nodes)
}

// stillCounted are nodes that have left, and whose vote groups of this node still need to let them go.
func (n *Node) stillCounted(p *plan) (nodes []Member) {
	_ = n.loop.ask(func(h *groups.Host) error { // if it has ended, nobody is listened to
		for _, m := range p.Gone {
			counts := func(g groups.GroupID) bool { return slices.Contains(h.Status(g).Members.All(), m.ID) }
			if slices.ContainsFunc(h.Groups(), counts) {
				nodes = append(nodes, m)
			}
		}
		return nil
	})
	return nodes
}

func (n *Node) complain(what string, err error) {
	if !errors.Is(err, base.ErrClosed) && !errors.Is(err, groups.ErrBusy) && !errors.Is(err, groups.ErrNotLeader) {
		n.opts.Logger.Warn(what+"; will retry", "err", err)
	}
}

// region is where this node belongs, by the directory; what it was started with does not count
// once it is known.
func (n *Node) region(p *plan) string {
	if m, ok := findMember(p.Nodes, n.opts.Self.ID); ok {
		return m.Region
	}
	return n.opts.Self.Region
}

func (n *Node) regionNow() string {
	p, _, _ := n.directory.snapshot()
	return n.region(&p)
}

func (n *Node) shardIDs() []groups.GroupID {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Sorted(maps.Keys(n.shards))
}

// beginShard lets this node take part in a shard: as one of its first members, or as one that
// the leader will send everything to.
func (n *Node) beginShard(s layout.ShardPlan) error {
	var founders []groups.NodeID
	if slices.Contains(s.Founders, n.opts.Self.ID) {
		founders = s.Founders
	}
	var begin groups.Install
	err := n.loop.ask(func(h *groups.Host) error {
		if err := h.Found(s.Group, founders, nil); err != nil && !errors.Is(err, groups.ErrExists) {
			return err
		}
		begin = h.Status(s.Group).Begin
		return n.openShard(n.ctx, s.Group, begin) // before the loop hands anything to it
	})
	if err == nil {
		n.work.Go(n.shard(s.Group).run)
	}
	return err
}

// directoryEntries is after how many entries the directory's log is cut.
const directoryEntries = 1000

// cutDirectory lets the directory's log begin with what it says now, if that drops so many entries.
func (n *Node) cutDirectory(p *plan, applied, entries uint64) error {
	var begin uint64
	err := n.loop.ask(func(h *groups.Host) error {
		begin = h.Status(directoryGroup).Begin.Index
		return nil
	})
	if err != nil || applied < begin+entries {
		return err
	}
	text, err := json.Marshal(p)
	if err != nil {
		return err
	}
	return n.loop.ask(func(h *groups.Host) error { return h.Cut(directoryGroup, applied, text) })
}

// tell makes a command an entry of the directory, and returns when this node has applied it.
func (n *Node) tell(ctx context.Context, c directoryCommand) error {
	text, err := json.Marshal(c)
	if err != nil {
		return err
	}
	var index uint64
	err = n.atLeader(ctx, directoryGroup, func() (err error) {
		index, err = n.decree(text)
		return err
	}, func(peer groups.NodeID) error {
		body, _, err := n.request(ctx, peer, http.MethodPost, "/directory", nil, bytes.NewReader(text))
		if err != nil {
			return repeatable(err)
		}
		defer body.Close()
		return json.NewDecoder(io.LimitReader(body, 4096)).Decode(&index)
	})
	if err != nil {
		return err
	}
	return n.directory.await(ctx, index)
}

// decree proposes a command as the leader of the directory.
func (n *Node) decree(text []byte) (index uint64, err error) {
	_, _, term := n.directory.snapshot()
	if term == 0 {
		return 0, fmt.Errorf("directory: %w", base.ErrNotLeader)
	}
	index, err = n.loop.propose(directoryGroup, term, text)
	return index, hallError(err)
}

func (n *Node) serveDirectory(peer groups.NodeID, w http.ResponseWriter, r *http.Request) error {
	text, err := io.ReadAll(io.LimitReader(r.Body, maxMembership))
	if err != nil {
		return err
	}
	var c directoryCommand
	if err := json.Unmarshal(text, &c); err != nil {
		return fmt.Errorf("%w: %w", base.ErrInvalid, err)
	}
	if err := c.mayTell(peer); err != nil {
		return err
	}
	index, err := n.decree(text)
	if err != nil {
		return err
	}
	return json.NewEncoder(w).Encode(index)
}

// atLeader does something where a group is led: here, or by asking the leader. While there is
// none, or another one than was thought, it tries again until ctx ends.
func (n *Node) atLeader(ctx context.Context, g groups.GroupID, here func() error, there func(groups.NodeID) error) error {
	for {
		var s groups.Status
		if err := n.loop.askWithin(ctx, func(h *groups.Host) error {
			s = h.Status(g)
			return nil
		}); err != nil {
			return err
		}
		candidates := []groups.NodeID{s.Leader}
		if !s.Known { // it belongs to another region
			p, _, _ := n.directory.snapshot()
			candidates = p.members(g)
		}
		err := fmt.Errorf("group %d has no leader now: %w", g, base.ErrBusy)
		for _, id := range candidates {
			switch id {
			case 0:
				continue
			case n.opts.Self.ID:
				err = here()
			default:
				err = there(id)
			}
			if err == nil || !tryAgain(err) {
				return err
			}
		}
		if waitErr := n.pause(ctx, n.opts.Tick); waitErr != nil {
			return fmt.Errorf("%w (%w)", err, waitErr)
		}
	}
}

// repeatable is the error of a request that changes nothing more when it is sent twice: if it got
// lost, or its answer, it is sent again.
func repeatable(err error) error {
	if said := (*peerError)(nil); errors.As(err, &said) {
		return err
	}
	return fmt.Errorf("%w: %w", base.ErrBusy, err)
}

// tryAgain reports whether an error says that somebody else should have been asked, or that it
// was too early, and that nothing was done.
func tryAgain(err error) bool {
	if breaches(err) {
		return false
	}
	return errors.Is(err, base.ErrNotLeader) || errors.Is(err, base.ErrBusy) || errors.Is(err, groups.ErrBusy)
}
