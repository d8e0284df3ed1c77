package cluster

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"graven/internal/cluster/groups"
	"graven/internal/engine/base"
)

// loopView is the state of the groups as the loop last showed it. It can be read while the loop hangs.
type loopView struct {
	newest   atomic.Pointer[groupStates]
	impaired atomic.Pointer[string] // why a shard of this node cannot keep up; nil: all can

	mu      sync.Mutex
	pending chan struct{} // guarded by mu: closed when the loop has got to the refresh that waits; nil: none does
	asked   int64         // guarded by mu: the look at which that was posted
}

type groupStates struct {
	groups []groups.Status // ascending
	dead   error
}

func (v *loopView) get() *groupStates {
	if s := v.newest.Load(); s != nil {
		return s
	}
	return &groupStates{}
}

// refresh lets the loop show its state and act on the grades. It returns a channel that is closed when that is done,
// and for how many looks the loop has kept it waiting. The channel is nil if the loop has ended.
func (w *watchdog) refresh() (done <-chan struct{}, late int64) {
	v, l := &w.view, w.node.loop
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.pending != nil {
		return v.pending, w.looks.Load() - v.asked
	}
	pending := make(chan struct{})
	if !l.post(func() {
		defer close(pending)
		v.mu.Lock()
		v.pending = nil
		v.mu.Unlock()
		w.logWaits.Store(false)
		now := &groupStates{dead: l.dead}
		for _, id := range l.host.Groups() {
			s := l.host.Status(id)
			s.Group = id // the role has it only after the group's first turn
			now.groups = append(now.groups, s)
		}
		v.newest.Store(now)
		w.act(l.host, now.groups)
	}) {
		return nil, 0
	}
	v.pending, v.asked = pending, w.looks.Load()
	return pending, 0
}

// groups returns the state of the groups now, or the last one that is known if the loop does not answer soon.
func (w *watchdog) groups() (*groupStates, error) {
	done, late := w.refresh()
	if done == nil {
		return w.view.get(), errClosed
	}
	if late <= 2 {
		select {
		case <-done:
		case <-w.node.host.After(5 * w.node.opts.Tick):
		}
	}
	return w.view.get(), nil
}

// hungLooks is how long the loop may keep a refresh waiting before the node counts as not ready.
const hungLooks = 10

// loopHangs reports whether the loop has done nothing for seconds, whatever the reason.
func (w *watchdog) loopHangs() bool {
	w.view.mu.Lock()
	defer w.view.mu.Unlock()
	return w.view.pending != nil && w.looks.Load()-w.view.asked > hungLooks
}

// A shard is far behind if it has not applied what was committed behindLooks ago, or lacks behindEntries.
const (
	behindLooks   = 17
	behindEntries = 2000
)

// progress follows how fast a shard applies its entries.
type progress struct {
	behind atomic.Bool
	// The entry that was the newest at a look. The watchdog's goroutine owns them.
	target uint64
	since  int64
}

// follow takes the numbers of one look. A shard that was behind has recovered when it reaches a target in time.
func (p *progress) follow(look int64, applied, committed uint64) {
	late := look-p.since > behindLooks
	switch {
	case applied >= committed:
		p.behind.Store(false)
		p.target, p.since = committed, look
	case applied >= p.target:
		p.behind.Store(late && p.behind.Load() || committed-applied > behindEntries)
		p.target, p.since = committed, look
	case late:
		p.behind.Store(true)
	}
}

// judgeProgress finds out whether a shard is far behind, or has a replica that is being repaired.
func (w *watchdog) judgeProgress() {
	var impaired *string
	for _, g := range w.view.get().groups {
		s := w.node.shard(g.Group)
		if s == nil {
			continue
		}
		if s.progress.follow(w.looks.Load(), s.applied.Load(), max(g.Commit, g.Announced)); s.progress.behind.Load() {
			impaired = new(farBehind(s.id))
		}
		for _, r := range s.replicas() {
			if r.inRepair() {
				impaired = new(repairing)
			} else if r.isOutdated() {
				impaired = new("a vault needs a newer release")
			}
		}
	}
	w.view.impaired.Store(impaired)
}

const repairing = "a replica is out of service after a failed write or damage, and is being repaired"

func farBehind(g groups.GroupID) string { return fmt.Sprintf("this node is far behind in group %d", g) }

// inRepair reports whether the replica must be reopened or rebuilt.
func (r *replica) inRepair() bool {
	if r.renewing.Load() || r.damage() != nil {
		return true
	}
	v := r.vault.Load()
	return v != nil && errors.Is(v.Writable(), base.ErrPoisoned)
}
