package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"graven/internal/cluster/groups"
	"graven/internal/engine/base"
)

// A healthy node that leads fewer groups than a peer asks that peer for one. The node that asks knows whether it can
// lead, and the leader knows whether a handover would cost a transaction its locks, so either side can decline.

const (
	// spreadTicks is the time between two looks at who leads.
	spreadTicks = 10
	// yieldTicks is how long new transactions may wait while those with locks finish.
	yieldTicks = 10
	// transferTicks is how long a transfer may take. Raft abandons it after an election's time.
	transferTicks = 20
	// A node asks for the same group less and less often, but at least every lastAsk.
	lastAsk = 10 * time.Minute
	// restFor is how long a node asks for nothing after [Node.HandOver].
	restFor = time.Hour
)

// spreader evens out the leadership of the groups.
type spreader struct {
	node      *Node
	yielding  atomic.Bool               // this node is handing a group over; it does one at a time
	pausing   atomic.Pointer[shard]     // its vaults grant no locks meanwhile
	handedOff atomic.Pointer[time.Time] // the last call of HandOver

	asked map[groups.GroupID]attempt // owned by run
}

// attempt is the last request for a group.
type attempt struct {
	at    time.Time
	pause time.Duration // until the next one
}

// run asks for groups until the node ends.
func (sp *spreader) run() {
	n := sp.node
	after := cmp.Or(n.opts.SpreadAfter, 100*n.opts.Tick)
	if after < 0 {
		return
	}
	sp.asked = map[groups.GroupID]attempt{}
	every, steady := spreadTicks*n.opts.Tick, time.Duration(0)
	for n.pause(n.ctx, every) == nil {
		all, now := n.watchdog.view.get().groups, n.host.Now()
		if n.watchdog.grade() != fit || slices.ContainsFunc(all, func(s groups.Status) bool { return s.Leader == 0 }) {
			steady = 0
			continue
		}
		steady += every
		if at := sp.handedOff.Load(); steady < after || at != nil && now.Sub(*at).Abs() < restFor {
			continue
		}
		for _, s := range surplus(all, n.carriesVaults, n.ID()) {
			last := sp.asked[s.Group]
			since := now.Sub(last.at).Abs()
			if since < last.pause {
				continue
			}
			// The pause also grows after a success, in case this node keeps losing the group.
			if since > 2*lastAsk {
				last.pause = 0
			}
			sp.asked[s.Group] = attempt{now, min(max(after, 2*last.pause), lastAsk)}
			if err := sp.ask(s); err != nil {
				n.opts.Logger.Debug("a group stays with its leader for now", "group", s.Group, "err", err)
			}
			break
		}
	}
}

func (n *Node) carriesVaults(g groups.GroupID) bool {
	s := n.shard(g)
	return s != nil && (len(s.replicas()) > 0 || s.hasMirrors())
}

// surplus returns the groups whose move to a node would even out the leadership. Groups with vaults are counted among
// themselves, so that idle ones cannot make up for them. Every move reduces an imbalance, so the moves end.
func surplus(all []groups.Status, hasVaults func(groups.GroupID) bool, to groups.NodeID) (list []groups.Status) {
	total, busy := map[groups.NodeID]int{}, map[groups.NodeID]int{}
	for _, s := range all {
		if total[s.Leader]++; hasVaults(s.Group) {
			busy[s.Leader]++
		}
	}
	for _, counted := range []bool{true, false} {
		led := total
		if counted {
			led = busy
		}
		for _, s := range all {
			settled := len(s.Members.Learners)+len(s.Members.Outgoing) == 0
			if hasVaults(s.Group) == counted && s.Leader != 0 && settled && slices.Contains(s.Members.Voters, to) && led[s.Leader] >= led[to]+2 {
				list = append(list, s)
			}
		}
	}
	return list
}

// ask requests a group from its leader, if this node can serve all of it.
func (sp *spreader) ask(s groups.Status) error {
	n := sp.node
	if st, err := n.Status(); err != nil || !st.Ready || len(st.Warnings) > 0 {
		return errors.Join(err, fmt.Errorf("this node is not ready to lead: %q", slices.Concat(st.Problems, st.Warnings)))
	}
	ctx, cancel := context.WithTimeout(n.ctx, 2*(yieldTicks+transferTicks)*n.opts.Tick)
	defer cancel()
	if _, err := n.held(ctx, s.Group, holding{Index: s.Commit}); err != nil {
		return err
	}
	body, _, err := n.request(ctx, s.Leader, http.MethodPost, fmt.Sprintf("/groups/%d/yield", s.Group), nil, nil)
	if err != nil {
		return err
	}
	return body.Close()
}

// serveYield hands a group to the peer that asks for it, if that evens out the leadership and costs nobody a lock.
func (sp *spreader) serveYield(peer groups.NodeID, r *http.Request) error {
	n := sp.node
	g, err := groupNamed(r)
	if err != nil {
		return err
	}
	if sp.yielding.Swap(true) {
		return fmt.Errorf("%w: this node is handing over another group", base.ErrBusy)
	}
	defer sp.yielding.Store(false)
	now, err := n.watchdog.groups()
	if err != nil {
		return err
	}
	if n.opts.SpreadAfter < 0 || !slices.ContainsFunc(surplus(now.groups, n.carriesVaults, peer), func(s groups.Status) bool { return s.Group == g && s.Leading }) {
		return fmt.Errorf("%w: this node keeps group %d", base.ErrConflict, g)
	}
	s := n.shard(g)
	if s != nil {
		ctx, cancel := context.WithTimeout(n.ctx, yieldTicks*n.opts.Tick)
		defer cancel()
		resume, err := s.pauseLocks(ctx)
		if err != nil {
			return fmt.Errorf("%w: %w", base.ErrBusy, err)
		}
		defer resume()
	}
	if err := n.loop.ask(func(h *groups.Host) error { return h.Transfer(g, peer) }); err != nil {
		return hallError(err)
	}
	// A lock that is granted before the shard has heard of the next leader would be lost.
	for range transferTicks {
		if err := n.pause(n.ctx, n.opts.Tick); err != nil || s == nil || s.leads.Load() == 0 {
			return err
		}
	}
	return fmt.Errorf("%w: node %d has not taken over group %d", base.ErrBusy, peer, g)
}
