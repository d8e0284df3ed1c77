package vault

import (
	"context"
	"sync/atomic"
)

// Only the leader knows whether a forwarded transaction repeats an earlier one. [base.Shared.Forward] returns
// only the record, so that answer travels in its context.

type replayedKey struct{}

// WatchReplay returns a context in which [NoteReplay] sets the flag.
func WatchReplay(ctx context.Context) (context.Context, *atomic.Bool) {
	replayed := new(atomic.Bool)
	return context.WithValue(ctx, replayedKey{}, replayed), replayed
}

// NoteReplay says whether the leader had already committed the transaction that is forwarded under ctx.
func NoteReplay(ctx context.Context, replayed bool) {
	if flag, watched := ctx.Value(replayedKey{}).(*atomic.Bool); watched {
		flag.Store(replayed)
	}
}
