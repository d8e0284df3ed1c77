package pipeline

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
)

func TestSameAsALoop(t *testing.T) {
	for seed := range uint64(300) {
		r := rand.New(rand.NewPCG(seed, 0))
		workers, steps, failsFrom, maxBytes := []int{1, 2, 16}[seed%3], r.IntN(200), r.IntN(300), r.Int64N(400)
		var got, want []int
		wantErr := "job"
		for i := range steps {
			if i >= failsFrom {
				wantErr = fmt.Sprint("step ", i)
				break
			}
			want = append(want, i*i)
		}
		var busy, held atomic.Int64
		err := Run(WithWorkers(t.Context(), workers), maxBytes, func(q *Queue) error {
			for i := range steps {
				size, pauses, square := r.Int64N(50), r.IntN(4), 0
				err := q.Add(size, func(context.Context) {
					defer busy.Add(-1)
					n, bytes := busy.Add(1), held.Add(size)
					if n > int64(workers) || bytes > max(size, maxBytes) {
						t.Errorf("seed %d: %d steps at once hold %d bytes", seed, n, bytes)
					}
					for range pauses {
						runtime.Gosched()
					}
					square = i * i
				}, func() error {
					held.Add(-size)
					if i >= failsFrom {
						return fmt.Errorf("step %d", i)
					}
					got = append(got, square)
					return nil
				})
				if err != nil {
					return err
				}
			}
			return errors.New("job")
		})
		if err.Error() != wantErr || !slices.Equal(got, want) || busy.Load() != 0 {
			t.Fatalf("seed %d: got %v and %v, expected %v and %v; %d workers are busy", seed, got, err, want, wantErr, busy.Load())
		}
	}
}

func TestAllWorkersRunAndAFailureStopsThem(t *testing.T) {
	var began sync.WaitGroup
	began.Add(15)
	failed := errors.New("failed")
	err := Run(WithWorkers(t.Context(), 16), 0, func(q *Queue) error {
		err := q.Add(0, func(context.Context) { began.Wait() }, func() error { return failed })
		for range 15 {
			err = errors.Join(err, q.Add(0, func(ctx context.Context) { began.Done(); <-ctx.Done() }, nil))
		}
		return err
	})
	if !errors.Is(err, failed) {
		t.Fatal(err)
	}
}

func TestCancelledWorkIsNotConcluded(t *testing.T) {
	for _, workers := range []int{1, 2} {
		ctx, cancel := context.WithCancel(WithWorkers(t.Context(), workers))
		task := Start(ctx, func(ctx context.Context) { <-ctx.Done() })
		err := Run(ctx, 0, func(q *Queue) error {
			return q.Add(0, func(context.Context) { cancel() }, func() error { return errors.New("concluded") })
		})
		if !errors.Is(err, context.Canceled) || !errors.Is(task.Wait(), context.Canceled) {
			t.Errorf("%d workers: %v, %v", workers, err, task.Wait())
		}
		task.Stop()
	}
}

func TestATaskRunsOnce(t *testing.T) {
	for _, workers := range []int{1, 2} {
		runs := 0
		task := Start(WithWorkers(t.Context(), workers), func(context.Context) { runs++ })
		err := errors.Join(task.Wait(), task.Wait())
		task.Stop()
		if err != nil || runs != 1 {
			t.Errorf("%d workers: %d runs, %v", workers, runs, err)
		}
	}
}

func TestAPanicReachesTheCaller(t *testing.T) {
	defer func() {
		if p := fmt.Sprint(recover()); !strings.HasPrefix(p, "broken") {
			t.Errorf("got %s", p)
		}
	}()
	t.Error(Run(WithWorkers(t.Context(), 2), 0, func(q *Queue) error {
		return q.Add(0, func(context.Context) { panic("broken") }, nil)
	}))
}
