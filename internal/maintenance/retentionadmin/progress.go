package retentionadmin

import "context"

type progressKey struct{}

// WithProgress returns a context under which a report that reads the whole log calls show with each record that it has
// reached, and with the last one.
func WithProgress(ctx context.Context, show func(done, total uint64)) context.Context {
	return context.WithValue(ctx, progressKey{}, show)
}

func progressOf(ctx context.Context) func(done, total uint64) {
	if show, has := ctx.Value(progressKey{}).(func(done, total uint64)); has {
		return show
	}
	return func(uint64, uint64) {}
}
