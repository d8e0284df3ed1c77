package eventcmd

import (
	"context"
	"errors"
	"iter"
	"sync"
	"time"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/base"
	"graven/internal/events/eventsearch"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
)

// longestReadPause bounds how long a feed takes to notice that its server is back.
const longestReadPause = 4 * time.Second

// patience repeats reads while a server is away. It is safe for concurrent use.
type patience struct {
	app  *cli.App
	stop <-chan struct{} // closing it ends every wait

	mu     sync.Mutex
	warned time.Time
}

func isOutage(err error) bool {
	return errors.Is(err, base.ErrBusy) || errors.Is(err, base.ErrUnknown) || errors.Is(err, base.ErrPoisoned)
}

// do calls read until it succeeds or fails for good. An answer that fails verification is never asked for again.
func (p *patience) do(ctx context.Context, read func() error) error {
	doubted := false
	for pause := firstPause; ; pause = min(2*pause, longestReadPause) {
		err := read()
		_, fromServer := errors.AsType[*target.AnsweredError](err)
		switch {
		case !fromServer || ctx.Err() != nil:
			return err
		case isOutage(err):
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
		case <-p.stop:
			return err
		}
	}
}

func (p *patience) warn(failure error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if time.Since(p.warned) > time.Minute {
		p.warned = time.Now()
		p.app.Talk("warning: %s; trying again until the server answers", cli.OneLine(failure.Error()))
	}
}

// patientSource lets a search outlast an outage. The position stays the same, so no match is printed twice.
type patientSource struct {
	from     eventsearch.Source
	patience *patience
}

func (s patientSource) Prove(ctx context.Context, kind string, keys record.RangeSubject) (claim proof.Claim, err error) {
	err = s.patience.do(ctx, func() error {
		claim, err = s.from.Prove(ctx, kind, keys)
		return err
	})
	return claim, err
}

func (s patientSource) Declaration(ctx context.Context, stream string) (claim proof.Claim, err error) {
	err = s.patience.do(ctx, func() error {
		claim, err = s.from.Declaration(ctx, stream)
		return err
	})
	return claim, err
}

func (s patientSource) Read(ctx context.Context, list []*proof.Present) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		rest := list
		err := s.patience.do(ctx, func() error {
			for value, err := range s.from.Read(ctx, rest) {
				if err != nil && !errors.Is(err, retention.ErrErased) {
					return err
				}
				rest = rest[1:]
				if !yield(value, err) {
					break
				}
			}
			return nil
		})
		if err != nil {
			yield(nil, err)
		}
	}
}
