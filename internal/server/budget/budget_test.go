package budget

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// holder keeps leases until they are revoked, like a client that has stopped reading.
type holder struct {
	*Pool[string]
	revoked atomic.Int64
}

// take reports whether a lease is granted within a minute.
func (h *holder) take(owner string, size int64, soft bool) bool {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	var lease atomic.Pointer[Lease[string]]
	l, err := h.Acquire(ctx, owner, size, Terms{For: time.Second, Soft: soft, Revoke: func() {
		h.revoked.Add(1)
		lease.Load().Release()
	}})
	lease.Store(l)
	return err == nil
}

func TestShareLeavesMemoryToOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := &holder{Pool: New[string](100, 25)}
		first, second := h.take("a", 20, false), h.take("a", 20, false)
		if !first || !second || h.take("a", 1, false) {
			t.Error("expected two leases for one owner, and no third")
		}
		if !h.take("b", 500, false) || h.revoked.Load() != 0 || h.Used() != 540 {
			t.Errorf("a large lease of another owner: %d revoked, %d bytes used", h.revoked.Load(), h.Used())
		}
	})
}

func TestSoftLeasesTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := &holder{Pool: New[string](100, 50)}
		for i := range 30 {
			if !h.take(string(rune('a'+i%3)), 25, true) || h.Used() > 100 {
				t.Fatalf("lease %d: %d bytes used", i, h.Used())
			}
		}
		before := h.revoked.Load()
		if time.Sleep(time.Hour); h.revoked.Load() != before {
			t.Error("a lease was revoked although no request waits")
		}
	})
}

func TestFirmLeaseEndsOnlyForAPoorerOwner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := &holder{Pool: New[string](100, 60)}
		for _, owner := range []string{"a", "a", "b", "b"} {
			h.take(owner, 25, false)
		}
		if h.take("a", 25, false) || h.revoked.Load() != 0 {
			t.Error("a lease was revoked for an owner that holds as much as the others")
		}
		if !h.take("c", 25, false) || h.revoked.Load() != 1 {
			t.Errorf("a new owner: %d leases revoked, expected 1", h.revoked.Load())
		}
	})
}

func TestClaimAndResize(t *testing.T) {
	p := New[string](100, 25)
	first, second := p.Claim("a", 10, Terms{}), p.Claim("a", 10, Terms{})
	if !first.Resize(40) || second.Resize(11) || p.Claim("a", 1, Terms{}) != nil || !second.Resize(5) || p.Used() != 45 {
		t.Errorf("expected only one lease to exceed the share; %d bytes used", p.Used())
	}
	first.Release()
	first.Release()
	if first.Resize(1) || p.Used() != 5 {
		t.Errorf("%d bytes used after a release", p.Used())
	}
}

func TestRandomUseLeavesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := New[int](100, 30)
		var all sync.WaitGroup
		for i := range 50 {
			random := rand.New(rand.NewPCG(1, uint64(i)))
			all.Go(func() {
				for range 40 {
					ctx, cancel := context.WithTimeout(t.Context(), time.Duration(random.IntN(200))*time.Millisecond)
					l, err := p.Acquire(ctx, i%7, 1+random.Int64N(20), Terms{Soft: i%2 == 0, Revoke: cancel})
					if used := p.Used(); used >= 120 {
						t.Errorf("%d bytes used", used)
					}
					if err == nil {
						<-ctx.Done()
					}
					l.Release()
					cancel()
				}
			})
		}
		all.Wait()
		synctest.Wait()
		if p.usage != (usage{}) || len(p.accounts)+len(p.waiting) > 0 {
			t.Errorf("left over: %+v, %d accounts, %d waiting", p.usage, len(p.accounts), len(p.waiting))
		}
	})
}
