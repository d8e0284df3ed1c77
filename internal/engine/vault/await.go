package vault

import (
	"context"
	"fmt"
	"sync"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
)

// Await returns the newest view as soon as its log has more than size records. A vault that
// was opened for reading does not grow.
func (v *Vault) Await(ctx context.Context, size uint64) (*ledger.View, error) {
	for {
		rung := v.grown.next() // before the look, so that nothing is missed
		if w := v.View(); w.Size() > size {
			return w, nil
		}
		select {
		case <-rung:
		case <-v.stop:
			return nil, fmt.Errorf("vault %q: %w", v.ledger.Name, base.ErrClosed)
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// bell wakes all who wait for it. The zero bell is ready.
type bell struct {
	mu   sync.Mutex
	rung chan struct{} // nil: nobody waits
}

// next returns a channel that is closed when the bell rings next.
func (b *bell) next() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.rung == nil {
		b.rung = make(chan struct{})
	}
	return b.rung
}

func (b *bell) ring() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.rung != nil {
		close(b.rung)
		b.rung = nil
	}
}
