package main

// The workloads of this file compare two of Graven's own paths, which take short turns in one process.

import (
	"context"
	"errors"
	"math/rand/v2"
	"path/filepath"
	"time"

	"graven/internal/engine/base"
)

// ratesInTurns gives each of two contestants one phase in short turns, and returns their mean rates.
func ratesInTurns(phase time.Duration, turn func(who int, length time.Duration) (rate float64, err error)) (rates [2]float64, err error) {
	const each = 4
	for _, who := range [2 * each]int{0, 1, 1, 0, 1, 0, 0, 1} { // a steady drift cancels out
		rate, err := turn(who, phase/each)
		if err != nil {
			return rates, err
		}
		rates[who] += rate / each
	}
	return rates, nil
}

// proofsByWidth compares verified gets in two stores with the same entries. One was written in transactions of
// batchSize, and the other in transactions of one.
func proofsByWidth(ctx context.Context, t task) (metrics []metric, err error) {
	dirs := [2]string{filepath.Join(t.Dir, "wide"), filepath.Join(t.Dir, "narrow")}
	if err := errors.Join(loadByWidth(ctx, dirs[0], t.N, 4, batchSize), loadByWidth(ctx, dirs[1], t.N, manyWriters, 1)); err != nil {
		return nil, err
	}
	for _, cache := range []struct {
		name  string
		bytes int64
	}{{"default cache", 0}, {"cache of 10 B per entry", 10 * int64(t.N)}} {
		rates, err := proofRates(ctx, t, dirs, base.Options{CacheBytes: cache.bytes})
		if err != nil {
			return nil, err
		}
		metrics = append(metrics,
			more(cache.name+", transactions of 1", "/s", rates[1]),
			more(cache.name+", transactions of 1,000 / of 1", "", rates[0]/rates[1]))
	}
	return metrics, nil
}

func loadByWidth(ctx context.Context, dir string, n uint64, writers int, width uint64) error {
	p, err := openGraven(base.Options{})(ctx, dir)
	if err != nil {
		return err
	}
	err = eachPiece(writers, n, width, func(from, to uint64) error { return p.Commit(ctx, batch(loadedKeys, from, to)) })
	return errors.Join(err, p.Close())
}

// proofRates opens both stores, and reads random keys without warming up.
func proofRates(ctx context.Context, t task, dirs [2]string, o base.Options) (rates [2]float64, err error) {
	var ways [2]way
	for i, dir := range dirs {
		p, failure := openGraven(o)(ctx, dir)
		if failure != nil {
			return rates, failure
		}
		defer func() { err = errors.Join(err, p.Close()) }()
		ways[i] = way{of: loadedKeys, read: p.VerifiedGet}
	}
	random := rand.New(rand.NewPCG(1, t.N))
	return ratesInTurns(t.Phase, func(who int, length time.Duration) (float64, error) {
		return during(ctx, length, 1, func(int) error { return ways[who].readOne(ctx, random.Uint64N(t.N)) })
	})
}

// subjectCost compares commits for random data subjects with commits in clear text. Every subject has its key before.
func subjectCost(ctx context.Context, t task) (metrics []metric, err error) {
	const subjects = 1000
	plain, err := openGraven(base.Options{})(ctx, filepath.Join(t.Dir, "clear"))
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, plain.Close()) }()
	spread, err := openEncrypted(subjects)(ctx, filepath.Join(t.Dir, "subjects"))
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, spread.Close()) }()
	first := batch(loadedKeys, 0, subjects)
	if err := errors.Join(plain.Commit(ctx, first), spread.CommitFor(ctx, first, func(i int) uint64 { return uint64(i) })); err != nil {
		return nil, err
	}
	peers, from := [2]Committer{spread, plain}, &supply{of: burstKeys}
	for _, writers := range []int{1, 16, 64, manyWriters} {
		rates, err := ratesInTurns(t.Phase, func(who int, length time.Duration) (float64, error) {
			return during(ctx, length, writers, func(int) error { return peers[who].Commit(ctx, []Entry{from.entry()}) })
		})
		if err != nil {
			return nil, err
		}
		name := counted(writers, "writer")
		metrics = append(metrics, more(name+", clear text", "/s", rates[1]), more(name+", 1,000 data subjects / clear text", "", rates[0]/rates[1]))
	}
	return metrics, nil
}
