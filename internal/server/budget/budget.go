// Package budget shares a fixed amount of memory among the responses of many callers.
//
// A response takes a [Lease] before it allocates, and releases it when the client has read it. A
// lease is granted while both the pool and the caller's share are below their limits, so either
// limit can be exceeded by one lease. In return, a response of any size can be served, and a large
// one never waits behind a stream of small ones. Requests that do not fit wait, and the caller that
// holds the least is served first.
//
// Slow readers cannot keep others out. While requests wait, the pool revokes leases that are older
// than their [Terms] allow. It revokes soft leases first, whose holders can drop their memory and
// load it again. It revokes a firm lease, which ends its response, only if the pool is full and the
// waiting caller holds less than the lease's owner.
//
//	lease, err := pool.Acquire(ctx, caller, size, budget.Terms{For: time.Minute, Revoke: abort})
//	if err == nil {
//		defer lease.Release()
//	}
package budget

import (
	"context"
	"slices"
	"sync"
	"time"
)

// Terms say when and how a lease may be revoked.
type Terms struct {
	// For is how long the lease is safe from revocation.
	For time.Duration
	// Soft says that a revocation only delays the holder.
	Soft bool
	// Revoke must cause Release to be called soon. The pool calls it at most once, from another
	// goroutine and without a lock. It may run during or after Release.
	Revoke func()
}

// Pool is a memory budget for owners of type K. It is safe for concurrent use. It keeps nothing
// about an owner without leases, and its timer runs only while requests wait.
type Pool[K comparable] struct {
	limit, share int64

	mu       sync.Mutex // guards the fields below, and those of all accounts and leases
	usage    usage
	accounts map[K]*account[K]
	waiting  map[K]*account[K] // the accounts whose queue is not empty
	tickets  uint64
	timer    *time.Timer // runs reclaim; nil if it is not scheduled
}

// usage counts leased bytes. Firm is the part that is not soft.
type usage struct{ all, firm int64 }

type account[K comparable] struct {
	owner  K
	usage  usage
	leases map[*Lease[K]]struct{}
	queue  []*Lease[K] // oldest first
}

// Lease is memory that one response may use.
type Lease[K comparable] struct {
	pool    *Pool[K]
	account *account[K]
	terms   Terms
	size    int64
	ticket  uint64
	granted chan struct{}
	since   time.Time
	revoked bool
}

// New returns a pool of limit bytes, of which one owner may use share bytes.
func New[K comparable](limit, share int64) *Pool[K] {
	return &Pool[K]{limit: max(1, limit), share: max(1, share), accounts: map[K]*account[K]{}, waiting: map[K]*account[K]{}}
}

// Used returns the number of bytes that are leased.
func (p *Pool[K]) Used() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.usage.all
}

// Acquire waits for a lease of size bytes. The error is the cause of ctx.
func (p *Pool[K]) Acquire(ctx context.Context, owner K, size int64, terms Terms) (*Lease[K], error) {
	p.mu.Lock()
	l := p.newLease(owner, size, terms)
	a := l.account
	if a.usage.all < p.share && p.usage.all < p.limit { // then no request that waits could be granted
		p.grant(l)
		p.mu.Unlock()
		return l, nil
	}
	a.queue, p.waiting[owner] = append(a.queue, l), a
	p.schedule()
	p.mu.Unlock()
	select {
	case <-l.granted:
		return l, nil
	case <-ctx.Done():
		l.Release()
		return nil, context.Cause(ctx)
	}
}

// Claim returns a lease for memory that is already allocated, without waiting. It returns nil if
// firm leases alone reach a limit. Soft leases do not count, because they give way soon.
func (p *Pool[K]) Claim(owner K, size int64, terms Terms) *Lease[K] {
	p.mu.Lock()
	defer p.mu.Unlock()
	l := p.newLease(owner, size, terms)
	if !p.fitsFirm(l.account, 0) {
		p.tidy(l.account)
		return nil
	}
	p.grant(l)
	return l
}

// Resize changes the size of a lease without waiting, and reports whether it did. A lease can
// always shrink. It can grow under the same rule as for [Pool.Claim].
func (l *Lease[K]) Resize(size int64) bool {
	p := l.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	if _, held := l.account.leases[l]; !held || size > l.size && !p.fitsFirm(l.account, l.size) {
		return false
	}
	p.count(l, size-l.size)
	l.size = size
	p.dispatch()
	return true
}

// Release ends a lease. It does nothing if the lease is nil or has ended.
func (l *Lease[K]) Release() {
	if l == nil {
		return
	}
	p, a := l.pool, l.account
	p.mu.Lock()
	defer p.mu.Unlock()
	if _, held := a.leases[l]; held {
		delete(a.leases, l)
		p.count(l, -l.size)
	} else if i := slices.Index(a.queue, l); i >= 0 {
		a.queue = slices.Delete(a.queue, i, i+1)
	} else {
		return
	}
	p.tidy(a)
	p.dispatch()
}

func (p *Pool[K]) newLease(owner K, size int64, terms Terms) *Lease[K] {
	a := p.accounts[owner]
	if a == nil {
		a = &account[K]{owner: owner, leases: map[*Lease[K]]struct{}{}}
		p.accounts[owner] = a
	}
	p.tickets++
	return &Lease[K]{pool: p, account: a, terms: terms, size: size, ticket: p.tickets, granted: make(chan struct{})}
}

func (p *Pool[K]) fitsFirm(a *account[K], without int64) bool {
	return a.usage.firm-without < p.share && p.usage.firm-without < p.limit
}

func (p *Pool[K]) count(l *Lease[K], n int64) {
	for _, u := range []*usage{&p.usage, &l.account.usage} {
		if u.all += n; !l.terms.Soft {
			u.firm += n
		}
	}
}

func (p *Pool[K]) grant(l *Lease[K]) {
	l.account.leases[l], l.since = struct{}{}, time.Now()
	p.count(l, l.size)
	close(l.granted)
}

// tidy removes an account from the maps that no longer need it.
func (p *Pool[K]) tidy(a *account[K]) {
	if len(a.queue) > 0 {
		return
	}
	if delete(p.waiting, a.owner); len(a.leases) == 0 {
		delete(p.accounts, a.owner)
	}
	if len(p.waiting) == 0 && p.timer != nil && p.timer.Stop() {
		p.timer = nil
	}
}

// dispatch grants waiting requests as long as there is memory.
func (p *Pool[K]) dispatch() {
	for p.usage.all < p.limit {
		a := p.neediest()
		if a == nil {
			return
		}
		p.grant(a.queue[0])
		a.queue = slices.Delete(a.queue, 0, 1)
		p.tidy(a)
	}
}

// neediest returns the waiting account that holds the least, if that is less than its share.
func (p *Pool[K]) neediest() (best *account[K]) {
	for _, a := range p.waiting {
		if a.usage.all >= p.share {
			continue
		}
		if best == nil || a.usage.all < best.usage.all || a.usage.all == best.usage.all && a.queue[0].ticket < best.queue[0].ticket {
			best = a
		}
	}
	return best
}
