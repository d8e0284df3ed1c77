// Package kept bounds the values that one run of a statement keeps from one row to the next.
//
// A cache reports its size to [Caches.Keep] whenever it grows. It is cleared if that size is too large, and when the run ends.
package kept

const (
	// Worthwhile is the size in bytes from which it pays to keep a value for the next row.
	Worthwhile = 256
	// maxBytes bounds all caches of a run.
	maxBytes = 32 << 20
	// step is how many bytes may go uncounted.
	step = 1 << 20
)

// Cache holds values from one row to the next, and can do without them.
type Cache interface{ Clear() }

// Memory is the budget that all statements share.
type Memory interface {
	// Change replaces a reservation by another, and reports whether the budget allows that.
	Change(has, wants int64) bool
}

// Key is the key under which a run stores its [Caches].
type Key struct{}

// Caches is the memory of the caches in one run of a statement. It is for one goroutine.
type Caches struct {
	memory         Memory
	sizes          map[Cache]int64
	total, counted int64
}

// New returns the caches of a run.
func New(memory Memory) *Caches { return &Caches{memory: memory, sizes: map[Cache]int64{}} }

// Keep reports whether a cache may now hold so many bytes. It clears the cache if not.
func (c *Caches) Keep(cache Cache, bytes int) bool {
	c.total -= c.sizes[cache]
	fits := c.reserve(c.total + int64(bytes))
	if !fits {
		cache.Clear()
		bytes = 0
	}
	c.sizes[cache], c.total = int64(bytes), c.total+int64(bytes)
	return fits
}

func (c *Caches) reserve(total int64) bool {
	if total <= c.counted+step {
		return true
	}
	if total > maxBytes || !c.memory.Change(c.counted, total) {
		return false
	}
	c.counted = total
	return true
}

// Close clears the caches, and returns their memory.
func (c *Caches) Close() error {
	for cache := range c.sizes {
		cache.Clear()
	}
	c.memory.Change(c.counted, 0)
	return nil
}
