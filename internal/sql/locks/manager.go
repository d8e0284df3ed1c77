package locks

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Errors of [Manager.Acquire].
var (
	ErrDeadlock   = errors.New("deadlock detected")
	ErrLimit      = errors.New("too many advisory locks")
	ErrGroupLimit = errors.New("too many advisory locks of one group")
)

// Manager holds the locks of one database. It is safe for concurrent use.
type Manager struct {
	// Now, if set before the first request, tells when a wait begins.
	Now func() time.Time

	limit, groupLimit int
	stoppedReaders    atomic.Bool

	// mu guards everything below, and the fields of all owners. It is never held while a request waits.
	mu       sync.Mutex
	locks    map[Name]*lock // those with a holder
	advisory int            // holders of advisory locks
	groups   map[string]int // the same, by the group of the owner
	waiting  map[*waiter]bool
	unused   []*lock // kept for reuse, so that a short statement allocates none
}

const maxUnused = 64

// New returns a manager that grants at most limit advisory locks, and at most groupLimit to the owners of one group.
func New(limit, groupLimit int) *Manager {
	return &Manager{limit: limit, groupLimit: groupLimit, locks: map[Name]*lock{}, groups: map[string]int{}, waiting: map[*waiter]bool{}}
}

// Owner holds locks. It is for one goroutine at a time.
type Owner struct {
	Group string // owners of one group share a limit
	ID    int64  // names it in [Manager.List]; set it before the first request

	held    []grant       // in the order of acquisition
	lasting map[grant]int // how often each lasting lock was acquired
	waits   *waiter
}

// Mark returns the number of locks that the owner has acquired and not released, not counting lasting ones.
func (o *Owner) Mark() int { return len(o.held) }

type grant struct {
	name Name
	mode Mode
}

type lock struct {
	holders []holder
	queue   []*waiter
	first   [1]holder // the memory of holders while there is only one
}

type holder struct {
	owner          *Owner
	modes, lasting Mode
}

// Request asks for a lock in one mode.
type Request struct {
	Name    Name
	Mode    Mode
	Lasting bool // the lock stays until [Manager.Free]
	NoWait  bool // return [Busy] instead of waiting
	// Waiting, if set, is called before the request begins to wait. It derives the context that bounds the wait.
	Waiting func(context.Context) (context.Context, context.CancelFunc)
}

type waiter struct {
	Request
	owner   *Owner
	since   time.Time
	passes  bool          // it does not wait for the requests ahead of it
	granted chan struct{} // closed when it is
}

// Outcome is the result of a request that did not fail.
type Outcome int

// The outcomes of [Manager.Acquire].
const (
	Busy     Outcome = iota // another owner is in the way, and the request was not to wait
	Acquired                // the owner has the lock now
	Held                    // the owner already had it in that mode
)

// Acquire takes a lock, and waits for it if necessary. If ctx ends first, the error is its cause.
func (m *Manager) Acquire(ctx context.Context, o *Owner, r Request) (Outcome, error) {
	w, outcome, err := m.request(o, r)
	if w == nil {
		return outcome, err
	}
	if r.Waiting != nil {
		var end context.CancelFunc
		ctx, end = r.Waiting(ctx)
		defer end()
	}
	select {
	case <-w.granted:
		return Acquired, nil
	case <-ctx.Done():
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if o.waits == nil { // granted in the meantime
		return Acquired, nil
	}
	m.withdraw(w)
	return Busy, context.Cause(ctx)
}

// request grants a lock, refuses it, or returns the waiter that it has queued.
func (m *Manager) request(o *Owner, r Request) (*waiter, Outcome, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if r.Name.Kind == Table && r.Mode&AccessExclusive != 0 {
		m.stoppedReaders.Store(true)
	}
	l := m.locks[r.Name]
	h := l.holder(o)
	switch {
	case h != nil && !r.Lasting && h.modes&r.Mode == r.Mode:
		return nil, Held, nil
	case h != nil || r.Name.Kind != Advisory:
	case m.advisory >= m.limit:
		return nil, Busy, ErrLimit
	case m.groups[o.Group] >= m.groupLimit:
		return nil, Busy, ErrGroupLimit
	}
	if l == nil {
		if n := len(m.unused); n > 0 {
			l, m.unused = m.unused[n-1], m.unused[:n-1]
		} else {
			l = &lock{}
			l.holders = l.first[:0]
		}
		m.locks[r.Name] = l
	}
	// A holder passes the queue, because the requests in it may be waiting for that holder. Soft locks on a busy row
	// overlap, so they would keep a firm request waiting for ever if they passed it.
	asked := waiter{Request: r, owner: o, passes: h != nil || r.Name.Kind == Row && !r.Mode.IsSoft()}
	if !l.blocks(&asked, l.queue) {
		m.grant(l, &asked)
		return nil, Acquired, nil
	}
	if r.NoWait {
		return nil, Busy, nil
	}
	w := &waiter{Request: r, owner: o, passes: asked.passes, granted: make(chan struct{})}
	l.queue, o.waits = append(l.queue, w), w
	m.waiting[w] = true
	if m.Now != nil {
		w.since = m.Now()
	}
	if m.deadlocks(o) {
		m.withdraw(w)
		return nil, Busy, ErrDeadlock
	}
	return w, Busy, nil
}

func (l *lock) holder(o *Owner) *holder {
	for i := 0; l != nil && i < len(l.holders); i++ {
		if l.holders[i].owner == o {
			return &l.holders[i]
		}
	}
	return nil
}

func (h *holder) blocks(w *waiter) bool {
	return h.owner != w.owner && w.Mode.Conflicts(h.modes|h.lasting)
}

// blocks reports whether w has to wait for a holder, or for one of the requests ahead of it.
func (l *lock) blocks(w *waiter, ahead []*waiter) bool {
	for i := range l.holders {
		if l.holders[i].blocks(w) {
			return true
		}
	}
	return !w.passes && slices.ContainsFunc(ahead, func(a *waiter) bool { return w.Mode.Conflicts(a.Mode) })
}

func (m *Manager) grant(l *lock, w *waiter) {
	o := w.owner
	h := l.holder(o)
	if h == nil {
		l.holders = append(l.holders, holder{owner: o})
		h = &l.holders[len(l.holders)-1]
		m.count(w.Name, o, 1)
	}
	if !w.Lasting {
		o.held = append(o.held, grant{w.Name, w.Mode &^ h.modes})
		h.modes |= w.Mode
		return
	}
	if o.lasting == nil {
		o.lasting = map[grant]int{}
	}
	o.lasting[grant{w.Name, w.Mode}]++
	h.lasting |= w.Mode
}

func (m *Manager) count(name Name, o *Owner, by int) {
	if name.Kind != Advisory {
		return
	}
	m.advisory += by
	if m.groups[o.Group] += by; m.groups[o.Group] == 0 {
		delete(m.groups, o.Group)
	}
}

// withdraw takes a request out of its queue.
func (m *Manager) withdraw(w *waiter) {
	l := m.locks[w.Name]
	l.queue = slices.DeleteFunc(l.queue, func(other *waiter) bool { return other == w })
	w.owner.waits = nil
	delete(m.waiting, w)
	m.wake(w.Name, l)
}

// wake grants, in order, the requests that need not wait any longer, and forgets a lock that is no longer used.
func (m *Manager) wake(name Name, l *lock) {
	still := l.queue[:0]
	for _, w := range l.queue {
		if l.blocks(w, still) {
			still = append(still, w)
			continue
		}
		m.grant(l, w)
		w.owner.waits = nil
		delete(m.waiting, w)
		close(w.granted)
	}
	clear(l.queue[len(still):])
	if l.queue = still; len(l.holders) == 0 {
		if delete(m.locks, name); len(m.unused) < maxUnused {
			m.unused = append(m.unused, l)
		}
	}
}

// drop takes modes away from a holder.
func (m *Manager) drop(o *Owner, name Name, modes, lasting Mode) {
	l := m.locks[name]
	h := l.holder(o)
	if h == nil { // a Server has dropped it out of order
		return
	}
	h.modes &^= modes
	h.lasting &^= lasting
	if h.modes|h.lasting == 0 {
		l.holders = slices.DeleteFunc(l.holders, func(h holder) bool { return h.owner == o })
		m.count(name, o, -1)
	}
	m.wake(name, l)
}

// Release releases the locks that an owner has acquired since a mark.
func (m *Manager) Release(o *Owner, mark int) {
	if len(o.held) <= mark {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, g := range slices.Backward(o.held[mark:]) {
		m.drop(o, g.name, g.mode, 0)
	}
	clear(o.held[mark:])
	if o.held = o.held[:mark]; mark == 0 && cap(o.held) > 1024 {
		o.held = nil
	}
}

// Free undoes one acquisition of a lasting lock. It returns false if the owner does not have the lock.
func (m *Manager) Free(o *Owner, name Name, mode Mode) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	g := grant{name, mode}
	if o.lasting[g] == 0 {
		return false
	}
	if o.lasting[g]--; o.lasting[g] == 0 {
		delete(o.lasting, g)
		m.drop(o, name, 0, mode)
	}
	return true
}

// FreeAll releases all lasting locks of an owner.
func (m *Manager) FreeAll(o *Owner) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for g := range o.lasting {
		m.drop(o, g.name, 0, g.mode)
	}
	o.lasting = nil
}

// Modes returns the modes in which an owner holds a lock.
func (m *Manager) Modes(o *Owner, name Name) Mode {
	m.mu.Lock()
	defer m.mu.Unlock()
	if h := m.locks[name].holder(o); h != nil {
		return h.modes | h.lasting
	}
	return 0
}

// MayStopReaders reports whether any owner has ever asked for a table in a mode that conflicts with [AccessShare].
func (m *Manager) MayStopReaders() bool { return m.stoppedReaders.Load() }

// Waiting returns the number of requests that wait.
func (m *Manager) Waiting() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.waiting)
}
