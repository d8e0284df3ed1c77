package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"graven/internal/cluster/groups"
	"graven/internal/engine/base"
	"graven/internal/engine/clockwatch"
	"graven/internal/engine/vault"
	"graven/internal/format/record/retention"
)

// The leader's clock dates records and ends periods. While it keeps pace with the machine's uptime, nobody is asked.
// Otherwise the leader compares it with the clocks of its peers first, and gives up its place if they know better.
// Followers take their anchor from a peer, so that neither a failover nor a restart of one machine looks like a jump.

var _ clockwatch.Peers = (*replica)(nil)

// comparisonLasts is how long a comparison is reused, so that a clock that stays in doubt does not slow every write.
const comparisonLasts = 10 * time.Second

// peerClock is a reading of a peer's clock.
type peerClock struct {
	Now     time.Time `json:"now"`
	Vouched time.Time `json:"vouched,omitzero"` // the time by its anchor, if its clock is steady

	node groups.NodeID
}

func serveClock(v *vault.Vault, w http.ResponseWriter, _ *http.Request) error {
	now := v.Clock()
	c := peerClock{Now: now.Now}
	if now.Steady() {
		c.Vouched = now.Expected
	}
	return json.NewEncoder(w).Encode(c)
}

func (e *elder) clock() (peerClock, error) {
	ctx, cancel := context.WithTimeout(e.node.ctx, 10*e.node.opts.Tick)
	defer cancel()
	c := peerClock{node: e.peer}
	err := e.node.getJSON(ctx, e.peer, e.path("clock"), nil, &c)
	return c, err
}

// followClock anchors this node's clock if it is not steady and the peer vouches for it.
func (e *elder) followClock(v *vault.Vault) error {
	if e.node.host.Uptime == nil || v.Clock().Steady() {
		return nil
	}
	c, err := e.clock()
	if err == nil {
		_ = v.ClockWatch().Follow(v.Clock(), c.Vouched) // an anchor that was not saved still serves
	}
	return err
}

// comparison is this node's clock, and those of the other voters that answered.
type comparison struct {
	own    time.Time
	peers  []peerClock
	voters int
}

func (r *replica) compareClocks(own time.Time) (*comparison, error) {
	members, err := r.shard.members()
	if err != nil {
		return nil, err
	}
	all := members.All()
	clocks, errs := make([]peerClock, len(all)), make([]error, len(all))
	var asked sync.WaitGroup
	for i, peer := range all {
		if peer != r.shard.node.opts.Self.ID {
			asked.Go(func() { clocks[i], errs[i] = r.at(peer).clock() })
		}
	}
	asked.Wait()
	c := &comparison{own: own, voters: len(members.Voters)}
	for i, peer := range all {
		if errs[i] == nil && clocks[i].node != 0 && slices.Contains(members.Voters, peer) {
			c.peers = append(c.peers, clocks[i])
		}
	}
	return c, nil
}

// backs reports whether the clocks of a majority show a time.
func (c *comparison) backs(t time.Time) bool {
	count := 0
	for _, p := range append([]peerClock{{Now: c.own}}, c.peers...) {
		if clockwatch.Agree(p.Now, t) {
			count++
		}
	}
	return count > c.voters/2
}

// better returns a peer whose clock deserves more trust than this node's, or nil.
func (c *comparison) better(steady bool) *peerClock {
	if c.backs(c.own) {
		return nil
	}
	for _, p := range c.peers {
		if !clockwatch.Agree(p.Now, c.own) && (c.backs(p.Now) || !steady && !p.Vouched.IsZero()) {
			return &p
		}
	}
	return nil
}

// CompareClock implements [clockwatch.Peers]. The vault's committer calls it.
func (r *replica) CompareClock(w *clockwatch.Watch, now clockwatch.Reading, decisive bool) error {
	if last := r.clockBacked.Load(); last != nil && !decisive && now.Now.Sub(*last).Abs() < comparisonLasts {
		return nil
	}
	c, err := r.compareClocks(now.Now)
	if err != nil {
		return err
	}
	if p := c.better(now.Steady()); p != nil {
		return r.yieldTo(p, now.Now)
	}
	if decisive && !c.backs(c.own) {
		return fmt.Errorf("%w: %w: the leader's clock shows %s, and no majority of the nodes agrees with it within %v; correct the clocks, or start the nodes that are down",
			base.ErrDenied, retention.ErrClock, now.Now.Format(time.RFC3339), clockwatch.Tolerance)
	}
	for _, p := range c.peers {
		_ = w.Follow(now, p.Vouched) // an anchor that was not saved still serves
	}
	r.clockBacked.Store(&now.Now)
	return nil
}

// yieldTo hands the shard to a peer. The error makes the writer send its transaction to the next leader.
func (r *replica) yieldTo(p *peerClock, own time.Time) error {
	n := r.shard.node
	n.opts.Logger.Error("this node's clock differs from those of its peers, so it gives up leading; correct the clock", "vault", r.name, "clock", own, "peer", p.node, "peerClock", p.Now)
	if err := n.loop.ask(func(h *groups.Host) error { return h.Transfer(r.shard.id, p.node) }); err != nil {
		n.complain("cannot transfer leadership of the shard", err)
	}
	return fmt.Errorf("vault %q: %w: its clock shows %s, but that of node %d shows %s", r.name, base.ErrNotLeader, own.Format(time.RFC3339), p.node, p.Now.Format(time.RFC3339))
}
