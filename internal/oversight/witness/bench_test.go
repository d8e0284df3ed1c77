package witness

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"graven/internal/format/proof"
	"graven/internal/local"
)

// BenchmarkSubmit is a checkpoint that is cosigned anew and kept on a real disk, of one log or of each of 64
// at the same time.
func BenchmarkSubmit(b *testing.B) {
	for _, logs := range []int{1, 64} {
		b.Run(fmt.Sprintf("logs=%d", logs), func(b *testing.B) {
			host, err := local.Host(b.TempDir())
			check(b, err)
			defer host.Close()
			var seconds atomic.Int64 // another time is another signature
			host.Now = func() time.Time { return time.Unix(seconds.Add(1), 0) }
			var vkeys []string
			bodies := make([][]byte, logs)
			for i := range logs {
				origin := fmt.Sprintf("log%d.example", i)
				vkeys = append(vkeys, key(b, origin, proof.TypeEd25519).VKey)
				bodies[i] = newHistory(b, origin, 9, 9, "").body(9, 9)
			}
			w, err := Open(host, Options{Logs: policy(b, vkeys...), Name: witnessName})
			check(b, err)
			defer w.Close()
			for i := range logs {
				_, err := w.Submit(newHistory(b, fmt.Sprintf("log%d.example", i), 9, 9, "").body(0, 9))
				check(b, err)
			}
			for b.Loop() {
				var all sync.WaitGroup
				for _, body := range bodies {
					all.Go(func() {
						if _, err := w.Submit(body); err != nil {
							b.Error(err)
						}
					})
				}
				all.Wait()
			}
			b.ReportMetric(float64(b.Elapsed().Microseconds())/float64(b.N*logs), "µs/checkpoint")
		})
	}
}
