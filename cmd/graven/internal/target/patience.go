package target

import (
	"context"
	"errors"
	"sync"
	"time"

	"graven/cmd/graven/internal/cli"
	"graven/internal/engine/base"
)

const firstReadPause = 250 * time.Millisecond

// longestReadPause bounds how long a feed takes to notice that its server is back.
const longestReadPause = 4 * time.Second

// Patience repeats reads while a server is away. It is safe for concurrent use.
type Patience struct {
	App  *cli.App
	Stop <-chan struct{} // closing it ends every wait

	Mu     sync.Mutex // held while it warns
	warned time.Time
}

// IsOutage reports whether a server may answer later.
func IsOutage(err error) bool {
	return errors.Is(err, base.ErrBusy) || errors.Is(err, base.ErrUnknown) || errors.Is(err, base.ErrPoisoned)
}

// Do calls read until it succeeds or fails for good. An answer that fails verification is never asked for again.
func (p *Patience) Do(ctx context.Context, read func() error) error {
	doubted := false
	for pause := firstReadPause; ; pause = min(2*pause, longestReadPause) {
		err := read()
		_, fromServer := errors.AsType[*AnsweredError](err)
		switch {
		case !fromServer || ctx.Err() != nil:
			return err
		case IsOutage(err):
			doubted = false
			p.warn(err)
		case doubted:
			return err
		default: // an answer that was cut off can look like a refusal
			doubted = true
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return err
		case <-p.Stop:
			return err
		}
	}
}

func (p *Patience) warn(failure error) {
	p.Mu.Lock()
	defer p.Mu.Unlock()
	if time.Since(p.warned) > time.Minute {
		p.warned = time.Now()
		p.App.Talk("warning: %s; trying again until the server answers", cli.OneLine(failure.Error()))
	}
}

// Dial is [Dial], and waits for a server that is away if the command resumes. A first run more likely has a wrong address.
func (p *Patience) Dial(ctx context.Context, resumes bool) (*Remote, error) {
	r, err := Dial(ctx, p.App)
	if resumes && IsOutage(err) {
		err = p.Do(ctx, func() error {
			r, err = Dial(ctx, p.App)
			return err
		})
	}
	return r, err
}
