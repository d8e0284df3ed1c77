package archive_test

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"graven/internal/copy/archive"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/record/retention"
)

// follower runs one round at a time.
type follower struct {
	*archive.Follower
	store    *gatedStore
	registry *prometheus.Registry
}

// gatedStore lets a round begin only when the test says so.
type gatedStore struct {
	*store.Store
	waiting, begin chan struct{}
	busy           bool // it lists its vaults, but opens none
}

func (s *gatedStore) Vault(ctx context.Context, name string) (*vault.Vault, error) {
	if s.busy {
		return nil, base.ErrBusy
	}
	return s.Store.Vault(ctx, name)
}

func (s *gatedStore) Vaults(ctx context.Context) ([]string, error) {
	if _, last := ctx.Deadline(); !last {
		s.waiting <- struct{}{}
		select {
		case <-s.begin:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	return s.Store.Vaults(ctx)
}

func (f *fixture) follow(o archive.FollowOptions) *follower {
	s := &gatedStore{Store: f.Store, waiting: make(chan struct{}), begin: make(chan struct{})}
	o.Every, o.Logger = time.Nanosecond, slog.New(slog.DiscardHandler)
	w := &follower{f.archive().Follow(s, o), s, prometheus.NewRegistry()}
	w.registry.MustRegister(w.Follower)
	<-s.waiting
	return w
}

func (w *follower) round() {
	w.store.begin <- struct{}{}
	<-w.store.waiting
}

// metric returns a metric of the vault main, or -1.
func (w *follower) metric(name string) float64 {
	families, _ := w.registry.Gather()
	for _, family := range families {
		for _, m := range family.GetMetric() {
			if family.GetName() == "graven_archive_"+name && m.GetLabel()[0].GetValue() == "main" {
				return m.GetGauge().GetValue() + m.GetCounter().GetValue()
			}
		}
	}
	return -1
}

func TestFollower(t *testing.T) {
	f := newFixture(t)
	f.Class("main", "6y", retention.Compliance, false)
	f.fill("a", "")
	var down atomic.Bool
	requests, after := 0, 0
	f.bucket.Before = func(_, _ string) error {
		if requests++; down.Load() {
			return fmt.Errorf("%w: the test has cut the connection", archive.ErrUnavailable)
		}
		return nil
	}
	w := f.follow(archive.FollowOptions{After: func(context.Context, *vault.Vault, archive.Locator) error { after++; return nil }})
	full := archive.Lock{Mode: retention.Compliance, Until: f.Clock.Now().AddDate(6, 0, 0)}
	w.round()
	f.put("tail", "", 10)
	w.round()
	f.expectLock("a sealed block", f.lockOf("alarge"), full)
	f.expectLock("a piece", f.lockOf("tail"), archive.Lock{Mode: retention.Compliance, Until: f.Clock.Now().Add(14 * day)})
	before := requests
	if w.round(); requests != before || after != 3 || w.metric("lag_records") != 0 {
		t.Errorf("an idle round made %d requests; After was called %d times", requests-before, after)
	}

	down.Store(true)
	f.put("b", "", 10)
	f.Clock.Pass(time.Minute)
	w.round()
	w.round()
	if w.metric("failures_total") != 2 || w.metric("lag_seconds") != 60 || w.metric("lag_records") < 2 || after != 3 {
		t.Errorf("in an outage: %v failures, a lag of %v seconds", w.metric("failures_total"), w.metric("lag_seconds"))
	}
	down.Store(false)
	_, err := f.Store.CreateVault(ctx, base.CreateOptions{Vault: "second"})
	f.Must(err)
	if w.round(); w.metric("lag_seconds") != 0 || len(f.under("other-vaults/second/index/")) != 1 {
		t.Error("the archive has not caught up")
	}

	for range 5 { // the short locks are renewed
		f.Clock.Pass(6 * day)
		w.round()
	}
	f.mustRestore(f.raided())

	f.put("last", "", 10)
	w.Close()
	f.Clock.Pass(5 * year)
	f.mustRestore(f.raided())
}

func TestFollowersTakeTurns(t *testing.T) {
	f := newFixture(t)
	f.Class("main", "1y", retention.Compliance, false)
	var leader atomic.Int32
	var nodes []*follower
	for i := range int32(2) {
		w := f.follow(archive.FollowOptions{Leads: func(string) bool { return leader.Load() == i }})
		defer w.Close()
		nodes = append(nodes, w)
	}
	for i := range 4 {
		leader.Store(int32(i % 2))
		f.put(fmt.Sprint(i), "", 100)
		nodes[0].round()
		nodes[1].round()
		if len(f.under("index/")) != i+1 || len(f.holding("0")) != 1 || nodes[1-i%2].metric("lag_records") != -1 {
			t.Fatalf("after %d changes of the leader there are %d indexes", i, len(f.under("index/")))
		}
	}
	f.mustRestore(f.raided())
}

func TestANewVaultMayBeBusyForAWhile(t *testing.T) {
	f := newFixture(t)
	w := f.follow(archive.FollowOptions{})
	defer w.Close()
	w.store.busy = true
	if w.round(); w.metric("failures_total") > 0 {
		t.Error("a vault that is still being opened counts as a failure")
	}
	f.Clock.Pass(time.Minute)
	if w.round(); w.metric("failures_total") != 1 {
		t.Errorf("a vault that stays busy has %v failures", w.metric("failures_total"))
	}
}

func TestAFailedLastRoundIsUnfinished(t *testing.T) {
	for _, c := range []struct{ down, cluster, want bool }{{false, false, false}, {true, false, true}, {true, true, false}} {
		f := newFixture(t)
		var o archive.FollowOptions
		if c.cluster {
			o.Leads = func(string) bool { return true }
		}
		w := f.follow(o)
		w.round()
		if f.put("last", "", 10); c.down {
			f.bucket.Before = func(_, _ string) error { return archive.ErrUnavailable }
		}
		if w.Close(); (w.Unfinished() != nil) != c.want {
			t.Errorf("%+v gives %v", c, w.Unfinished())
		}
	}
}
