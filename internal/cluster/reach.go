package cluster

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"graven/internal/cluster/groups"
	"graven/internal/storage/health"
	"graven/internal/util/syncx"
)

// A node can hear its leaders while they do not hear it, or while they have lost their majority. It then knows a leader
// for every group and cannot serve. So readiness makes the round trip that a linearizable read makes, in every group.

// reachTicks is how long an answer about readiness waits for the leaders. Raft gives up a read after ten.
const reachTicks = 12

// reach is the outcome of the last round trips.
type reach struct {
	task health.Task
	// lost says that a leader has not confirmed the last read. A loop that is merely slow does not set it.
	lost atomic.Bool
	// directory says that this node has caught up with the directory since its start, and so knows which vaults exist.
	directory atomic.Bool
}

// reachLeaders starts the round trips, unless some have started since the last look. The channel is closed when all
// have succeeded or were given up.
func (w *watchdog) reachLeaders() <-chan struct{} {
	return w.reach.task.Start(&w.work, w.looks.Load(), func() {
		ctx, cancel := context.WithTimeout(w.node.ctx, 2*reachTicks*w.node.opts.Tick)
		defer cancel()
		all := w.view.get().groups
		if !slices.Contains(syncx.Map(all, func(_ int, s groups.Status) bool { return w.reachLeader(ctx, s.Group) }), false) {
			w.reach.lost.Store(false)
		}
	})
}

// reachLeader asks until a group's leader confirms a read. A handover loses a read too, but the next one succeeds.
func (w *watchdog) reachLeader(ctx context.Context, g groups.GroupID) (reached bool) {
	n := w.node
	for {
		read, err := n.loop.readIndexWithin(ctx, g)
		if err != nil || ctx.Err() != nil {
			return false
		}
		if !read.Lost {
			if g == directoryGroup && !w.reach.directory.Load() {
				w.reach.directory.Store(n.directory.await(ctx, read.Index) == nil)
			}
			return true
		}
		if w.reach.lost.Store(true); n.pause(ctx, n.opts.Tick) != nil {
			return false
		}
	}
}

// describeReach makes the round trips for a node that has no other problem.
func (w *watchdog) describeReach(st *Status) {
	done := w.reachLeaders()
	// Round trips that have been running for long have kept an earlier question waiting already.
	if left := reachTicks - lookTicks*max(0, w.reach.task.Age(w.looks.Load())-1); left > 0 {
		select {
		case <-done:
		case <-w.node.host.After(time.Duration(left) * w.node.opts.Tick):
		}
	}
	switch {
	case w.reach.lost.Load():
		st.problem("this node's messages do not reach its leaders, or a leader has no majority")
	case !w.reach.directory.Load():
		st.problem("this node has not caught up with group %d yet", directoryGroup)
	}
}
