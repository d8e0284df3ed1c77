package main

import (
	"context"
	"time"
)

// LoneServer is one server in a process of its own, which takes a call for each commit.
type LoneServer interface {
	Committer
	// Work is the processor time that each process has taken so far.
	Work() ([]time.Duration, error)
}

// serving measures commits of single entries through a server, and the CPU time that the server alone spends on each.
func serving(ctx context.Context, t task) ([]metric, error) {
	return withPeer(ctx, t, func(p LoneServer) (metrics []metric, err error) {
		from := &supply{of: burstKeys}
		commit := func(_ int, e Entry) error { return p.Commit(ctx, []Entry{e}) }
		for _, clients := range []int{1, 16, 64, manyWriters} {
			b, work, err := charged(ctx, t, p.Work, clients, from, commit)
			if err != nil {
				return nil, err
			}
			name := counted(clients, "client")
			metrics = append(metrics, told(b, name)...)
			metrics = append(metrics, less(name+", CPU per entry, server", "us", float64(work)/float64(time.Microsecond)/float64(len(b.took))))
		}
		return metrics, nil
	})
}

// charged lets writers write for a fifth of a phase, and measures them for a whole one. It also returns the CPU time of
// the servers in that phase.
func charged(ctx context.Context, t task, used func() ([]time.Duration, error), writers int, from *supply, write func(int, Entry) error) (b *burst, work time.Duration, err error) {
	if _, err := writeFor(ctx, t.Phase/5, writers, from, write); err != nil {
		return nil, 0, err
	}
	before, err := used()
	if err != nil {
		return nil, 0, err
	}
	if b, err = writeFor(ctx, t.Phase, writers, from, write); err != nil {
		return nil, 0, err
	}
	after, err := used()
	for i := range after {
		work += after[i] - before[i]
	}
	return b, work, err
}
