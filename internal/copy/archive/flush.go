package archive

import (
	"context"

	"graven/internal/engine/base"
)

// flush asks a [Follower] for a round that begins now.
type flush struct {
	vault  string
	answer chan flushed // buffered 1
}

type flushed struct {
	done bool
	err  error
}

// Flush archives all that a vault has now, including its locks and released holds. done is false if another node archives
// the vault.
func (f *Follower) Flush(ctx context.Context, vault string) (done bool, err error) {
	request := flush{vault, make(chan flushed, 1)}
	select {
	case f.flushes <- request:
	case <-f.done:
		return false, base.ErrClosed
	case <-ctx.Done():
		return false, ctx.Err()
	}
	select {
	case a := <-request.answer:
		return a.done, a.err
	case <-ctx.Done():
		return false, ctx.Err()
	}
}

func (f *Follower) flush(ctx context.Context, name string) flushed {
	failed := f.refreshOne(ctx, name)
	v := f.vaults[name]
	if failed != nil || v == nil {
		return flushed{err: failed}
	}
	err := f.to.archiveVault(ctx, v, false)
	return flushed{err == nil, err}
}

func (f *Follower) refreshOne(ctx context.Context, name string) error {
	names, err := f.store.Vaults(ctx)
	if err != nil {
		return err
	}
	return f.refresh(ctx, topFirst(names))[name]
}
