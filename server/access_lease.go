package server

import (
	"context"
	"fmt"
	"math"
	"sync"
	"time"

	"connectrpc.com/connect"

	"graven"
)

// renewTimeout bounds the lookup of a grant that may have been extended.
const renewTimeout = 5 * time.Second

// A lease limits how long a request or a SQL connection may go on: until the caller's ID token or
// certificate expires, or the grant that it uses. A nil lease never ends. A lease is safe for
// concurrent use.
type lease struct {
	s  *Server
	id identity

	mu    sync.Mutex  // guards the rest
	vault string      // of the grant in use; empty: a grant in any vault will do
	until time.Time   // when that grant expires; zero: never
	ended error       // once set, it stays
	alarm *time.Timer // while a context is bound to the lease
}

type leaseKey struct{}

func leaseOf(ctx context.Context) *lease {
	l, _ := ctx.Value(leaseKey{}).(*lease)
	return l
}

// use notes that the caller now relies on its grant in a vault.
func (l *lease) use(vault string, g *Grant) {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.vault = vault; !l.until.Equal(g.Expires) {
		l.until = g.Expires
		l.setAlarm()
	}
}

// check returns the reason why the lease has ended, or nil.
func (l *lease) check() error {
	if l == nil {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	now := l.s.now()
	if l.ended == nil {
		l.ended = l.id.check(now)
	}
	if l.ended == nil && !l.until.IsZero() && !now.Before(l.until) {
		l.ended = l.renew()
	}
	return l.ended
}

// renew reads the grant again, because it may have been extended. The caller holds mu.
func (l *lease) renew() error {
	ctx, cancel := context.WithTimeout(context.Background(), renewTimeout)
	defer cancel()
	var g Grant
	var err error
	if l.vault == "" {
		g, err = l.s.anyGrant(ctx, l.id.credential)
	} else {
		var v *graven.Vault
		if v, err = l.s.vault(ctx, l.vault, false); err == nil {
			g, err = GrantTo(v, l.id.credential)
		}
	}
	if err != nil || !g.live(l.s.now()) {
		return fmt.Errorf("%w: your grant expired at %s; ask the vault's administrator for a new one", graven.ErrDenied, l.until.Format(time.RFC3339))
	}
	l.until = g.Expires
	return nil
}

// bind returns a context that is cancelled when the lease ends, with the reason as its cause. Only one
// context may be bound at a time.
func (l *lease) bind(ctx context.Context) (_ context.Context, stop func()) {
	if l == nil {
		return ctx, func() {}
	}
	ctx, cancel := context.WithCancelCause(ctx)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.alarm = time.AfterFunc(math.MaxInt64, func() {
		if err := l.check(); err != nil {
			cancel(err)
			return
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		l.setAlarm()
	})
	l.setAlarm()
	return ctx, func() {
		cancel(nil)
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.alarm != nil {
			l.alarm.Stop()
			l.alarm = nil
		}
	}
}

// setAlarm sets the alarm, if there is one, to the earlier expiry. The caller holds mu.
func (l *lease) setAlarm() {
	if l.alarm == nil {
		return
	}
	wait := time.Duration(math.MaxInt64)
	for _, end := range []time.Time{l.id.expires, l.until} {
		if !end.IsZero() {
			wait = min(wait, end.Sub(l.s.now()))
		}
	}
	if l.ended != nil {
		wait = 0
	}
	l.alarm.Reset(wait)
}

// leased runs the handler of a stream until the caller's lease ends, even if the stream is idle.
func leased(ctx context.Context, stream connect.StreamingHandlerConn, handler connect.StreamingHandlerFunc) error {
	l := leaseOf(ctx)
	bound, stop := l.bind(ctx)
	defer stop()
	if !bodyOf(ctx).patient { // a CommitStream still answers the transactions that it has accepted
		stream = leasedStream{stream, l}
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
	lease *lease
}

func (s leasedStream) Send(message any) error {
	if err := s.lease.check(); err != nil {
		return err
	}
	return s.StreamingHandlerConn.Send(message)
}
