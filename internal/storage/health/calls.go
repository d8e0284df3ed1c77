package health

import (
	"sync"
	"sync/atomic"
)

// A working disk can be slow, so the time that a call may take is not fixed.
const (
	// bytesPerLook gives a write or a sync one more look for so many bytes.
	bytesPerLook = 4 << 20
	// maxExtra bounds the looks that are added for a disk whose calls have been slow.
	maxExtra = 3 * stallLooks
	// fadeLooks is after how many looks one of those is taken away.
	fadeLooks = 100
)

// calls are the calls that are changing the disk now.
type calls struct {
	stalled atomic.Bool

	mu    sync.Mutex
	now   int64   // looks so far
	slots []int64 // for each call, the look from which its time counts, plus 1; 0: the slot is free
	free  []int
	extra int64 // looks that a call may take beyond stallLooks
}

// begin notes a call that moves so many bytes, and returns its slot.
func (c *calls) begin(bytes int64) (slot int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if n := len(c.free) - 1; n >= 0 {
		slot, c.free = c.free[n], c.free[:n]
	} else {
		slot, c.slots = len(c.slots), append(c.slots, 0)
	}
	c.slots[slot] = c.now + bytes/bytesPerLook + 1
	return slot
}

// end notes that a call has returned. One that was slow raises the limit. One that took twice the limit was an
// outage, and says nothing about the disk's speed.
func (c *calls) end(slot int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if took := c.now + 1 - c.slots[slot]; took < 2*(stallLooks+c.extra) {
		c.extra = min(max(c.extra, took*3/2-stallLooks), maxExtra)
	}
	c.slots[slot], c.free = 0, append(c.free, slot)
}

func (c *calls) look() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.now++
	if c.now%fadeLooks == 0 {
		c.extra = max(0, c.extra-1)
	}
	stalled := false
	for _, from := range c.slots {
		stalled = stalled || from != 0 && c.now+1-from > stallLooks+c.extra
	}
	c.stalled.Store(stalled)
}
