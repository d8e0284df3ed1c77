//go:build !wasip1

package signer

import (
	"fmt"
	"sync/atomic"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/local"
)

// BenchmarkCommit is a lone caller's commit, and that of 64 callers, with keys in the vault's folder and
// with a signer.
func BenchmarkCommit(b *testing.B) {
	for _, callers := range []int{1, 64} {
		for _, apart := range []bool{false, true} {
			b.Run(fmt.Sprintf("callers=%d/apart=%v", callers, apart), func(b *testing.B) {
				store := newStore(b, "main")
				o := base.Options{}
				if apart {
					o.Signer = NewClient(newDesk(b, store, "main").socket)
				}
				s, err := local.Open(b.Context(), store, o)
				check(b, err)
				v, err := s.Vault(b.Context(), "main")
				check(b, err)
				var n atomic.Int64
				b.SetParallelism(callers / 2)
				b.ResetTimer()
				if callers == 1 {
					for b.Loop() {
						_, err := put(v, fmt.Sprint(n.Add(1)))
						check(b, err)
					}
				} else {
					b.RunParallel(func(p *testing.PB) {
						for p.Next() {
							if _, err := put(v, fmt.Sprint(n.Add(1))); err != nil {
								b.Error(err)
							}
						}
					})
				}
				b.StopTimer()
				check(b, s.Close())
			})
		}
	}
}
