package client

import (
	"context"
	"sync"

	"graven/internal/format/proof"
)

// compared are checkpoints that are known to be of the newest one's history. Many answers at a
// time come under one checkpoint, and by then a newer one may be known: the server is asked once
// how the two go together, and not for each answer. That both have grown from a third one would
// not show it.
type compared struct {
	mu   sync.Mutex
	busy map[proof.Checkpoint]chan struct{} // being compared; closed at the end
	list [256]proof.Checkpoint              // a ring, so that it does not grow
	n    int
}

func (c *compared) has(k proof.Checkpoint) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := c.n - 1; i >= max(0, c.n-len(c.list)); i-- { // the newest is the most likely
		if other := &c.list[i%len(c.list)]; other.Size == k.Size && *other == k {
			return true
		}
	}
	return false
}

func (c *compared) add(k proof.Checkpoint) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.list[c.n%len(c.list)] = k
	c.n++
}

// begin says that a checkpoint is being compared until end is called, or who does it already.
func (c *compared) begin(k proof.Checkpoint) (other <-chan struct{}, end func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if busy, ok := c.busy[k]; ok {
		return busy, nil
	}
	busy := make(chan struct{})
	c.busy[k] = busy
	return nil, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.busy, k)
		close(busy)
	}
}

// once compares a checkpoint, unless that was done. It waits for one other who does it: he may
// fail for a reason of his own.
func (c *compared) once(ctx context.Context, k proof.Checkpoint, compare func() error) error {
	if c.has(k) {
		return nil
	}
	if other, end := c.begin(k); end != nil {
		defer end()
	} else {
		select {
		case <-other:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	if c.has(k) {
		return nil
	}
	err := compare()
	if err == nil {
		c.add(k)
	}
	return err
}
