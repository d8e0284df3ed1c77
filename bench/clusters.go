package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

// clusters measures stores in processes of their own. What clients write goes over a line for
// each; calls of single entries are measured where a store has both.
func clusters(ctx context.Context, t task) ([]metric, error) {
	return withPeer(ctx, t, func(p Served) (metrics []metric, err error) {
		from := &supply{of: burstKeys}
		var one float64
		for _, writers := range []int{1, 16, 64, manyWriters} {
			name := counted(writers, "writer")
			b, work, err := overLines(ctx, t, p, writers, 1, from)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", name, err)
			}
			one = b.rate
			metrics = append(metrics, told(b, name)...)
			metrics = append(metrics, less(name+", CPU per entry, servers", "us", float64(work)/float64(time.Microsecond)/float64(len(b.took))))
			if p.Calls() != nil {
				calls, err := besideEcho(ctx, t, p, writers, from)
				if err != nil {
					return nil, fmt.Errorf("%s: %w", name, err)
				}
				metrics = append(metrics, calls...)
			}
		}
		if c := p.Calls(); c != nil {
			const clients, ahead = 64, 64
			rate, err := streaming(ctx, t.Phase, c, clients, ahead, from)
			if err != nil {
				return nil, err
			}
			metrics = append(metrics, more(fmt.Sprintf("%d writers, %d entries ahead", clients, ahead), "/s", rate))
		}
		s, ok := p.(ServedSplitter)
		if !ok {
			return metrics, nil
		}
		many, err := overLedgers(ctx, t, s, one, from)
		return append(metrics, many...), err
	})
}

// told is how fast a burst was.
func told(b *burst, name string) []metric {
	return []metric{
		more(name, "/s", b.rate),
		less(name+", p50", "ms", milliseconds(quantile(b.took, 0.50))),
		less(name+", p99", "ms", milliseconds(quantile(b.took, 0.99))),
	}
}

// besideEcho measures calls of single entries, and calls without content.
func besideEcho(ctx context.Context, t task, p Served, clients int, from *supply) ([]metric, error) {
	echoes, err := during(ctx, t.Phase, clients, func(int) error { return p.Calls().Echo(ctx) })
	if err != nil {
		return nil, err
	}
	b, err := warmed(ctx, t, p, clients, from, func(_ int, e Entry) error { return p.Calls().Commit(ctx, []Entry{e}) })
	if err != nil {
		return nil, err
	}
	name := counted(clients, "writer") + ", single calls"
	return append(told(b, name), more(name+" / echoes", "", b.rate/echoes)), nil
}

// overLines lets writers write over a line each, spread over so many ledgers. Work is the
// processor time of the servers.
func overLines(ctx context.Context, t task, p Served, writers, ledgers int, from *supply) (b *burst, work time.Duration, err error) {
	ctx, cancel := context.WithCancel(ctx) // for lines that are left when one fails
	defer cancel()
	commits := make([]func(Entry) error, writers)
	ends := make([]func() error, writers)
	for w := range writers {
		if commits[w], ends[w], err = p.Line(ctx, w%ledgers); err != nil {
			return nil, 0, err
		}
	}
	b, work, err = charged(ctx, t, p.Work, writers, from, func(w int, e Entry) error { return commits[w](e) })
	errs := []error{err}
	for _, end := range ends {
		errs = append(errs, end())
	}
	return b, work, errors.Join(errs...)
}

// What servers do behind the last answer is over after so many phases, and for so many it is
// measured what they do then.
const (
	settledAfter = 20
	idleFor      = 5
)

// overLedgers spreads the writers over many ledgers, and measures what these cost when nobody
// writes. One is the rate of as many writers on one ledger.
func overLedgers(ctx context.Context, t task, p ServedSplitter, one float64, from *supply) ([]metric, error) {
	n := int(min(max(t.N/400, 2), manyWriters))
	if err := p.Grow(ctx, n); err != nil {
		return nil, err
	}
	var b *burst
	for range 2 { // the first write to each makes its files, and is not what is measured
		var err error
		if b, _, err = overLines(ctx, t, p, manyWriters, n, from); err != nil {
			return nil, err
		}
	}
	name := fmt.Sprintf("%d writers on %s", manyWriters, counted(n, "vault"))
	metrics := []metric{more(name, "/s", b.rate), less(name+", p99", "ms", milliseconds(quantile(b.took, 0.99))), more(name+" / on one", "", b.rate/one)}
	quiet := func(phases time.Duration) { // what is measured is time that passes
		select {
		case <-time.After(phases * t.Phase):
		case <-ctx.Done():
		}
	}
	quiet(settledAfter)
	before, err := p.Work()
	if err != nil {
		return nil, err
	}
	began := time.Now()
	quiet(idleFor)
	after, err := p.Work()
	if err != nil {
		return nil, err
	}
	var busy []float64
	for i := range after {
		busy = append(busy, 100*float64(after[i]-before[i])/float64(time.Since(began)))
	}
	return append(metrics, less("idle, "+counted(n, "vault")+", busiest process", "% of a core", slices.Max(busy))), nil
}
