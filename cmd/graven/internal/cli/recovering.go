package cli

import (
	"context"
	"fmt"
	"sync"
	"time"
)

// recoveryProgress shows on a terminal how far the recovery of vaults is.
type recoveryProgress struct {
	mu    sync.Mutex
	bar   *ProgressBar
	began map[string]time.Time // by vault
}

// Recovering returns a function for [base.Options.Recovering]. It shows the progress of a long recovery on a
// terminal, and stops the recovery when ctx ends.
func (a *App) Recovering(ctx context.Context) func(vault string, done, total uint64) error {
	p := &recoveryProgress{bar: &ProgressBar{w: a.Err, term: takesEscapes(a.Err)}, began: map[string]time.Time{}}
	return func(vault string, done, total uint64) error {
		if p.bar.term {
			p.show(vault, done, total, time.Now())
		}
		return ctx.Err()
	}
}

func (p *recoveryProgress) show(vault string, done, total uint64, now time.Time) {
	const patience = 500 * time.Millisecond // a shorter recovery shows nothing
	p.mu.Lock()
	defer p.mu.Unlock()
	began, known := p.began[vault]
	switch spent := now.Sub(began); {
	case done == total:
		delete(p.began, vault)
		p.bar.End()
	case !known:
		p.began[vault] = now
	case spent >= patience:
		p.bar.ShowText(fmt.Sprintf("recovering vault %q: %d%%%s", vault, 100*done/total, TimeLeft(done, total, spent)))
	}
}
