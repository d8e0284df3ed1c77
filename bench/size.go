package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"graven/internal/format/record"
)

// The parts of the size workload. Each runs in a process of its own.
const (
	sizeLoad = iota
	sizeOpen
	sizeRead
	sizeCommit
)

// sizeTurns is how often an open and the rate of commits are measured.
const sizeTurns = 3

// sizeLatency names the plot that has a curve for each kind of read.
const sizeLatency = "size latency"

func sizeParts() []part {
	return []part{
		sizeLoad:   {measure: grow},
		sizeOpen:   {measure: reopen(lastLoaded)},
		sizeRead:   {measure: latencies},
		sizeCommit: {measure: commitSingles},
	}
}

// sizer loads one vault in stages.
type sizer struct {
	*driver
	keys  uint64    // that the vault has so far
	until time.Time // when loading must stop; zero: never
}

// measureSizes loads one vault to a thirtieth, a third and all of the entries, and measures it
// at each size. If time or disk space runs out, it measures the size that it has reached.
func measureSizes(ctx context.Context, d *driver) error {
	s, n := &sizer{driver: d}, d.run.Entries
	if d.run.Budget > 0 {
		s.until = time.Now().Add(d.run.Budget)
	}
	for _, target := range []uint64{n / 30, n / 3, n} {
		if target <= s.keys {
			continue
		}
		if err := s.stage(ctx, target); err != nil {
			return err
		}
		if s.keys < target {
			reason := fmt.Sprintf("the disk would have less than %d MB free (-keep-free)", d.run.KeepFree)
			if s.late() {
				reason = fmt.Sprintf("the time budget of %s ran out (-budget)", d.run.Budget)
			}
			s.note("stopped at %d of %d keys, because %s", s.keys, n, reason)
			return nil
		}
		if target == n/3 {
			if err := s.compareCommits(ctx, max(n/300, 1)); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *sizer) late() bool { return !s.until.IsZero() && time.Now().After(s.until) }

// stage loads the vault towards a number of keys and measures it, unless no key could be added.
func (s *sizer) stage(ctx context.Context, target uint64) error {
	t := s.task(sizeLoad, "large", target)
	t.From, t.Until, t.KeepFree = s.keys, s.until, s.run.KeepFree
	metrics, err := runChild(ctx, t)
	if err != nil || len(metrics) == 0 {
		return err
	}
	s.keys = metrics[0].X
	s.addAtSize(metrics)
	for range sizeTurns {
		if metrics, err = runChild(ctx, s.task(sizeOpen, "large", s.keys)); err != nil {
			return err
		}
		s.addAtSize([]metric{less("open after a close", "ms", metrics[0].Value)})
	}
	metrics, err = runChild(ctx, s.task(sizeRead, "large", s.keys))
	s.addAtSize(metrics)
	return err
}

func (s *sizer) addAtSize(metrics []metric) {
	for _, m := range metrics {
		m.Case = fmt.Sprintf("%d keys: %s", s.keys, m.Case)
		s.add(m)
	}
}

// compareCommits measures single commits in a new vault of `small` keys and in the large one, in
// turns. Both get `small` more keys each time: a short timed phase could end before the vault
// writes state pages, which is where a large vault costs more.
func (s *sizer) compareCommits(ctx context.Context, small uint64) error {
	large := s.keys
	rate := func(store string, from, size uint64) (float64, error) {
		t := s.task(sizeCommit, store, from+small)
		t.From = from
		metrics, err := runChild(ctx, t)
		if err != nil {
			return 0, err
		}
		s.add(more(fmt.Sprintf("%d writers at %d keys", manyWriters, size), "/s", metrics[0].Value))
		return metrics[0].Value, nil
	}
	for range sizeTurns {
		t := s.task(sizeLoad, "small", small)
		loaded, err := runChild(ctx, t)
		if err != nil {
			return err
		}
		if len(loaded) == 0 || loaded[0].X < small {
			s.note("no disk space for the vault of %d keys that commits are compared with", small)
			return nil
		}
		few, err := rate("small", small, small)
		if err != nil {
			return err
		}
		if err := os.RemoveAll(t.Dir); err != nil {
			return err
		}
		many, err := rate("large", s.keys, large)
		if err != nil {
			return err
		}
		s.keys += small
		s.add(more(fmt.Sprintf("%d writers, large / small", manyWriters), "", many/few))
	}
	return nil
}

// mayGrow reports whether there is time and disk space to load more into a vault of so many keys.
func (t task) mayGrow(keys uint64) (bool, error) {
	const mergeBytes = 150 // for each key: a merge of index segments needs space for a while
	free, err := freeBytes(t.Dir)
	if err != nil {
		return false, err
	}
	space := free > t.KeepFree*1e6+keys*mergeBytes
	return space && (t.Until.IsZero() || time.Now().Before(t.Until)), nil
}

// freeBytes returns the disk space that is available in dir.
func freeBytes(dir string) (uint64, error) {
	var fs syscall.Statfs_t
	if err := syscall.Statfs(dir, &fs); err != nil {
		return 0, &os.PathError{Op: "statfs", Path: dir, Err: err}
	}
	return fs.Bavail * uint64(fs.Bsize), nil
}

// grow loads the entries from t.From towards t.N. The X of its first figure is how many keys the
// vault then has. It has no figures if it could add none.
func grow(ctx context.Context, t task) ([]metric, error) {
	var next atomic.Uint64
	next.Store(t.From)
	var took time.Duration
	before := cpuTime()
	_, err := withPeer(ctx, t, func(p Store) ([]metric, error) {
		start := time.Now()
		defer func() { took = time.Since(start) }()
		return nil, parallel(loaders, func(int) error {
			for {
				// A loader decides before it takes a batch, so that a stop leaves no gap.
				if ok, err := t.mayGrow(next.Load()); !ok {
					return err
				}
				from := next.Add(batchSize) - batchSize
				if from >= t.N {
					return nil
				}
				if err := p.Commit(ctx, batch(loadedKeys, from, min(from+batchSize, t.N))); err != nil {
					return err
				}
			}
		})
	})
	keys := min(next.Load(), t.N)
	if err != nil || keys == t.From {
		return nil, err
	}
	added, cpu := float64(keys-t.From), cpuTime()-before
	peak, err := peakMemory()
	if err != nil {
		return nil, err
	}
	disk, err := diskBytes(t.Dir)
	return []metric{
		more("load", "entries/s", added/took.Seconds()).on("size rate", keys),
		less("load, CPU per entry", "us", microseconds(cpu)/added),
		less("load, peak memory", "MB", peak),
		less("disk", "MB", float64(disk)/1e6),
		less("disk per entry", "B", float64(disk)/float64(keys)),
	}, err
}

func microseconds(d time.Duration) float64 { return float64(d) / float64(time.Microsecond) }

// commitSingles commits the entries from t.From to t.N, one in each transaction.
func commitSingles(ctx context.Context, t task) ([]metric, error) {
	return withPeer(ctx, t, func(p Store) ([]metric, error) {
		start := time.Now()
		err := eachPiece(manyWriters, t.N-t.From, 1, func(from, to uint64) error {
			return p.Commit(ctx, batch(loadedKeys, t.From+from, t.From+to))
		})
		return []metric{more("commits", "/s", float64(t.N-t.From)/time.Since(start).Seconds())}, err
	})
}

// latencies measures a get, a search by checksum and a verified get of random entries by one reader.
func latencies(ctx context.Context, t task) ([]metric, error) {
	return withPeer(ctx, t, func(p *gravenPeer) (metrics []metric, err error) {
		random := rand.New(rand.NewPCG(1, t.N))
		for _, w := range []struct {
			name string
			read func(Entry) ([]byte, error)
		}{
			{"get", func(e Entry) ([]byte, error) { return p.Get(ctx, e.Key) }},
			{"find", func(e Entry) ([]byte, error) { return e.Value, findByValue(ctx, p, e) }},
			{"prove", func(e Entry) ([]byte, error) { return p.VerifiedGet(ctx, e.Key) }},
		} {
			var took []time.Duration
			for _, phase := range []time.Duration{t.Phase / 5, t.Phase} { // the first warms up
				took = took[:0]
				_, err := during(ctx, phase, 1, func(int) error {
					e := entryOf(loadedKeys, random.Uint64N(t.N))
					start := time.Now()
					value, err := w.read(e)
					took = append(took, time.Since(start))
					if err != nil {
						return fmt.Errorf("%s of key %x: %w", w.name, e.Key, err)
					}
					return checkValue(e.Key, value)
				})
				if err != nil {
					return nil, err
				}
			}
			slices.Sort(took)
			metrics = append(metrics,
				less(w.name+", p50", "us", microseconds(quantile(took, 0.50))).on(sizeLatency+" "+w.name, t.N),
				less(w.name+", p99", "us", microseconds(quantile(took, 0.99))),
				more(w.name+", calls measured", "", float64(len(took))))
		}
		peak, err := peakMemory()
		return append(metrics, less("reads, peak memory", "MB", peak)), err
	})
}

// findByValue searches by the checksum of an entry's value, and expects that entry alone.
func findByValue(ctx context.Context, p *gravenPeer, e Entry) error {
	var keys []string
	for hit, err := range p.vault.View().Find(ctx, record.IDOf(e.Value), 0) {
		if err != nil {
			return err
		}
		keys = append(keys, string(hit.Op.Key))
	}
	if !slices.Equal(keys, []string{string(e.Key)}) {
		return fmt.Errorf("the value was found under the keys %x", keys)
	}
	return nil
}
