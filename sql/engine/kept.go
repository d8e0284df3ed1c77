package engine

import (
	"database/sql/driver"
	"slices"
	"strings"
)

const (
	// WorthKeeping is the size in bytes from which it pays to keep a value for the next row.
	WorthKeeping = 256
	// maxKept bounds what one run of a statement keeps in this way.
	maxKept = 32 << 20
)

// Cache holds values from one row to the next, and can do without them.
type Cache interface{ Clear() }

// caches is the memory of the caches in one run of a statement.
type caches struct {
	memory         *Room
	sizes          map[Cache]int64
	total, counted int64
}

// Keep reports whether a cache may now hold so many bytes. It clears the cache if not, and also when the run of the
// statement ends. Call Keep only from a function or a table of the statement.
func (c *Conn) Keep(cache Cache, bytes int) bool {
	all := Local(c, c, func() *caches { return &caches{memory: &c.engine.Memory, sizes: map[Cache]int64{}} })
	all.total -= all.sizes[cache]
	fits := all.reserve(all.total + int64(bytes))
	if !fits {
		cache.Clear()
		bytes = 0
	}
	all.sizes[cache], all.total = int64(bytes), all.total+int64(bytes)
	return fits
}

func (c *caches) reserve(total int64) bool {
	if total <= c.counted+CountedBy {
		return true
	}
	if total > maxKept || !c.memory.Change(c.counted, total) {
		return false
	}
	c.counted = total
	return true
}

// Close clears the caches.
func (c *caches) Close() error {
	for cache := range c.sizes {
		cache.Clear()
	}
	c.memory.Change(c.counted, 0)
	return nil
}

// lastTexts are the last long texts that a function got, by argument.
type lastTexts map[int]string

// Clear implements [Cache].
func (l *lastTexts) Clear() { *l = nil }

// own replaces arguments that point into SQLite's memory by copies. A long text that is repeated shares the last copy,
// so that the function can recognize it in constant time.
func (c *call) own(args []driver.Value) {
	for i, a := range args {
		switch x := a.(type) {
		case []byte:
			args[i] = slices.Clone(x)
		case string:
			args[i] = c.ownText(i, x)
		}
	}
}

func (c *call) ownText(i int, text string) string {
	if len(text) < WorthKeeping {
		return strings.Clone(text)
	}
	if last := c.last[i]; last == text {
		return last
	}
	if c.last == nil {
		c.last = lastTexts{}
	}
	text = strings.Clone(text)
	c.last[i] = text
	size := 0
	for _, kept := range c.last {
		size += len(kept)
	}
	c.conn.Keep(&c.last, size)
	return text
}
