package locks

import (
	"context"
	"errors"
	"maps"
	"math"
	"slices"
	"sync/atomic"

	"graven/internal/util/fence"
)

// ErrSessionLost means that a lasting lock was lost. The loss of any other lock is [fence.ErrLost].
var ErrSessionLost = errors.New("a session-level advisory lock was lost")

// Remote is one owner's view of the leader's locks, with the methods of a [Manager]. It is for one goroutine at a time.
type Remote struct {
	// Restorable reports whether lost table and row locks may be taken again, instead of failing the transaction.
	// Soft ones always may.
	Restorable func() bool
	// Lost is called from another goroutine when a lasting lock is lost.
	Lost func()
	// MovedAt is a record after which no previous holder of the owner's locks has changed a primary key.
	MovedAt uint64

	id      int64
	client  *Client
	owner   *Owner
	mirror  *Manager      // has only this owner's locks
	spare   map[Name]Mode // held at the leader, but not in the mirror
	stream  *stream       // on which both were granted
	token   string
	unwatch func() bool // stops the call of Lost
	awaited atomic.Pointer[Name]

	// Guarded by client.mu.
	reads   map[Name]Mode // locks that the leader does not know of
	known   *stream       // on which the transaction may hold any lock
	replies chan message
}

// Remote returns the view for an owner. Set Restorable and Lost before its first use.
func (c *Client) Remote(o *Owner) *Remote {
	return &Remote{id: c.lastID.Add(1), client: c, owner: o, mirror: New(math.MaxInt, math.MaxInt), spare: map[Name]Mode{}, reads: map[Name]Mode{}}
}

// isRead reports whether g is the lock that a plain query takes. Its loss fails nothing.
func (g grant) isRead() bool { return g.name.Kind == Table && g.mode.Firm() == AccessShare }

func (r *Remote) relies() bool {
	return len(r.owner.lasting) > 0 || slices.ContainsFunc(r.owner.held, func(g grant) bool { return !g.isRead() })
}

func (r *Remote) reliesFirmly() bool {
	return len(r.owner.lasting) > 0 || slices.ContainsFunc(r.owner.held, func(g grant) bool { return !g.isRead() && !g.mode.IsSoft() })
}

// do runs requests on a stream that has all the owner's locks, and again on a new one if that breaks.
func (r *Remote) do(ctx context.Context, dials int, requests func() error) error {
	for {
		var err error
		if !r.stream.alive() {
			err = r.reconnect(ctx, dials)
		}
		if err == nil {
			err = requests()
		}
		if !errors.Is(err, errBroken) {
			return err
		}
	}
}

func (r *Remote) reconnect(ctx context.Context, dials int) error {
	var lost []claim
	for _, g := range r.owner.held {
		if !g.isRead() {
			lost = append(lost, claimOf(g.name, g.mode))
		}
	}
	if len(r.owner.lasting) > 0 {
		return ErrSessionLost
	}
	if r.reliesFirmly() && !r.Restorable() || slices.ContainsFunc(lost, func(c claim) bool { return c.Name.Kind == Advisory }) {
		return fence.ErrLost
	}
	clear(r.spare)
	if r.token = ""; lost != nil {
		r.client.mu.Lock()
		maps.DeleteFunc(r.reads, func(name Name, mode Mode) bool { return !(grant{name, mode}).isRead() }) // they are among the lost
		r.client.mu.Unlock()
	}
	s, err := r.client.connect(ctx, dials)
	if err == nil && lost != nil {
		var a message
		if a, err = r.client.call(ctx, s, r, message{Op: opReserve, Locks: lost}, nil); err == nil && len(a.Locks) < len(lost) {
			err = fence.ErrLost
		}
	}
	if err == nil {
		r.stream = s
	}
	return err
}

// Acquire is [Manager.Acquire]. When it returns a new lock, this node has the commits of all previous holders.
func (r *Remote) Acquire(ctx context.Context, o *Owner, q Request) (Outcome, error) {
	g := grant{q.Name, q.Mode}
	if h := r.mirror.locks[q.Name].holder(o); h != nil && q.Lasting {
		g.mode &^= h.lasting
	} else if h != nil {
		g.mode &^= h.modes
	}
	if g.mode == 0 || g.isRead() && r.client.grantRead(r, g, false) || g.mode.IsSoft() && !g.isRead() && r.client.grantSoft(r, g) {
		return r.mirror.Acquire(ctx, o, q)
	}
	dials, optional := maxDials, g.isRead() && !r.relies()
	if optional { // a query that accepts old data needs no leader
		dials = 1
	}
	var a message
	q.Mode = g.mode
	err := r.do(ctx, dials, func() (err error) { a, err = r.request(ctx, q); return err })
	if err != nil && optional && !r.stream.alive() && ctx.Err() == nil {
		r.client.grantRead(r, g, true)
		return r.mirror.Acquire(ctx, o, q)
	}
	if err != nil || a.Locks == nil {
		return Busy, err
	}
	outcome, _ := r.mirror.Acquire(ctx, o, q) // it has no other owners and no limits
	if q.Lasting && r.unwatch == nil {
		r.unwatch = context.AfterFunc(r.stream.ctx, r.Lost)
	}
	if err := r.client.reach(ctx, a.Position); err != nil {
		if q.Lasting { // the failure of the statement releases any other lock
			r.Free(o, q.Name, q.Mode)
		}
		return Busy, err
	}
	return outcome, nil
}

// request takes a lock from the spare ones, or asks for it. It holds no spare locks while it waits, because they
// could cause a deadlock that one server does not have.
func (r *Remote) request(ctx context.Context, q Request) (a message, err error) {
	m := message{Op: opAcquire, Locks: []claim{claimOf(q.Name, q.Mode)}, Lasting: q.Lasting, NoWait: q.NoWait || len(r.spare) > 0}
	if q.Lasting || r.spare[q.Name]&q.Mode != q.Mode {
		a, err = r.client.call(ctx, r.stream, r, m, q.Waiting)
	} else {
		a.Locks = m.Locks
	}
	if err == nil && a.Locks == nil && m.NoWait && !q.NoWait {
		spare := claims(r.spare)
		r.Flush()
		m.NoWait = false
		if a, err = r.client.call(ctx, r.stream, r, m, q.Waiting); err == nil && !q.Lasting {
			err = r.reserve(ctx, spare)
		}
	}
	if a.Locks != nil && !q.Lasting {
		if r.spare[q.Name] &^= q.Mode; r.spare[q.Name] == 0 {
			delete(r.spare, q.Name)
		}
	}
	return a, err
}

// Reserve takes those of some row locks that are free, in one round trip. Acquire then needs none for them.
func (r *Remote) Reserve(ctx context.Context, rows map[string]Mode) error {
	var list []claim
	for key, mode := range rows {
		name := Name{Row, key}
		if mode &^= r.Modes(r.owner, name) | r.spare[name]; mode != 0 {
			list = append(list, claimOf(name, mode))
		}
	}
	if list == nil {
		return nil
	}
	return r.do(ctx, maxDials, func() error { return r.reserve(ctx, list) })
}

func (r *Remote) reserve(ctx context.Context, list []claim) error {
	a, err := r.client.call(ctx, r.stream, r, message{Op: opReserve, Locks: list}, nil)
	if err != nil || a.Locks == nil {
		return err
	}
	for _, c := range a.Locks {
		r.spare[c.Name] |= c.modes()
	}
	return r.client.reach(ctx, a.Position)
}

// Modes is [Manager.Modes].
func (r *Remote) Modes(o *Owner, name Name) Mode { return r.mirror.Modes(o, name) }

// Release is [Manager.Release], but the leader keeps the locks until [Remote.Flush].
func (r *Remote) Release(o *Owner, mark int) {
	r.client.mu.Lock()
	for _, g := range o.held[min(mark, o.Mark()):] {
		if r.reads[g.name]&g.mode == 0 {
			r.spare[g.name] |= g.mode
		} else if r.reads[g.name] &^= g.mode; r.reads[g.name] == 0 {
			delete(r.reads, g.name)
		}
	}
	r.client.mu.Unlock()
	r.mirror.Release(o, mark)
}

// release waits for the leader, so that the locks are free on every node afterwards.
func (r *Remote) release(s *stream, m message) {
	_, _ = r.client.call(context.Background(), s, r, m, nil) // a broken stream releases them too
}

// Flush gives back the locks that were released, or reserved and not used.
func (r *Remote) Flush() {
	if len(r.spare) > 0 {
		r.client.mu.Lock()
		s := r.known
		r.client.mu.Unlock()
		r.release(s, message{Op: opDrop, Locks: claims(r.spare)})
		r.spare = map[Name]Mode{}
	}
}

// End releases the locks of a transaction. moved says whether it has changed a primary key.
func (r *Remote) End(moved bool) {
	r.client.mu.Lock()
	s := r.known
	large := r.owner.Mark() > 64 // maps keep the memory of a large transaction
	if r.known = nil; large {
		r.reads = map[Name]Mode{}
	}
	clear(r.reads)
	r.client.mu.Unlock()
	r.release(s, message{Op: opEnd, Moved: moved})
	r.mirror.Release(r.owner, 0)
	if large && len(r.owner.lasting) == 0 {
		r.mirror.locks = map[Name]*lock{}
	}
	r.spare = map[Name]Mode{}
}

// Free is [Manager.Free].
func (r *Remote) Free(o *Owner, name Name, mode Mode) bool {
	had := r.mirror.Free(o, name, mode)
	if had && o.lasting[grant{name, mode}] == 0 {
		r.free([]claim{claimOf(name, mode)})
	}
	return had
}

// FreeAll is [Manager.FreeAll].
func (r *Remote) FreeAll(o *Owner) {
	var list []claim
	for g := range o.lasting {
		list = append(list, claimOf(g.name, g.mode))
	}
	if r.mirror.FreeAll(o); list != nil {
		r.free(list)
	}
}

func (r *Remote) free(list []claim) {
	if len(r.owner.lasting) == 0 {
		r.unwatch()
		r.unwatch = nil
	}
	r.release(r.stream, message{Op: opFree, Locks: list})
}

// Check returns an error if locks were lost. It asks the leader if ask is set or a lock is lasting, because a node
// that was paused may not know yet.
func (r *Remote) Check(ctx context.Context, ask bool) (err error) {
	if r.relies() && (ask && r.reliesFirmly() || len(r.owner.lasting) > 0 || !r.stream.alive()) {
		_, err = r.ask(ctx, message{Op: opPing})
	}
	return err
}

func (r *Remote) ask(ctx context.Context, m message) (a message, err error) {
	err = r.do(ctx, maxDials, func() (err error) { a, err = r.client.call(ctx, r.stream, r, m, nil); return err })
	return a, err
}

// Fenced calls commit with a context under which the leader accepts writes only while the owner has its locks.
func (r *Remote) Fenced(ctx context.Context, commit func(context.Context) error) error {
	if !r.relies() {
		return commit(ctx)
	}
	return r.do(ctx, maxDials, func() error {
		if err := commit(fence.With(ctx, r.token)); !errors.Is(err, fence.ErrLost) {
			return err
		}
		r.stream.end() // the leader has ended it already
		return errBroken
	})
}

// List is [Manager.List] at the leader.
func (r *Remote) List(ctx context.Context) ([]Entry, error) {
	a, err := r.ask(ctx, message{Op: opList})
	return a.Entries, err
}

// Blockers is [Manager.Blockers] at the leader.
func (r *Remote) Blockers(ctx context.Context, owner int64) ([]int64, error) {
	a, err := r.ask(ctx, message{Op: opBlockers, Subject: owner})
	return a.Blockers, err
}
