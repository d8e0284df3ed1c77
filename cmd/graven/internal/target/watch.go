package target

import (
	"context"
	"errors"
	"fmt"

	"graven/cmd/graven/internal/cli"
	"graven/internal/client/watch"
	"graven/internal/engine/base"
	"graven/internal/events/eventlog"
	"graven/internal/events/eventsearch"
	"graven/internal/format/proof"
)

// Watch calls round whenever the keys of a watch may have changed, until it fails. It outlasts any outage of a server.
func Watch(ctx context.Context, a *cli.App, w *watch.Watch, round watch.Round) error {
	ctx, stop := cli.UntilReaderLeaves(ctx, a.Out)
	defer stop()
	err := Follow(ctx, a, func() error { return watchServer(ctx, a, w, round) }, func(view View) (bool, error) {
		from := storedSource{view.(StoredView)}
		count, err := from.Prove(ctx, w.Subject())
		if err == nil {
			_, err = round(ctx, from, count)
		}
		return false, err
	})
	if ctx.Err() != nil {
		return errors.Join(context.Cause(ctx), ctx.Err())
	}
	return err
}

func watchServer(ctx context.Context, a *cli.App, w *watch.Watch, round watch.Round) error {
	patience := &Patience{App: a, Stop: ctx.Done()}
	r, err := patience.Dial(ctx, w.Seq() > 0)
	if err != nil {
		return err
	}
	return patience.Do(ctx, func() error { return Answered(r.Client.Rounds(ctx, w, round)) })
}

// storedSource implements [watch.Source].
type storedSource struct{ view StoredView }

func (s storedSource) Prove(_ context.Context, subject string) (p watch.Proof, err error) {
	if p.File, err = s.view.Prove(subject); err != nil {
		return p, err
	}
	verifier, err := proof.NewVerifier(s.view.LogKey())
	if err == nil {
		p.Result, err = verifier.Verify(p.File)
	}
	if err != nil {
		return p, fmt.Errorf("%w: %w", base.ErrDamaged, err)
	}
	return p, nil
}

func (storedSource) HasHistory(context.Context) (bool, error) { return true, nil }

func (s storedSource) History(_ context.Context, key []byte, at, limit uint64) (versions []proof.Version, _ error) {
	then, err := s.view.At(at)
	if err != nil {
		return nil, err
	}
	for e, err := range then.History(key) {
		if err != nil || uint64(len(versions)) == limit {
			return versions, err
		}
		versions = append(versions, proof.Version{Seq: e.Seq, N: e.N, Live: e.Live, Value: e.Value, Size: e.Size, Type: e.Type})
	}
	return versions, nil
}

func (s storedSource) Events(uint64) (eventsearch.Source, error) { return eventlog.Local(s.view.View) }
