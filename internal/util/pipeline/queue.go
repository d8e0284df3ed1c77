package pipeline

import (
	"cmp"
	"context"
	"fmt"
	"runtime/debug"
	"sync"
)

// stepsPerWorker lets workers continue while an earlier step or a conclusion is slow.
const stepsPerWorker = 4

// Queue holds the steps of a job that are not concluded yet. Only the job's goroutine may use it, and not from
// within a conclusion.
type Queue struct {
	ctx      context.Context
	workers  int
	maxBytes int64

	todo    chan *step // has space for all of pending
	running sync.WaitGroup
	started int // workers

	pending []*step // oldest first
	bytes   int64   // of pending
	err     error   // once it is set, no step is added or concluded
}

type step struct {
	size     int64
	work     func(context.Context)
	conclude func() error
	done     chan struct{}
	panicked string
}

// Run calls job, and then concludes the steps that are left. It returns when all workers have stopped.
//
// The steps under way hold at most maxBytes, except that a larger step runs alone. The error is that of the first
// conclusion that failed, or that of ctx, or else the job's own. A panic of a worker continues in the caller.
func Run(ctx context.Context, maxBytes int64, job func(*Queue) error) error {
	ctx, cancel := context.WithCancel(ctx)
	q := &Queue{ctx: ctx, workers: Workers(ctx), maxBytes: maxBytes}
	q.todo = make(chan *step, stepsPerWorker*q.workers)
	defer func() {
		cancel()
		close(q.todo)
		q.running.Wait()
	}()
	err := job(q)
	return cmp.Or(q.Flush(), err)
}

// Add appends a step that holds size bytes until it is concluded. It first concludes as many earlier steps as the
// bounds require. The job must return if Add fails.
//
// The context of work ends with the job. After a failure, work and conclusions that have not begun never run.
// If work is nil, the step only keeps its place in the order.
func (q *Queue) Add(size int64, work func(context.Context), conclude func() error) error {
	for q.err == nil && q.full(size) {
		q.concludeOldest()
	}
	q.err = cmp.Or(q.err, q.ctx.Err())
	if q.err != nil {
		return q.err
	}
	s := &step{size: size, work: work, conclude: conclude}
	q.pending, q.bytes = append(q.pending, s), q.bytes+size
	if q.workers == 1 {
		if work != nil {
			work(q.ctx)
		}
		return q.Flush()
	}
	if work != nil {
		q.dispatch(s)
	}
	return nil
}

// Flush concludes all steps that were added. A job calls it before it does anything that depends on them.
func (q *Queue) Flush() error {
	for q.err == nil && len(q.pending) > 0 {
		q.concludeOldest()
	}
	return q.err
}

func (q *Queue) full(size int64) bool {
	if len(q.pending) == 0 {
		return false
	}
	return len(q.pending) == cap(q.todo) || q.bytes+size > q.maxBytes
}

func (q *Queue) dispatch(s *step) {
	s.done = make(chan struct{})
	q.todo <- s
	if q.started < q.workers {
		q.started++
		q.running.Go(func() {
			for s := range q.todo {
				s.run(q.ctx)
			}
		})
	}
}

func (q *Queue) concludeOldest() {
	s := q.pending[0]
	q.pending[0] = nil
	q.pending, q.bytes = q.pending[1:], q.bytes-s.size
	if s.done != nil {
		s.wait()
	}
	// Work that was cancelled may be incomplete, so nothing is concluded from it.
	q.err = q.ctx.Err()
	if q.err == nil {
		q.err = s.conclude()
	}
}

// run does the work in a worker's goroutine.
func (s *step) run(ctx context.Context) {
	defer close(s.done)
	defer func() {
		if p := recover(); p != nil {
			s.panicked = fmt.Sprintf("%v\n\nin a worker: %s", p, debug.Stack())
		}
	}()
	if ctx.Err() == nil {
		s.work(ctx)
	}
}

func (s *step) wait() {
	<-s.done
	if s.panicked != "" {
		panic(s.panicked)
	}
}
