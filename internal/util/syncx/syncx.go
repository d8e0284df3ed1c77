// Package syncx has the few ways of waiting and waking that package sync lacks. It reads no clock.
package syncx

import (
	"context"
	"sync"
)

// Signal wakes the receiver of c without waiting for it. Give c room for one signal, so that a busy receiver misses none.
func Signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Closed reports, without waiting, whether c is closed. Nothing may be sent on c.
func Closed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// Each calls do for the items, at most limit at a time, and waits for those calls. The first error cancels their
// context, starts no further call, and is returned. If ctx ends first, Each returns its cause.
func Each[T any](ctx context.Context, limit int, items []T, do func(context.Context, T) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var running sync.WaitGroup
	slots := make(chan struct{}, limit)
	for _, item := range items {
		if slots <- struct{}{}; ctx.Err() != nil {
			break
		}
		running.Go(func() {
			if err := do(ctx, item); err != nil {
				cancel(err)
			}
			<-slots
		})
	}
	running.Wait()
	return context.Cause(ctx)
}

// Map calls do for all items at once, and returns the results in the order of the items.
func Map[T, R any](items []T, do func(i int, item T) R) []R {
	results := make([]R, len(items))
	var running sync.WaitGroup
	for i, item := range items {
		running.Go(func() { results[i] = do(i, item) })
	}
	running.Wait()
	return results
}
