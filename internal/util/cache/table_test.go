package cache

import (
	"sync"
	"testing"
)

// A value that was put and not evicted is found, also while other puts make the tables grow.
func TestGetWhileTablesGrow(t *testing.T) {
	const each = 10_000
	c := New[uint64, uint64](1<<40, Spread)
	var wg sync.WaitGroup
	for w := range uint64(4) {
		wg.Go(func() {
			for i := range uint64(each) {
				c.Put(w*each+i, w*each+i+1, 1)
				for _, key := range []uint64{w*each + i, w*each + i/2} {
					if v, ok := c.Get(key); !ok || v != key+1 {
						t.Errorf("key %d: got %d, %t", key, v, ok)
						return
					}
				}
			}
		})
	}
	wg.Wait()
	if c.Len() != 4*each {
		t.Errorf("%d values, expected %d", c.Len(), 4*each)
	}
}

// Keys with equal hashes share a chain, from any position of which one can be evicted.
func TestEqualHashes(t *testing.T) {
	c := New[uint64, uint64](limit<<shardBits, func(uint64) uint64 { return 0 })
	for i := range uint64(500) {
		c.Put(i, i+1, limit/20)
		c.Get(i - i%7)
		check(t, c, 0)
	}
	if _, ok := c.Get(1); ok {
		t.Error("an evicted value is still found")
	}
}
