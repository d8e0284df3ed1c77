package groups

import (
	"fmt"
	"testing"
)

// BenchmarkTick is what a tick costs on three nodes together while nobody writes.
func BenchmarkTick(b *testing.B) {
	for _, n := range []int{1, 1000} {
		b.Run(fmt.Sprint(n, " groups"), func(b *testing.B) {
			c := benchTrio(b, n)
			b.ReportAllocs()
			for b.Loop() {
				c.tick(1)
			}
		})
	}
}

// BenchmarkWrite is what writes cost on three nodes together, without disks and network: one in
// each group at a time.
func BenchmarkWrite(b *testing.B) {
	for _, n := range []int{1, 1000} {
		b.Run(fmt.Sprint(n, " groups"), func(b *testing.B) {
			c := benchTrio(b, n)
			data := make([]byte, 256)
			b.ReportAllocs()
			for i := 0; b.Loop(); i++ {
				if _, err := c.hosts[0].Propose(GroupID(i%n+1), 2, data); err != nil {
					b.Fatal(err)
				}
				if i%n == n-1 {
					c.pump()
				}
				if i%100000 == 99999 {
					b.StopTimer()
					c.cutAll(n)
					b.StartTimer()
				}
			}
		})
	}
}

// cutAll lets go what was written.
func (c *trio) cutAll(n int) {
	for i, h := range c.hosts {
		for g := range n {
			if err := h.Cut(GroupID(g+1), h.Status(GroupID(g+1)).Applied, nil); err != nil {
				c.t.Fatal(err)
			}
		}
		c.out[i] = Output{}
	}
	c.pump()
}

func benchTrio(b *testing.B, n int) *trio {
	c := newTrio(b, 3)
	for g := range n {
		c.found(GroupID(g+1), "")
	}
	return c
}
