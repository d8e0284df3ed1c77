package main

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"
)

// Caller is a store behind a network.
type Caller interface {
	Store
	Calls
}

// Calls are what a client can send over a network.
type Calls interface {
	Commit(ctx context.Context, entries []Entry) error
	// Echo asks for nothing, on the way that a Commit takes, and gets nothing.
	Echo(ctx context.Context) error
	// Stream opens a stream of commits. They are sent without waiting, and answered in their
	// order; end is called when all are.
	Stream(ctx context.Context) (send func(Entry) error, receive, end func() error)
}

// calls measures how much of a call is the network, and what streams save of it.
func calls(ctx context.Context, t task) ([]metric, error) {
	return withPeer(ctx, t, func(p Caller) (metrics []metric, err error) {
		from := &supply{of: burstKeys}
		for _, clients := range []int{1, 16, 64, manyWriters} {
			echo := func(int) error { return p.Echo(ctx) }
			if _, err := during(ctx, t.Phase/5, clients, echo); err != nil {
				return nil, err
			}
			echoes, err := during(ctx, t.Phase, clients, echo)
			if err != nil {
				return nil, err
			}
			b, err := warmed(ctx, t, p, clients, from, func(_ int, e Entry) error { return p.Commit(ctx, []Entry{e}) })
			if err != nil {
				return nil, err
			}
			label := counted(clients, "client")
			metrics = append(metrics, more(label+", echo", "/s", echoes), more(label+", one entry a call", "/s", b.rate), more(label+", entries / echoes", "", b.rate/echoes))
		}
		const clients, ahead = 64, 64
		rate, err := streaming(ctx, t.Phase, p, clients, ahead, from)
		return append(metrics, more(fmt.Sprintf("%d clients, a stream each, %d entries ahead", clients, ahead), "/s", rate)), err
	})
}

// streaming lets clients send entries over a stream each, so many ahead of their answers, and
// returns how many a second were durable.
func streaming(ctx context.Context, d time.Duration, p Calls, clients, ahead int, from *supply) (float64, error) {
	var sum atomic.Int64
	began := time.Now()
	err := parallel(clients, func(int) error {
		send, receive, end := p.Stream(ctx)
		window := make(chan struct{}, ahead)
		sent := make(chan error, 1)
		go func() {
			defer close(window)
			for first := true; first || time.Since(began) < d; first = false {
				window <- struct{}{}
				if err := send(from.entry()); err != nil {
					sent <- err
					return
				}
			}
			sent <- nil
		}()
		var err error
		for range window {
			if err == nil {
				if err = receive(); err == nil {
					sum.Add(1)
				}
			}
		}
		return errors.Join(err, <-sent, end())
	})
	return float64(sum.Load()) / time.Since(began).Seconds(), err
}
