package server

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"connectrpc.com/connect"

	"graven/internal/engine/base"
	"graven/internal/format/errreason"
)

const (
	// reviewEvery is how often idle or slow work looks for a change of its grant. In a vault that has not grown, that
	// reads nothing.
	reviewEvery = 250 * time.Millisecond
	// searchEvery is reviewEvery for work that relies on no single grant, such as a CommitStream. Each of its uses of a
	// vault is checked by itself, so it only holds a connection.
	searchEvery = 3 * time.Second
	// lookupTimeout bounds the lookup of a grant.
	lookupTimeout = 5 * time.Second
)

// A lease limits how long a request or a SQL connection may go on. It ends when
//
//   - the caller's ID token or certificate expires,
//   - the grant in use expires, is revoked, or no longer covers what the work has used, or
//   - this node's grants are older than [Options.MaxGrantAge]. Only this error is [base.ErrBusy].
//
// A nil lease never ends. A lease is safe for concurrent use.
type lease struct {
	s  *Server
	id identity

	mu       sync.Mutex // guards the rest
	vault    string     // of the grant in use; empty: a grant in any vault will do
	mirror   string     // that the caller fills as an edge, which takes no grant
	until    time.Time  // when the grant expires; zero: never
	used     usedRights
	grant    *Grant    // as of the last review; nil before the first in this vault
	size     uint64    // of the vault, before grant was read
	reviewed time.Time // the last review, or else the first call of poll
	ended    error     // once set, it stays
}

type leaseKey struct{}

func leaseOf(ctx context.Context) *lease {
	l, _ := ctx.Value(leaseKey{}).(*lease)
	return l
}

// update runs change with the lock held, unless the lease is nil.
func (l *lease) update(change func()) {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	change()
}

// use notes that the caller now relies on its grant in a vault.
func (l *lease) use(vault string, g *Grant) {
	l.update(func() {
		if l.vault != vault {
			l.vault, l.grant, l.used = vault, nil, usedRights{}
		}
		l.until = g.Expires
	})
}

// useMirror notes that the caller now relies on its line in the list of edges.
func (l *lease) useMirror(name string) {
	l.update(func() { l.mirror, l.until = name, time.Time{} })
}

// check returns the reason why the lease has ended, or nil. It looks up nothing before an expiry, and is for callers
// that read the grant themselves.
func (l *lease) check() (err error) {
	l.update(func() {
		now := l.s.now()
		if l.ended == nil {
			l.ended = l.id.check(now)
		}
		if l.ended == nil && l.expired(now) { // the grant may have been extended
			l.ended = l.review(now)
		}
		err = l.ended
	})
	return err
}

// verify is check, and also notices every change of the grant that has reached this node.
func (l *lease) verify(ctx context.Context) error {
	if err := l.check(); err != nil || l == nil {
		return err
	}
	var vault string
	l.update(func() { vault = l.vault })
	stale := l.s.grantAge.check(ctx, vault) // it may wait for a leader, so the lock is not held
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.ended == nil {
		l.ended = l.review(l.s.now())
	}
	if l.ended == nil {
		l.ended = stale
	}
	return l.ended
}

// poll is verify if a review is due, and otherwise check. So a short request pays for no review.
func (l *lease) poll(ctx context.Context) error {
	due := false
	l.update(func() {
		now := l.s.now()
		if l.reviewed.IsZero() {
			l.reviewed = now
		}
		due = now.Sub(l.reviewed) >= l.interval()
	})
	if due {
		return l.verify(ctx)
	}
	return l.check()
}

// interval is the time between two reviews. The caller holds mu.
func (l *lease) interval() time.Duration {
	if l.vault == "" && l.mirror == "" {
		return searchEvery
	}
	return reviewEvery
}

// expired reports whether the grant has expired, as it was last seen. The caller holds mu.
func (l *lease) expired(now time.Time) bool { return !l.until.IsZero() && !now.Before(l.until) }

// review returns why the present grant does not let the work go on, or nil. The caller holds mu.
func (l *lease) review(now time.Time) error {
	l.reviewed = now
	if l.mirror != "" {
		if _, listed := l.s.edge(l.id.credential, l.mirror); !listed {
			return fmt.Errorf("%w: your line for the mirror %q was removed from this server's list of edges", base.ErrDenied, l.mirror)
		}
		return nil
	}
	g, err := l.lookUp(now)
	if err == nil {
		l.until = g.Expires
	}
	switch {
	case l.expired(now):
		return errreason.NeedsGrant.Errorf("%w: your grant expired at %s; ask the vault's administrator for a new one", base.ErrDenied, l.until.Format(time.RFC3339))
	case nothing(err), errors.Is(err, errNobody):
		return errreason.NeedsGrant.Errorf("%w: your grant was revoked; ask the vault's administrator for a new one", base.ErrDenied)
	case errors.Is(err, base.ErrDenied):
		return err
	case err != nil: // a replica that is being replaced says nothing about the grant
		return nil
	}
	if err := l.used.coveredBy(g, now); err != nil {
		return errreason.NeedsGrant.Errorf("your grant was changed: %w", err)
	}
	return nil
}

// lookUp returns the present grant. The caller holds mu.
func (l *lease) lookUp(now time.Time) (*Grant, error) {
	ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	defer cancel()
	if l.vault == "" {
		g, err := l.s.anyGrantOf(ctx, l.id)
		if err != nil && l.s.opts.Cluster != nil && l.s.opts.Cluster.Incomplete() {
			err = errIncomplete
		}
		return &g, err
	}
	v, err := l.s.vault(ctx, l.vault, false)
	if err != nil {
		return nil, err
	}
	size := v.View().Size()
	if l.grant != nil && l.size == size && l.grant.live(now) {
		return l.grant, nil
	}
	g, err := l.s.grantOf(v, l.id)
	if err != nil {
		return nil, err
	}
	l.grant, l.size = &g, size
	return l.grant, nil
}

// bind returns a context that is cancelled when the lease ends, with the reason as its cause.
func (l *lease) bind(ctx context.Context) (_ context.Context, stop func()) {
	if l == nil {
		return ctx, func() {}
	}
	ctx, cancel := context.WithCancelCause(ctx)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.reviewed = l.s.now()
	var alarm *time.Timer // guarded by mu
	alarm = time.AfterFunc(l.nextAlarm(), func() {
		if err := l.poll(ctx); err != nil {
			cancel(err)
		}
		l.update(func() {
			if ctx.Err() == nil {
				alarm.Reset(l.nextAlarm())
			}
		})
	})
	return ctx, func() {
		cancel(nil)
		l.update(func() { alarm.Stop() })
	}
}

// nextAlarm returns the time until the next poll or expiry. The caller holds mu.
func (l *lease) nextAlarm() time.Duration {
	if l.ended != nil {
		return 0
	}
	wait := reviewEvery
	for _, end := range []time.Time{l.id.expires, l.until} {
		if !end.IsZero() {
			wait = min(wait, end.Sub(l.s.now()))
		}
	}
	return wait
}

// leased runs the handler of a stream until the caller's lease ends, even if the stream is idle.
func leased(ctx context.Context, stream connect.StreamingHandlerConn, handler connect.StreamingHandlerFunc) error {
	l := leaseOf(ctx)
	bound, stop := l.bind(ctx)
	defer stop()
	if !bodyOf(ctx).patient { // a CommitStream still answers the transactions that it has accepted
		stream = leasedStream{stream, func() error { return l.verify(bound) }}
	}
	err := handler(bound, stream)
	if err == nil {
		return nil
	}
	if ended := l.check(); ended != nil {
		return ended // instead of "context canceled"
	}
	return err
}

// leasedStream sends nothing after its lease has ended.
type leasedStream struct {
	connect.StreamingHandlerConn
	verify func() error
}

func (s leasedStream) Send(message any) error {
	if err := s.verify(); err != nil {
		return err
	}
	return s.StreamingHandlerConn.Send(message)
}
