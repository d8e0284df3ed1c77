package locks

import (
	"context"
	"errors"
	"math/rand/v2"
	"strconv"
	"sync"
	"testing"
)

func table(key string, mode Mode) Request { return Request{Name: Name{Table, key}, Mode: mode} }

func take(t *testing.T, m *Manager, o *Owner, r Request, want Outcome) {
	t.Helper()
	r.NoWait = true
	if got, err := m.Acquire(t.Context(), o, r); got != want || err != nil {
		t.Fatalf("%+v: got %v, %v; want %v", r, got, err, want)
	}
}

// queue starts a request that must wait, and returns when it does.
func queue(ctx context.Context, m *Manager, o *Owner, r Request) <-chan error {
	queued, done := make(chan struct{}), make(chan error, 1)
	r.Waiting = func(context.Context) (context.Context, context.CancelFunc) {
		close(queued)
		return ctx, func() {}
	}
	go func() {
		_, err := m.Acquire(ctx, o, r)
		done <- err
	}()
	<-queued
	return done
}

func TestConflictsAreSymmetric(t *testing.T) {
	conflicts := 0
	for a := AccessShare; a <= Write; a <<= 1 {
		for b := AccessShare; b <= Write; b <<= 1 {
			if a.Conflicts(b) != b.Conflicts(a) {
				t.Errorf("modes %b and %b conflict in one direction only", a, b)
			}
			if a.Conflicts(b) {
				conflicts++
			}
		}
	}
	if conflicts != 38+1 { // PostgreSQL's table, and Write
		t.Errorf("%d pairs conflict", conflicts)
	}
}

func TestReleaseToMark(t *testing.T) {
	m, a, b := New(1, 1), &Owner{}, &Owner{}
	take(t, m, a, table("t", RowShare), Acquired)
	mark := a.Mark()
	take(t, m, a, table("t", RowShare), Held)
	take(t, m, a, table("t", Exclusive), Acquired)
	take(t, m, b, table("t", RowShare), Busy)
	m.Release(a, mark)
	take(t, m, b, table("t", RowShare), Acquired)
	take(t, m, b, table("t", Exclusive), Busy)
}

func TestSoftRequestsQueueForARow(t *testing.T) {
	m, a, b, c := New(1, 1), &Owner{}, &Owner{}, &Owner{}
	soft := Request{Name: Name{Row, "r"}, Mode: Write.Soft()}
	take(t, m, a, soft, Acquired)
	take(t, m, c, soft, Acquired)
	m.Release(c, 0)
	firm := queue(t.Context(), m, b, Request{Name: soft.Name, Mode: Write})
	take(t, m, c, soft, Busy)
	m.Release(a, 0)
	if err := <-firm; err != nil {
		t.Error(err)
	}
}

func TestQueueIsFairAndCancellable(t *testing.T) {
	m, a, b, c := New(1, 1), &Owner{}, &Owner{}, &Owner{}
	take(t, m, a, table("t", AccessShare), Acquired)
	ctx, cancel := context.WithCancel(t.Context())
	strong := queue(ctx, m, b, table("t", AccessExclusive))
	weak := queue(t.Context(), m, c, table("t", AccessShare))
	take(t, m, a, table("t", RowExclusive), Acquired) // a holder passes the queue
	cancel()
	if err := <-strong; !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
	if err := <-weak; err != nil {
		t.Error(err)
	}
}

func TestCycleThroughQueueIsNoDeadlock(t *testing.T) {
	m, a, b, c := New(1, 1), &Owner{}, &Owner{}, &Owner{}
	take(t, m, a, table("t", AccessShare), Acquired)
	take(t, m, c, table("u", Exclusive), Acquired)
	second := queue(t.Context(), m, b, table("t", AccessExclusive))
	third := queue(t.Context(), m, c, table("t", AccessShare))
	first := queue(t.Context(), m, a, table("u", Exclusive))
	for _, next := range []struct {
		done  <-chan error
		owner *Owner
	}{{third, c}, {first, a}, {second, b}} {
		if err := <-next.done; err != nil {
			t.Fatal(err)
		}
		m.Release(next.owner, 0)
	}
}

// TestRandomRequests ends only if every deadlock is detected, and checks that conflicting modes are never held together.
func TestRandomRequests(t *testing.T) {
	m := New(1, 1)
	var all sync.WaitGroup
	for seed := range uint64(6) {
		all.Go(func() {
			random, o := rand.New(rand.NewPCG(seed, 1)), &Owner{}
			for range 500 {
				for range 3 {
					r := Request{Name: Name{Kind(random.IntN(2)), strconv.Itoa(random.IntN(2))}, Mode: 1 << random.IntN(9)}
					if _, err := m.Acquire(t.Context(), o, r); err != nil {
						break
					}
					m.mu.Lock()
					for _, h := range m.locks[r.Name].holders {
						if h.owner != o && r.Mode.Conflicts(h.modes) {
							t.Errorf("modes %b and %b are held together", r.Mode, h.modes)
						}
					}
					m.mu.Unlock()
				}
				m.Release(o, 0)
			}
		})
	}
	all.Wait()
	if len(m.locks) != 0 || m.Waiting() != 0 {
		t.Errorf("%d locks and %d waiters are left", len(m.locks), m.Waiting())
	}
}
