// Package syncbatch lets the write-ahead logs of many vaults share the work of their syncs.
//
// A sync writes a file's pages and then flushes the device's cache. When each goroutine does
// both by itself, the flushes are rarely concurrent, so the kernel cannot merge them, and every
// wait blocks a thread. Here a caller starts its file's writeback at once and joins a batch. The
// batch stays open while the goroutines that can run take their turn. Then all its syncs go to
// the kernel in one call, and one thread collects the results.
//
// Invariants:
//   - Every file gets exactly one sync of its own, which begins after the call to [Batcher.Sync]
//     and whose result goes to that caller alone. Nothing is inferred from another file's sync.
//     To its caller, Batcher.Sync is therefore the same as fdatasync(2).
//   - No caller waits for a timer to join a batch, or for an earlier batch to end.
//   - A file that syncs twice in a row is alone, and does not join a batch.
//   - Where the system refuses batches, each caller syncs its own file.
//
// Example:
//
//	b := syncbatch.New(syncbatch.Linux{})
//	defer b.Close()
//	err := b.Sync(fd) // in each vault's goroutine
package syncbatch

import (
	"errors"
	"runtime"
	"sync"
)

const (
	// minBatch is the smallest batch that is worth a queue.
	minBatch = 4
	// maxBatch is the capacity of a queue.
	maxBatch = 128
	// maxQueues bounds the batches in flight. The callers of further batches sync by themselves.
	maxQueues = 4
)

// System is what a Batcher needs of the operating system.
type System interface {
	// StartWriteback begins to write a file's changed pages. It makes nothing durable.
	StartWriteback(fd int) error
	// Sync makes a file's content and length durable.
	Sync(fd int) error
	// NewQueue returns a queue that holds up to capacity syncs.
	NewQueue(capacity int) (Queue, error)
}

// Queue runs syncs concurrently. One goroutine uses it at a time.
type Queue interface {
	// Submit starts a sync for each of the first n files. It does nothing for the others.
	Submit(fds []int) (n int)
	// Wait calls done with the index and the result of each of the n submitted syncs, as they
	// end. After an error the remaining results are unknown, and only Close may follow.
	Wait(n int, done func(i int, err error)) error
	Close() error
}

// errNotSubmitted tells a caller that no sync of its file was started.
var errNotSubmitted = errors.New("sync was not submitted")

// batch is a set of syncs that are submitted together. The slices have the same length.
type batch struct {
	fds     []int
	results []chan error // each buffered, and sent to once
}

// Batcher groups concurrent syncs. It is safe for concurrent use.
type Batcher struct {
	system  System
	running sync.WaitGroup // one goroutine for each batch

	mu     sync.Mutex // guards the fields below; never held during a sync
	last   int        // the file of the latest call; -1 before the first
	open   *batch     // takes the next caller; nil if there is none
	idle   []Queue
	queues int  // idle and in use
	direct bool // no more batches: the Batcher is closed, or the system has no queues
}

// New returns a Batcher. It takes no resources until enough files sync at the same time.
func New(system System) *Batcher { return &Batcher{system: system, last: -1} }

// Sync makes a file's content and length durable. The descriptor must stay open until it
// returns. As with any sync, an error must not be answered by another try.
func (b *Batcher) Sync(fd int) error {
	if b.alone(fd) {
		return b.system.Sync(fd)
	}
	if err := b.system.StartWriteback(fd); err != nil {
		return err
	}
	if err := <-b.join(fd); !errors.Is(err, errNotSubmitted) {
		return err
	}
	return b.system.Sync(fd)
}

// alone notes a call, and reports whether it should bypass the batches.
func (b *Batcher) alone(fd int) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	alone := b.direct || b.last == fd || b.last < 0
	b.last = fd
	return alone
}

// join adds a file to the open batch, or opens one.
func (b *Batcher) join(fd int) <-chan error {
	result := make(chan error, 1)
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.direct {
		result <- errNotSubmitted
		return result
	}
	if b.open == nil || len(b.open.fds) == maxBatch {
		next := &batch{}
		b.open = next
		b.running.Go(func() {
			runtime.Gosched() // goroutines that are about to sync come first
			b.run(next)
		})
	}
	b.open.fds = append(b.open.fds, fd)
	b.open.results = append(b.open.results, result)
	return result
}

// run closes a batch and answers all its callers.
func (b *Batcher) run(t *batch) {
	q := b.seal(t)
	n := 0
	if q != nil {
		n = q.Submit(t.fds)
	}
	for _, result := range t.results[n:] {
		result <- errNotSubmitted
	}
	if q == nil {
		return
	}
	err := q.Wait(n, func(i int, err error) {
		t.results[i] <- err
		t.results[i] = nil
	})
	if err != nil {
		// These syncs may have failed, and a second one would hide that.
		for _, result := range t.results[:n] {
			if result != nil {
				result <- err
			}
		}
		_ = q.Close() // the callers have the error that matters
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if err != nil {
		b.queues--
		return
	}
	b.idle = append(b.idle, q)
}

// seal lets no more callers join a batch. It returns a queue for the batch, or nil.
func (b *Batcher) seal(t *batch) Queue {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.open == t {
		b.open = nil
	}
	if len(t.fds) < minBatch {
		return nil
	}
	if n := len(b.idle) - 1; n >= 0 {
		q := b.idle[n]
		b.idle = b.idle[:n]
		return q
	}
	if b.queues == maxQueues {
		return nil
	}
	q, err := b.system.NewQueue(maxBatch)
	if err != nil {
		b.direct = b.direct || b.queues == 0
		return nil
	}
	b.queues++
	return q
}

// Close waits for the batches in flight and releases the queues. Sync still works afterwards.
func (b *Batcher) Close() error {
	b.mu.Lock()
	b.direct = true
	b.mu.Unlock()
	b.running.Wait()

	b.mu.Lock()
	idle := b.idle
	b.idle = nil
	b.mu.Unlock()
	// Linux waits some milliseconds for each queue that it releases.
	errs := make([]error, len(idle))
	var closing sync.WaitGroup
	for i, q := range idle {
		closing.Go(func() { errs[i] = q.Close() })
	}
	closing.Wait()
	return errors.Join(errs...)
}
