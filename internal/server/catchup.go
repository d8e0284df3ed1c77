package server

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"sync/atomic"
	"time"

	"graven/internal/engine/base"
	"graven/internal/server/routes"
	"graven/internal/util/timex"
)

// catchUps remembers how a node's attempts to catch up with all of its groups have ended.
type catchUps struct {
	last   atomic.Pointer[caughtUp] // the latest success; nil: none
	behind atomic.Bool              // the latest attempt for an unknown credential has failed
}

// caughtUp says that the node has everything that was acknowledged before a moment.
type caughtUp struct {
	at        time.Time
	elsewhere map[string]string // see [Cluster.CatchUpAll]
}

// reach waits until the node has what its groups acknowledged more than age ago, or everything unless age is positive.
// It returns the other regions that have vaults. Its error is [base.ErrBusy].
func (c *catchUps) reach(ctx context.Context, r Cluster, age time.Duration) (map[string]string, error) {
	if last := c.last.Load(); last != nil && time.Since(last.at) < age {
		return last.elsewhere, nil
	}
	began := time.Now()
	elsewhere, err := r.CatchUpAll(ctx)
	if err != nil {
		return nil, fmt.Errorf("%w: this node has not caught up with its cluster: %v", base.ErrBusy, err) //nolint:errorlint // the deadline is not the caller's
	}
	c.last.Store(&caughtUp{began, elsewhere})
	return elsewhere, nil
}

// awaitReplicas waits until the node has every vault that it knows of. A new replica opens a moment after the node has
// learned of it.
func awaitReplicas(ctx context.Context, r Cluster) error {
	for r.Incomplete() {
		if timex.Sleep(ctx, 10*time.Millisecond) != nil {
			return fmt.Errorf("%w: this node is still copying a vault, and cannot list all; try again, or ask another node", base.ErrBusy)
		}
	}
	return nil
}

// catchUpGrants makes a node catch up before it refuses a credential, and reports whether it then has every grant.
// Anybody can cause that, so beyond a rate the latest result stands.
func (s *Server) catchUpGrants(ctx context.Context) bool {
	if !s.rechecks.Allow() {
		return !s.catchUps.behind.Load()
	}
	list, err := s.currentVaults(ctx, listWithin)
	current := err == nil && list.gap == nil
	if ctx.Err() == nil {
		s.catchUps.behind.Store(!current)
	}
	return current
}

// statedAge returns the age in a request's header Graven-Consistency, as a read demands it. Without a valid header it is 0.
func statedAge(ctx context.Context) (age time.Duration, stated bool) {
	b, ok := ctx.Value(bodyKey{}).(*body)
	if !ok || b.arrived.Header.Get(routes.ConsistencyHeader) == "" {
		return 0, false
	}
	want, err := demandOf(&http.Request{Method: http.MethodGet, URL: &url.URL{}, Header: b.arrived.Header})
	if err != nil {
		return 0, false
	}
	return want.age, true
}

// asRead returns the context for a POST that only reads. It demands what a GET with the same headers would.
func asRead(ctx context.Context) context.Context {
	age, _ := statedAge(ctx)
	return withAge(ctx, age)
}

// withAge replaces the age that a request demands.
func withAge(ctx context.Context, age time.Duration) context.Context {
	want, _ := ctx.Value(demandKey{}).(demand)
	want.age = age
	return context.WithValue(ctx, demandKey{}, want)
}

// readingAsStated applies a stated consistency to a POST that may read or write. next must check the grants again before it writes.
func readingAsStated(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if _, stated := statedAge(r.Context()); stated {
			r = r.WithContext(asRead(r.Context()))
		}
		next(w, r)
	}
}
