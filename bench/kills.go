package main

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"
)

const (
	killsWork = "kills" // is for the long form
	kills     = 10
)

func killsWorkload() workload {
	return workload{
		name:  killsWork,
		fits:  func(p Peer) bool { return can[*gravenPeer](p) || can[*immudbPeer](p) },
		parts: []part{{killed: true, measure: resumeLoad}},
		drive: measureKills,
	}
}

// measureKills loads one store, and kills the process after each tenth of the entries, or after each transaction of a
// smaller load. The next process measures its restart, and resumes the load.
func measureKills(ctx context.Context, d *driver) error {
	var restarts []float64
	n := d.run.Entries
	step := max((n+kills-1)/kills, batchSize)
	for from := uint64(0); from < n+step; from += step {
		t := d.task(0, "store", min(from+step, n))
		t.From = min(from, n)
		metrics, err := runChild(ctx, t)
		if err != nil {
			return err
		}
		for _, m := range metrics {
			restarts = append(restarts, m.Value)
			fmt.Fprintf(d.run.progress, "%9skilled at %d entries: %s ms\n", "", t.From, figure(m.Value))
		}
	}
	slices.Sort(restarts)
	d.add(less("readable after a kill, worst", "ms", slices.Max(restarts)), less("readable after a kill, median", "ms", restarts[len(restarts)/2]))
	return nil
}

// resumeLoad measures the time until the last of t.From entries is readable, and then loads up to t.N.
func resumeLoad(ctx context.Context, t task) (metrics []metric, _ error) {
	start := time.Now()
	peer, err := kindNamed(t.Peer).open(ctx, t.Dir)
	if err != nil {
		return nil, err
	}
	p := peer.(Store)
	if t.From > 0 {
		if err := awaitKey(ctx, p, keyOf(loadedKeys, t.From-1)); err != nil {
			return nil, fmt.Errorf("the last entry that was committed: %w", err)
		}
		metrics = append(metrics, less("readable", "ms", milliseconds(time.Since(start))))
	}
	if t.From == t.N {
		return metrics, nil
	}
	return metrics, loadPast(ctx, p, t.From, t.N)
}

// awaitKey waits until a store is readable, and checks the value of a key.
func awaitKey(ctx context.Context, p Store, key []byte) error {
	if err := waitReadable(ctx, p); err != nil {
		return err
	}
	got, err := p.Get(ctx, key)
	if err != nil {
		return err
	}
	return checkValue(key, got)
}

// loadPast returns when the entries from first to end are committed. Its loaders continue with a few more, so that
// the kill which follows finds commits under way.
func loadPast(ctx context.Context, p Store, first, end uint64) error {
	var mu sync.Mutex
	left, result := end-first, make(chan error, 2)
	go func() {
		result <- eachPiece(loaders, end-first+2*loaders*batchSize, batchSize, func(from, to uint64) error {
			from, to = first+from, first+to
			if err := p.Commit(ctx, batch(loadedKeys, from, to)); err != nil || from >= end {
				return err
			}
			mu.Lock()
			defer mu.Unlock()
			left -= min(to, end) - from
			if left == 0 {
				result <- nil
			}
			return nil
		})
	}()
	return <-result
}
