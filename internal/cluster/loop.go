package cluster

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"graven/internal/cluster/groups"
	"graven/internal/engine/base"
	"graven/internal/util/syncx"
)

// loop drives all Raft groups of this node: it alone uses the host. Whoever wants something of
// it posts a function. While a turn syncs, what is posted gathers, and goes into the next one.
type loop struct {
	host *groups.Host
	node *Node

	mu     sync.Mutex
	todo   []func()      // guarded by mu
	closed bool          // guarded by mu: nothing is posted any more
	wake   chan struct{} // buffered 1
	stop   chan struct{}

	running atomic.Bool // from here on only run uses the host
	awaited atomic.Bool // another node sent a transaction here, and waits until it has it itself

	dead    error                          // why the host does nothing any more
	waiting map[groups.GroupID][]*proposal // indexes ascending, not decided yet
	reading map[uint64]chan<- groups.Read  // by number
	reads   uint64                         // numbers given out
	after   func(time.Duration) <-chan time.Time
}

// proposal is one that this node made as a leader.
type proposal struct {
	term, index uint64
	done        chan error // buffered 1: nil, errLost or errSuperseded
}

func newLoop(h *groups.Host, n *Node) *loop {
	return &loop{
		host: h, node: n, wake: make(chan struct{}, 1), stop: make(chan struct{}), after: n.host.After,
		waiting: map[groups.GroupID][]*proposal{}, reading: map[uint64]chan<- groups.Read{},
	}
}

// post lets the loop do something soon. It reports false if the loop has ended.
func (l *loop) post(do func()) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return false
	}
	l.todo = append(l.todo, do)
	syncx.Signal(l.wake)
	return true
}

// ask is post for those who need the answer.
func (l *loop) ask(do func(h *groups.Host) error) error {
	done := make(chan error, 1)
	if !l.post(func() { done <- do(l.host) }) {
		return errClosed
	}
	return <-done
}

// askWithin is ask for a caller who must not hang with the loop. If ctx ends first, do is never called.
func (l *loop) askWithin(ctx context.Context, do func(h *groups.Host) error) error {
	var claimed atomic.Bool
	done := make(chan error, 1)
	if !l.post(func() {
		if !claimed.Swap(true) {
			done <- do(l.host)
		}
	}) {
		return errClosed
	}
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		if claimed.Swap(true) {
			return <-done
		}
		return fmt.Errorf("%w: %w", base.ErrBusy, ctx.Err())
	}
}

// maxBacklog is how many functions may wait for the loop before frames are dropped.
const maxBacklog = 4096

// offer is post for a frame, which its sender repeats. A loop that hangs would collect them without bound.
func (l *loop) offer(do func()) {
	l.mu.Lock()
	full := len(l.todo) >= maxBacklog
	l.mu.Unlock()
	if !full {
		l.post(do)
	}
}

func (l *loop) close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.closed {
		l.closed = true
		close(l.stop)
	}
}

func (l *loop) run() {
	defer l.end()
	tick := l.after(l.node.opts.Tick)
	var tell <-chan time.Time // nil: the others know all that is committed
	for {
		select {
		case <-l.wake:
		case <-tell:
			l.host.Tell(l.node.opts.Network.Send)
			tell = nil
		case <-tick:
			l.host.Tick()
			tick = l.after(l.node.opts.Tick)
		case <-l.stop:
			return
		}
		if l.awaited.Swap(false) {
			l.host.Hurry()
		}
		for l.work() || l.host.Ready() {
			out, err := l.host.Turn(l.node.opts.Network.Send)
			if err != nil && l.dead == nil {
				l.dead = err
				l.node.opts.Logger.Error("this node has stopped participating in the cluster until it is restarted", "err", err)
				close(l.node.dead)
				l.lose(nil)
			}
			l.deliver(out)
		}
		if tell == nil && l.host.Holds() {
			tell = l.after(behind / 2)
		}
	}
}

// behind is how long the others may not know yet what is committed here, when no more entries
// come that tell them. A read that must be new asks, and does not wait for that.
const behind = 10 * time.Millisecond

// end lets nobody wait for ever.
func (l *loop) end() {
	l.lose(nil)
	l.work()
	l.lose(nil)
}

// work does what was posted, and reports whether there was anything.
func (l *loop) work() bool {
	l.mu.Lock()
	todo := l.todo
	l.todo = nil
	l.mu.Unlock()
	for _, do := range todo {
		do()
	}
	return len(todo) > 0
}

// deliver hands on what a turn has brought.
func (l *loop) deliver(out groups.Output) {
	for _, in := range out.Installs {
		l.node.hand(in.Group, item{install: &in})
	}
	for _, c := range out.Committed {
		l.node.hand(c.Group, item{entries: c.Entries, own: l.settle(c)})
	}
	for _, r := range out.Roles {
		if !r.Leading {
			l.lose(&r)
		}
		l.node.hand(r.Group, item{role: &r})
	}
	for _, r := range out.Reads {
		if c := l.reading[r.Ctx]; c != nil {
			delete(l.reading, r.Ctx)
			c <- r
		}
	}
}

// settle answers the proposals that these entries decide, and returns the indexes of those that
// are this node's own. One whose place another entry took is lost for certain.
func (l *loop) settle(c groups.Committed) (own map[uint64]bool) {
	list := l.waiting[c.Group]
	for _, e := range c.Entries {
		if len(list) == 0 {
			break
		}
		if p := list[0]; p.index == e.Index {
			list = list[1:]
			if p.term != e.Term {
				p.done <- errSuperseded
				continue
			}
			if own == nil {
				own = map[uint64]bool{}
			}
			own[e.Index] = true
			p.done <- nil
		}
	}
	l.waiting[c.Group] = list
	return own
}

// lose answers the proposals of a group in which this node does not lead any more, or of all:
// nobody knows what becomes of them.
func (l *loop) lose(role *groups.Role) {
	for g, list := range l.waiting {
		if role == nil || g == role.Group {
			for _, p := range list {
				p.done <- errLost
			}
			delete(l.waiting, g)
		}
	}
	if role == nil {
		for n, c := range l.reading {
			delete(l.reading, n)
			c <- groups.Read{Lost: true}
		}
	}
}

// propose asks a group to agree on data, as its leader in a term, and waits for the decision.
// groups.ErrNotLeader and errSuperseded: it is not decided and will not be. errLost: nobody knows.
func (l *loop) propose(g groups.GroupID, term uint64, data []byte) (index uint64, err error) {
	p := &proposal{term: term, done: make(chan error, 1)}
	ok := l.post(func() {
		if l.dead != nil {
			p.done <- l.dead
			return
		}
		var err error
		if p.index, err = l.host.Propose(g, term, data); err != nil {
			p.done <- err
			return
		}
		l.waiting[g] = append(l.waiting[g], p)
	})
	if !ok {
		return 0, errClosed
	}
	err = <-p.done
	return p.index, err
}

// readIndex asks up to which entry a linearizable read must see.
func (l *loop) readIndex(g groups.GroupID) (groups.Read, error) {
	return l.readIndexWithin(context.Background(), g)
}

// readIndexWithin is readIndex for a caller who must not hang with the loop. The read is lost if ctx ends first.
func (l *loop) readIndexWithin(ctx context.Context, g groups.GroupID) (groups.Read, error) {
	answer := make(chan groups.Read, 1)
	ok := l.post(func() {
		l.reads++
		n := l.reads
		l.reading[n] = answer
		if err := l.host.ReadIndex(g, n); err != nil {
			delete(l.reading, n)
			answer <- groups.Read{Lost: true}
		}
	})
	if !ok {
		return groups.Read{}, errClosed
	}
	select {
	case read := <-answer:
		return read, nil
	case <-ctx.Done():
		return groups.Read{Lost: true}, nil
	}
}
