package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"
)

// commits measures commits of single entries.
func commits(ctx context.Context, t task) ([]metric, error) {
	return withPeer(ctx, t, func(p Committer) ([]metric, error) {
		from := &supply{of: burstKeys}
		commit := func(_ int, e Entry) error { return p.Commit(ctx, []Entry{e}) }
		metrics, err := loneCommits(ctx, t, p, from, commit)
		if err != nil {
			return nil, err
		}
		for _, writers := range []int{16, 64, manyWriters} {
			b, err := warmed(ctx, t, p, writers, from, commit)
			if err != nil {
				return nil, err
			}
			metrics = append(metrics, b.figures(t.Work, counted(writers, "writer"))...)
		}
		if can[*gravenEnvelope](p) { // its worker process uses most of the CPU time, and is not measured
			metrics = slices.DeleteFunc(metrics, func(m metric) bool { return strings.HasSuffix(m.Case, "CPU per entry") })
		}
		if r, ok := p.(Refuser); ok {
			metrics = append(metrics, less("refused and repeated", "", float64(r.Refused())))
		}
		return metrics, nil
	})
}

// warmed lets the writers write for a fifth of a phase, and measures them for a whole
// one.
func warmed(ctx context.Context, t task, p Peer, writers int, from *supply, write func(writer int, e Entry) error) (*burst, error) {
	if err := tune(ctx, p, writers); err != nil {
		return nil, err
	}
	if _, err := writeFor(ctx, t.Phase/5, writers, from, write); err != nil {
		return nil, err
	}
	return writeFor(ctx, t.Phase, writers, from, write)
}

// loneBytes is what Graven's write-ahead log writes for a commit of one entry: a frame
// of 1,194 bytes or so, with the value, the records and the signature, and 32 zeros.
const loneBytes = 1226

// loneCommits measures one writer, and right before and after it syncs of as many
// bytes in a file that was written ahead: the part of its time that is the machine's.
func loneCommits(ctx context.Context, t task, p Peer, from *supply, write func(writer int, e Entry) error) ([]metric, error) {
	syncs := func() (*burst, error) { return syncing(ctx, t.Dir+"-sync", 1<<20, loneBytes, t.Phase/5) }
	before, err := syncs()
	if err != nil {
		return nil, err
	}
	b, err := warmed(ctx, t, p, 1, from, write)
	if err != nil {
		return nil, err
	}
	after, err := syncs()
	if err != nil {
		return nil, err
	}
	took := slices.Sorted(slices.Values(slices.Concat(before.took, after.took)))
	ratio := float64(quantile(b.took, 0.50)) / float64(quantile(took, 0.50))
	return append(b.figures(t.Work, "1 writer"), less("1 writer, p50 / one sync of as many bytes", "", ratio)), nil
}

// guarded measures commits that depend on something.
func guarded(ctx context.Context, t task) ([]metric, error) {
	return withPeer(ctx, t, func(p Guarder) ([]metric, error) {
		const writers = 16
		b, err := warmed(ctx, t, p, writers, &supply{of: burstKeys}, func(_ int, e Entry) error { return p.CommitAbsent(ctx, e) })
		if err != nil {
			return nil, err
		}
		return []metric{more(counted(writers, "writer"), "/s", b.rate)}, nil
	})
}

// appends measures records without a key: the values of a space.
func appends(ctx context.Context, t task) ([]metric, error) {
	return withPeer(ctx, t, func(p Appender) (metrics []metric, err error) {
		from := &supply{of: burstKeys}
		for _, outstanding := range []int{1, manyWriters, 4000} {
			b, err := warmed(ctx, t, p, outstanding, from, func(_ int, e Entry) error { return p.Append(ctx, e.Value) })
			if err != nil {
				return nil, err
			}
			metrics = append(metrics, b.figures(t.Work, fmt.Sprint(outstanding, " outstanding"))...)
		}
		return metrics, nil
	})
}

// vaults measures the same writers on one ledger and spread over many of one store: as
// many as the loaded store has thousands of entries, and at most 100.
func vaults(ctx context.Context, t task) ([]metric, error) {
	return withPeer(ctx, t, func(p Splitter) (metrics []metric, err error) {
		from := &supply{of: burstKeys}
		var rates []float64
		for _, n := range []int{1, int(min(max(t.N/1000, 2), 100))} {
			commits, err := p.Split(ctx, n)
			if err != nil {
				return nil, err
			}
			b, err := warmed(ctx, t, p, manyWriters, from, func(w int, e Entry) error { return commits[w%n](ctx, []Entry{e}) })
			if err != nil {
				return nil, err
			}
			rates = append(rates, b.rate)
			metrics = append(metrics, more(fmt.Sprintf("%d writers on %s", manyWriters, counted(n, "vault")), "/s", b.rate))
		}
		return append(metrics, more("on many vaults / on one", "", rates[1]/rates[0])), nil
	})
}

// load measures how fast n entries are there, and what they occupy. Its CPU time includes
// the open and the close, so that work which a peer postpones is counted.
func load(ctx context.Context, t task) ([]metric, error) {
	before := cpuTime()
	metrics, err := withPeer(ctx, t, func(p Store) ([]metric, error) {
		start := time.Now()
		if err := fill(ctx, p, loadedKeys, t.N); err != nil {
			return nil, err
		}
		committed := time.Since(start)
		if err := waitReadable(ctx, p); err != nil {
			return nil, err
		}
		readable := time.Since(start)
		n := float64(t.N)
		return []metric{
			more("committed", "entries/s", n/committed.Seconds()),
			more("readable", "entries/s", n/readable.Seconds()).on("load rate", t.N),
		}, nil
	})
	if err != nil {
		return nil, err
	}
	cpu := less("CPU per entry", "us", float64(cpuTime()-before)/float64(time.Microsecond)/float64(t.N))
	disk, err := occupied(t.Dir, t.N)
	return append(metrics, cpu, disk.on("load disk", t.N)), err
}

// occupied is what an entry takes in a store that was closed.
func occupied(dir string, entries uint64) (metric, error) {
	bytes, err := diskBytes(dir)
	return less("disk per entry", "B", float64(bytes)/float64(entries)), err
}

// loaders is how many goroutines commit the transactions of a load.
const loaders = 4

// fill commits n entries in transactions of batchSize.
func fill(ctx context.Context, p Committer, s space, n uint64) error {
	if err := tune(ctx, p, loaders); err != nil {
		return err
	}
	return eachPiece(loaders, n, batchSize, func(from, to uint64) error { return p.Commit(ctx, batch(s, from, to)) })
}

// eachPiece cuts the numbers from 0 to n-1 into pieces and hands them out to so many
// goroutines.
func eachPiece(goroutines int, n, size uint64, f func(from, to uint64) error) error {
	var next atomic.Uint64
	return parallel(goroutines, func(int) error {
		for {
			from := next.Add(size) - size
			if from >= n {
				return nil
			}
			if err := f(from, min(from+size, n)); err != nil {
				return err
			}
		}
	})
}
