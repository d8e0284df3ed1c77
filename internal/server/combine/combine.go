// Package combine lets concurrent callers do their work in one step.
//
// For each key, one step runs at a time. A caller that finds none running begins one at once. The callers that arrive meanwhile
// wait, and the first of them then runs the next step for all. There is no timer, and a step runs in a caller's goroutine.
//
//	err := queues.Do(ctx, stream, request, commitAll)
package combine

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
)

// maxItems bounds one step.
const maxItems = 128

var errPanicked = errors.New("the shared work ended with a panic")

// Queues has the waiting callers of each key. The zero value is ready, and is safe for concurrent use.
type Queues[K comparable, T any] struct {
	mu      sync.Mutex
	waiting map[K][]*caller[T] // a key is present while one of its steps runs
}

type caller[T any] struct {
	ctx  context.Context
	item T
	// woken is closed after one of the other two is set: the callers of the step that this one must run, or its step's error.
	woken chan struct{}
	leads []*caller[T]
	err   error
}

// Do returns the error of the step that had the item. The step is that of any caller with the same key.
//
// If ctx ends while the item waits, no step gets it, and the error is ctx's. Later, Do still waits for the step, whose context ends
// only when those of all its callers have ended.
func (q *Queues[K, T]) Do(ctx context.Context, key K, item T, step func(context.Context, []T) error) error {
	c := &caller[T]{ctx: ctx, item: item, woken: make(chan struct{})}
	q.join(key, c)
	select {
	case <-c.woken:
	case <-ctx.Done():
		if q.leave(key, c) {
			return ctx.Err()
		}
		<-c.woken
	}
	if c.leads != nil {
		defer q.finish(key, c)
		c.err = errPanicked
		c.err = c.run(step)
	}
	return c.err
}

func (q *Queues[K, T]) join(key K, c *caller[T]) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.waiting == nil {
		q.waiting = map[K][]*caller[T]{}
	}
	others, running := q.waiting[key]
	q.waiting[key] = append(others, c)
	if !running {
		q.beginStep(key)
	}
}

// leave reports whether the caller was still waiting.
func (q *Queues[K, T]) leave(key K, c *caller[T]) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	i := slices.Index(q.waiting[key], c)
	if i >= 0 {
		q.waiting[key] = slices.Delete(q.waiting[key], i, i+1)
	}
	return i >= 0
}

// beginStep wakes the first waiting caller, if there is one. The caller holds mu.
func (q *Queues[K, T]) beginStep(key K) {
	waiting := q.waiting[key]
	if len(waiting) == 0 {
		delete(q.waiting, key)
		return
	}
	n := min(len(waiting), maxItems)
	waiting[0].leads, q.waiting[key] = waiting[:n], slices.Clone(waiting[n:])
	close(waiting[0].woken)
}

func (q *Queues[K, T]) finish(key K, leader *caller[T]) {
	for _, c := range leader.leads[1:] {
		c.err = leader.err
		close(c.woken)
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.beginStep(key)
}

func (c *caller[T]) run(step func(context.Context, []T) error) error {
	if len(c.leads) == 1 {
		return step(c.ctx, []T{c.item})
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(c.ctx))
	defer cancel()
	var ended atomic.Int64
	items := make([]T, len(c.leads))
	for i, member := range c.leads {
		items[i] = member.item
		stop := context.AfterFunc(member.ctx, func() {
			if ended.Add(1) == int64(len(items)) {
				cancel()
			}
		})
		defer stop()
	}
	return step(ctx, items)
}
