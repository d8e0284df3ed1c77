package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"graven/internal/cluster/groups"
	"graven/internal/engine/base"
	"graven/internal/storage/fsx"
	"graven/internal/storage/health"
)

// A node that cannot write steps aside: it hands its groups to fitter nodes, does not stand for election, and sends
// writers elsewhere. It goes on voting and storing entries for as long as it can.
//
// Leadership only ever moves to a node with a better grade. So it stays where it is when all nodes are equally sick.

// grade says how unfit a node is to lead. The numbers are sent to peers.
type grade int

const (
	fit   grade = iota
	short       // a large write did not fit on its disk lately
	unfit       // it has a fault, is far behind, is repairing a replica, or is shutting down
)

// lookTicks is the time between two looks of the watchdog.
const lookTicks = 3

// watchdog notices what is wrong with this node, and acts on it. It never waits for the loop or the disk.
type watchdog struct {
	node    *Node
	monitor *health.Monitor
	looks   atomic.Int64
	peers   peerReports
	view    loopView

	logWaits atomic.Bool // the loop waits for disk space
	draining atomic.Bool
	spell    atomic.Pointer[spell] // stored by run

	listing health.Task // of the store's vaults
	loose   atomic.Pointer[listing]
	reach   reach

	was  grade // at the last look; owned by run
	work sync.WaitGroup
}

// spell is a time without faults.
type spell struct {
	ctx context.Context // ends with the first fault
	end context.CancelFunc
}

// newWatchdog also makes the node use a disk that the watchdog sees.
func newWatchdog(n *Node) *watchdog {
	w := &watchdog{node: n, monitor: health.New(n.host.Disk, n.vaults.Signer, n.host.After, lookTicks*n.opts.Tick)}
	n.host.Disk = w.monitor.Disk()
	w.beginSpell()
	return w
}

func (w *watchdog) beginSpell() {
	ctx, end := context.WithCancel(context.Background())
	w.spell.Store(&spell{ctx, end})
}

// run looks after the node until it ends.
func (w *watchdog) run() {
	n := w.node
	w.monitor.KeepReserve(cmp.Or(n.opts.LogBytes, 64<<20) / 8)
	w.monitor.KeepHeadroom(min(health.Headroom, cmp.Or(n.opts.LogBytes, 64<<20)/2))
	for n.pause(n.ctx, lookTicks*n.opts.Tick) == nil {
		w.look()
	}
	w.listing.Stop()
	w.reach.task.Stop()
	w.peers.stop()
	w.work.Wait()
	w.monitor.Close()
}

func (w *watchdog) look() {
	w.looks.Add(1)
	w.monitor.Look()
	w.judgeProgress()
	faults, now := w.faults(), w.grade()
	if spell := w.spell.Load(); faults != 0 {
		spell.end()
	} else if spell.ctx.Err() != nil {
		w.beginSpell()
	}
	if now != fit || w.was != fit {
		w.tellPeers()
	}
	w.refresh()
	if now != w.was && !w.draining.Load() {
		w.work.Go(func() { w.log(now) }) // the log may be on the stalled disk
	}
	w.was = now
}

func (w *watchdog) log(now grade) {
	if now == fit {
		w.node.opts.Logger.Warn("this node is healthy again, and may lead")
		return
	}
	w.node.opts.Logger.Warn("this node leaves the leadership to healthier nodes, if there are any", "reason", w.reason())
}

func (w *watchdog) faults() health.Faults {
	faults := w.monitor.Faults()
	if w.logWaits.Load() {
		faults |= health.Full
	}
	return faults
}

func (w *watchdog) grade() grade {
	switch {
	case w.faults() != 0, w.draining.Load(), w.view.impaired.Load() != nil:
		return unfit
	case w.monitor.Short():
		return short
	}
	return fit
}

// reason explains a grade other than fit.
func (w *watchdog) reason() string {
	reasons := w.faults().Reasons()
	if impaired := w.view.impaired.Load(); impaired != nil {
		reasons = append(reasons, *impaired)
	}
	return cmp.Or(strings.Join(reasons, "; "), "the disk had no space for a write")
}

// logFull implements [groups.Options.Full]. The log uses up the reserve first, and then the loop waits.
func (w *watchdog) logFull() bool {
	n := w.node
	if n.loop == nil || !n.loop.running.Load() {
		return false
	}
	if w.monitor.Release() {
		return true
	}
	w.logWaits.Store(true)
	return n.pause(n.ctx, n.opts.Tick) == nil
}

// act does what the grades of this node and its peers call for. The loop calls it.
func (w *watchdog) act(h *groups.Host, all []groups.Status) {
	self, own, known := w.node.opts.Self.ID, w.grade(), w.peers.current(w.looks.Load())
	var avoid []groups.NodeID
	for id, r := range known {
		if r != nil && r.Grade == unfit {
			avoid = append(avoid, id)
		}
	}
	h.Avoid(avoid)
	h.Abstain(w.aside())
	led := map[groups.NodeID]int{} // so that not one node gets all groups
	for _, s := range all {
		led[s.Leader]++
	}
	for _, s := range all {
		if shard := w.node.shard(s.Group); shard != nil {
			shard.starved.Store(s.Leading && starved(s, known))
		}
		if s.Leader != self || own == fit {
			continue
		}
		heirs := slices.DeleteFunc(slices.Clone(s.Peers), func(p groups.Peer) bool {
			return p.Learner || !p.Active || known[p.Node] == nil || known[p.Node].Grade >= own
		})
		if len(heirs) == 0 {
			continue
		}
		best := slices.MinFunc(heirs, func(a, b groups.Peer) int {
			return cmp.Or(cmp.Compare(known[a.Node].Grade, known[b.Node].Grade),
				cmp.Compare(min(b.Match, s.Commit), min(a.Match, s.Commit)), cmp.Compare(led[a.Node], led[b.Node]))
		})
		led[best.Node]++
		_ = h.Transfer(s.Group, best.Node) // the next look tries again
	}
}

// starved reports whether a leader lacks a majority because the logs of its followers are about to fill up.
func starved(s groups.Status, known map[groups.NodeID]*report) bool {
	able, full := 1, 0
	for _, p := range s.Peers {
		switch r := known[p.Node]; {
		case p.Learner:
		case r != nil && r.LogFull:
			full++
		case p.Active:
			able++
		}
	}
	return full > 0 && able <= len(s.Members.Voters)/2
}

// aside reports whether a fitter node can lead this node's vaults.
func (w *watchdog) aside() bool {
	own := w.grade()
	if own == fit {
		return false
	}
	known := w.peers.current(w.looks.Load())
	for _, s := range w.view.get().groups {
		for _, id := range s.Members.Voters {
			if r := known[id]; s.Group != directoryGroup && r != nil && r.Grade < own {
				return true
			}
		}
	}
	return false
}

// refusal returns why this node takes no writes, or nil.
func (w *watchdog) refusal() error {
	if w.monitor.Current() == 0 && !w.logWaits.Load() {
		return nil
	}
	faults := w.faults()
	switch {
	case faults == 0:
		return nil
	case w.consult():
		return w.elsewhere()
	case w.frees(fsx.HalfClaim): // the vault refuses new data
		return nil
	case faults&health.Full != 0:
		return fmt.Errorf("node %s: %w, and no other node is able to take writes; free some space and try again", w.node.opts.Self.Name, base.ErrFull)
	case faults&health.NoSigner != 0:
		return fmt.Errorf("node %s: %w", w.node.opts.Self.Name, base.ErrNoSigner)
	}
	return w.unavailable()
}

// frees reports whether work with at least this claim is under way, and the headroom can make up for all faults.
func (w *watchdog) frees(least fsx.Claim) bool {
	return w.monitor.Claim() >= least && w.monitor.Faults() == health.Full && !w.logWaits.Load()
}

// elsewhere is the error for a write that another node can take.
func (w *watchdog) elsewhere() error {
	text := fmt.Sprintf("node %s has stepped aside because %s; send the request to another node", w.node.opts.Self.Name, w.reason())
	return &peerError{text, errors.Join(base.ErrNotLeader, base.ErrBusy)}
}

func (w *watchdog) unavailable() error {
	text := fmt.Sprintf("node %s is unavailable because %s; try again, or send the request to another node", w.node.opts.Self.Name, w.reason())
	return &peerError{text, base.ErrBusy}
}

// Fit is called by the vault before a write starts, with nil, and when a write was refused for lack of space or of a
// signer. It returns the error for the writer: [base.ErrNotLeader] if another node will take the write.
func (r *replica) Fit(refusal error) error {
	w := r.shard.node.watchdog
	if refusal == nil {
		if err := w.refusal(); err != nil || !r.shard.starved.Load() {
			return err
		}
		return fmt.Errorf("vault %q: %w on too many nodes; nothing was written; free some space and try again", r.name, base.ErrFull)
	}
	if w.monitor.Recheck(); w.consult() {
		return w.elsewhere()
	}
	return refusal
}

// graceTicks is how long a request may still take on a node that has a fault.
const graceTicks = 10

// disposalGraces is how many times as long it may take during a disposal, which can read the whole log.
const disposalGraces = 600

// guard runs a request, and ends its context if it goes on waiting while this node has a fault.
func (w *watchdog) guard(ctx context.Context, do func(context.Context) error) error {
	n := w.node
	limited, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(w.spell.Load().ctx, func() {
		for range disposalGraces {
			if n.pause(limited, graceTicks*n.opts.Tick) != nil || !w.frees(fsx.FullClaim) {
				break
			}
		}
		cancel()
	})()
	err := do(limited)
	switch {
	case err == nil || limited.Err() == nil || ctx.Err() != nil || !errors.Is(err, context.Canceled):
		return err
	case errors.Is(err, base.ErrUnknown):
		return fmt.Errorf("%w: %v", base.ErrUnknown, w.unavailable()) //nolint:errorlint // ErrBusy would say that nothing was written
	}
	return w.unavailable()
}

// Guard is called by the vault to run a commit, which a full or stalled disk must not keep waiting for ever.
func (r *replica) Guard(ctx context.Context, commit func(context.Context) error) error {
	w := r.shard.node.watchdog
	if err := w.refusal(); err != nil {
		return err
	}
	err := w.guard(ctx, commit)
	if errors.Is(err, base.ErrFull) && !errors.Is(err, base.ErrUnknown) && w.monitor.Short() { // for example in its keyring
		return r.Fit(err)
	}
	return err
}

// Drain says that this node is about to stop. From then on it is not ready, and leaves the leadership to others.
func (n *Node) Drain() { n.watchdog.draining.Store(true) }
