package wal

import (
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"graven/internal/storage/fsx"
	"graven/internal/storage/fsx/osfs"
)

// plainFile hides that a file can sync in batches.
type plainFile struct{ fsx.File }

// BenchmarkManyLogs appends a small group to each of many logs on one disk, with and without
// batched syncs in turn. It reports the time of one group, in the fastest and the median round.
func BenchmarkManyLogs(b *testing.B) {
	for _, count := range []int{2, 8, 100} {
		b.Run(strconv.Itoa(count), func(b *testing.B) {
			disk, err := osfs.Open(b.TempDir())
			if err != nil {
				b.Fatal(err)
			}
			defer disk.Close()
			var logs []*WAL
			for i := range count {
				if err := disk.Mkdir(strconv.Itoa(i), false); err != nil {
					b.Fatal(err)
				}
				w := start(b, folder(fsx.Under(disk, strconv.Itoa(i))), options(DefaultFileBytes))
				defer w.Close()
				mustPut(b, w, makeGroup(0, 2000))
				logs = append(logs, w)
			}
			took := map[string][]time.Duration{}
			height := uint64(0)
			for b.Loop() {
				for _, mode := range []string{"batched", "alone"} {
					height++
					g := makeGroup(height, 2000)
					began := time.Now()
					var writers sync.WaitGroup
					for _, w := range logs {
						w.Forget(height - 1)
						if plain, ok := w.cur.f.(plainFile); ok {
							w.cur.f = plain.File
						}
						if mode == "alone" {
							w.cur.f = plainFile{w.cur.f}
						}
						writers.Go(func() {
							if err := w.put(g); err != nil {
								b.Error(err)
							}
						})
					}
					writers.Wait()
					took[mode] = append(took[mode], time.Since(began))
				}
			}
			for mode, rounds := range took {
				slices.Sort(rounds)
				b.ReportMetric(float64(rounds[0].Microseconds())/float64(count), mode+"-best-µs")
				b.ReportMetric(float64(rounds[len(rounds)/2].Microseconds())/float64(count), mode+"-median-µs")
			}
		})
	}
}
