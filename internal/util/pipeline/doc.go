// Package pipeline spreads a long job over the processor's cores without changing its result.
//
// A job is a series of steps, and a step has two parts. Its work, such as parsing or hashing, depends on no other
// step and runs on any core. Its conclusion, such as a finding or a write, runs in the job's own goroutine and in the
// order of the steps. So only the work must be safe for concurrent use, and the job reports the same findings and
// the same first error with any number of workers.
//
// [Run] bounds the steps under way by their number and their memory. [Start] runs one independent part of a job
// at the same time as the rest. With one worker, neither starts a goroutine.
//
//	err := pipeline.Run(ctx, 8<<20, func(q *pipeline.Queue) error {
//		for _, data := range files {
//			var sum [32]byte
//			work := func(context.Context) { sum = sha256.Sum256(data) }
//			conclude := func() error { return list(sum) }
//			if err := q.Add(int64(len(data)), work, conclude); err != nil {
//				return err
//			}
//		}
//		return nil
//	})
//
// Passing a step to a worker takes some microseconds, so a step should hold a batch of small items.
package pipeline

import (
	"context"
	"runtime"
)

type workersKey struct{}

// WithWorkers returns a context whose jobs have n workers, and at least one.
func WithWorkers(ctx context.Context, n int) context.Context {
	return context.WithValue(ctx, workersKey{}, max(1, n))
}

// Workers returns the number of workers for a job. The default is GOMAXPROCS.
func Workers(ctx context.Context) int {
	if n, ok := ctx.Value(workersKey{}).(int); ok {
		return n
	}
	return runtime.GOMAXPROCS(0)
}
