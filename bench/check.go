package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// jobBatchSize is the number of entries in a transaction of the [jobStore].
const jobBatchSize = 2000

// jobStore is the store that long jobs are measured on. It is loaded once for all rounds, so jobs must not add to it.
type jobStore struct {
	shell        // works in the driver's folder, which is removed after each round
	path  string // absolute
}

// openJobStore loads the store, unless an earlier workload or round has done so.
func openJobStore(ctx context.Context, d *driver) (s jobStore, err error) {
	if s.shell, err = newShell(d.dir); err != nil {
		return s, err
	}
	kept, err := filepath.Abs(d.run.work)
	if err != nil {
		return s, err
	}
	if s.graven, err = buildGraven(ctx, kept); err != nil {
		return s, err
	}
	s.path = filepath.Join(kept, d.peer+"-jobs")
	if _, err := os.Stat(s.path); !errors.Is(err, fs.ErrNotExist) {
		return s, err
	}
	fmt.Fprintf(d.run.progress, "%9sloading %d keys\n", "", d.run.Entries)
	t := d.task(0, "loading", d.run.Entries)
	t.Work = checkWork
	if _, err := runChild(ctx, t); err != nil {
		return s, err
	}
	return s, os.Rename(t.Dir, s.path)
}

func loadJobStore(ctx context.Context, t task) ([]metric, error) {
	return withPeer(ctx, t, func(p Store) ([]metric, error) {
		return nil, eachPiece(1, t.N, jobBatchSize, func(from, to uint64) error {
			var entries []Entry
			for n := from; n < to; n++ {
				entries = append(entries, typedEntry(n))
			}
			return p.Commit(ctx, entries)
		})
	})
}

// digestTime returns how long OpenSSL takes to hash all files of the store.
func (s jobStore) digestTime(ctx context.Context) (took time.Duration, err error) {
	var files []string
	err = filepath.WalkDir(s.path, func(path string, e fs.DirEntry, err error) error {
		if err == nil && e.Type().IsRegular() {
			files = append(files, path)
		}
		return err
	})
	if err != nil {
		return 0, err
	}
	const filesPerCall = 2000 // stays below the limit on arguments
	for some := range slices.Chunk(files, filesPerCall) {
		_, used, err := s.measure(ctx, "openssl", append([]string{"dgst", "-sha256"}, some...), "")
		if err != nil {
			return 0, err
		}
		took += used.wall
	}
	return took, nil
}

// jobMetrics returns the figures of a job, and compares its time with that of a baseline.
func jobMetrics(job string, used cost, baseline string, baselineTime time.Duration) []metric {
	return []metric{
		less(job+" / "+baseline, "", used.wall.Seconds()/baselineTime.Seconds()),
		less(job, "s", used.wall.Seconds()),
		less(job+", CPU", "s", used.cpu.Seconds()),
		less(job+", peak memory", "MB", used.peakMB),
	}
}

// measureCheck compares the commands check and restore with hashing the store.
func measureCheck(ctx context.Context, d *driver) error {
	s, err := openJobStore(ctx, d)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, d.run.Limit)
	defer cancel()
	backup := s.path + "-backup" // after the first round it is up to date
	if _, _, err := s.run(ctx, invocation{store: s.path, args: []string{"backup", "--ledger-only", backup}}); err != nil {
		return err
	}
	_, checked, err := s.run(ctx, invocation{store: s.path, args: []string{"check"}, want: "ok: "})
	if err != nil {
		return err
	}
	digest, err := s.digestTime(ctx) // after the check, so that a cold cache cannot improve the ratios
	if err != nil {
		return err
	}
	_, restored, err := s.run(ctx, invocation{store: "restored", args: []string{"restore", "--ledger-only", backup}})
	if err != nil {
		return err
	}
	const baseline = "openssl dgst -sha256"
	d.add(less(baseline, "s", digest.Seconds()))
	d.add(jobMetrics("check", checked, baseline, digest)...)
	d.add(jobMetrics("restore", restored, baseline, digest)...)
	return nil
}
