package server_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/server"
)

// leaderlessNode is a node that has no leader for a while.
type leaderlessNode struct {
	*node
	from, until time.Time
	confirmed   atomic.Int64 // the last barrier, in Unix nanoseconds
}

func (n *leaderlessNode) CatchUpAll(ctx context.Context) (map[string]string, error) {
	_, err := n.Barrier(ctx, "main")
	return nil, err
}

func (n *leaderlessNode) Barrier(ctx context.Context, name string) (*vault.Vault, error) {
	asked := time.Now()
	if asked.After(n.from) && asked.Before(n.until) {
		select {
		case <-time.After(time.Until(n.until)):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	n.confirmed.Store(asked.UnixNano())
	return n.Store.Vault(ctx, name)
}

func (n *leaderlessNode) Recent(ctx context.Context, name string, age time.Duration) (*vault.Vault, error) {
	if time.Since(time.Unix(0, n.confirmed.Load())) <= age {
		return n.Store.Vault(ctx, name)
	}
	return n.Barrier(ctx, name)
}

// outageBegins is when a node of [withOutage] loses its leader.
const outageBegins = 2 * time.Minute

// withOutage returns a node whose caller asks for a consistency, with a grant or with the server's own token.
func withOutage(t *testing.T, outage, bound time.Duration, consistency string, root bool) *expiring {
	e := newExpiring(t, "lasting grant")
	from := time.Now().Add(outageBegins)
	e.restart(t, server.Options{MaxGrantAge: bound, Cluster: &leaderlessNode{node: &node{Store: e.store}, from: from, until: from.Add(outage)}})
	certificate := e.show
	e.show = func(r *http.Request) {
		certificate(r)
		r.Header.Set("Graven-Consistency", consistency)
		if root {
			r.Header.Set("Authorization", "Bearer "+token)
		}
	}
	return e
}

func TestFollowOnACutOffNode(t *testing.T) {
	for _, c := range []struct {
		consistency   string
		root          bool
		outage, bound time.Duration
		endsWithin    time.Duration // of the outage's start; 0: it goes on
	}{
		{"", false, time.Hour, 0, 13 * time.Second},
		{"", true, time.Hour, 0, 13 * time.Second},
		{"bounded=1m", true, time.Hour, 0, 72 * time.Second},
		{"bounded=1h", false, time.Hour, time.Minute, 61 * time.Second},
		{"eventual", false, time.Hour, time.Minute, 61 * time.Second},
		{"eventual", true, time.Hour, time.Minute, 0},
		{"eventual", false, time.Hour, 0, 61 * time.Second},
		{"eventual", false, time.Hour, server.NoGrantAge, 0},
		{"", false, 8 * time.Second, time.Second, 0}, // an election
	} {
		synctest.Test(t, func(t *testing.T) {
			e := withOutage(t, c.outage, c.bound, c.consistency, c.root)
			const drain = 2 * outageBegins
			defer time.AfterFunc(drain, e.handler.Drain).Stop()
			text, lasted := e.follow(t)
			inTime := lasted > outageBegins && lasted <= outageBegins+c.endsWithin
			if c.endsWithin == 0 {
				inTime = lasted == drain
			}
			if !inTime || !strings.Contains(text, `"code":"unavailable"`) {
				t.Errorf("%+v: after %v: %s", c, lasted, text)
			}
		})
	}
}

func TestGrantAgeBoundsReads(t *testing.T) {
	for _, consistency := range []string{"eventual", "bounded=1h"} {
		synctest.Test(t, func(t *testing.T) {
			e := withOutage(t, 2*time.Minute, time.Minute, consistency, false)
			e.putLarge(t)
			expect := func(status int) {
				t.Helper()
				for _, path := range []string{"/values/main/a/large", "/log/main/checkpoint", "/sync/main/delta", "/events/main"} {
					w, began := httptest.NewRecorder(), time.Now()
					e.serve(t.Context(), w, "GET", path, nil)
					if w.Code != status || time.Since(began) > 0 {
						t.Errorf("%s, %s: %d after %v, expected %d at once", consistency, path, w.Code, time.Since(began), status)
					}
				}
			}
			time.Sleep(outageBegins + 45*time.Second) // no request has confirmed the replica
			expect(http.StatusOK)
			session, _ := e.session(t, false)
			if e.arrivesWhole(t, "GET /values/main/a/large", "", func() { time.Sleep(16 * time.Second) }) {
				t.Error("a download outlasts the bound")
			}
			if !errors.Is(context.Cause(session), base.ErrBusy) {
				t.Errorf("a session: %v", context.Cause(session))
			}
			expect(http.StatusServiceUnavailable)
			time.Sleep(time.Minute)
			expect(http.StatusOK)
		})
	}
}
