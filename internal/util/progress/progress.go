// Package progress lets a command watch a long job whose released signature has no place for that.
//
//	report, err := manager.Coverage(progress.With(ctx, bar.ShowRecords), prefix)
package progress

import "context"

// Show receives how much of a job is done, in a unit of the job's choice.
type Show func(done, total uint64)

type key struct{}

// With returns a context under which a job calls show.
func With(ctx context.Context, show Show) context.Context { return context.WithValue(ctx, key{}, show) }

// Of returns the function of [With], or one that does nothing.
func Of(ctx context.Context) Show {
	if show, has := ctx.Value(key{}).(Show); has {
		return show
	}
	return func(uint64, uint64) {}
}
