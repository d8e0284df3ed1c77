//go:build linux || darwin || freebsd

package envelope

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"graven/internal/engine/base"
	"graven/internal/envelope/wire"
)

// The limits of what a guest has not answered yet. The request that reaches one is the last to be sent.
const (
	pendingRequests = 1024
	pendingBytes    = 8 << 20
)

// pending is the requests that a worker was sent and has not answered. It is safe for concurrent use.
type pending struct {
	space chan struct{} // buffered 1: it may no longer be full

	mu       sync.Mutex // guards what follows
	requests map[uint32]*request
	bytes    int
	last     uint32 // the newest id
}

func newPending() *pending {
	return &pending{space: make(chan struct{}, 1), requests: map[uint32]*request{}}
}

func (p *pending) full() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.isFull()
}

func (p *pending) isFull() bool { return len(p.requests) >= pendingRequests || p.bytes >= pendingBytes }

// add appends a request's frame to a batch. It answers a request that is too large.
func (p *pending) add(batch []byte, r *request, now time.Time) []byte {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.last = max(p.last+1, 1) // 0 is the worker's own
	longer := wire.Append(batch, p.last, r.message)
	if r.size, r.sent = len(longer)-len(batch), now; r.size > wire.MaxFrame {
		r.reply <- result{err: &base.LimitError{Field: "request", Value: uint64(r.size), Limit: wire.MaxFrame}}
		return batch
	}
	p.requests[p.last] = r
	p.bytes += r.size
	return longer
}

// answer passes a reply to its request. An error means that the worker must be replaced.
func (p *pending) answer(id uint32, m wire.Message) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	r := p.requests[id]
	if r == nil || !wire.Answers(m, r.message) {
		return fmt.Errorf("the guest broke the protocol: it sent %T with the id %d, which answers no request", m, id)
	}
	if p.isFull() && len(p.space) == 0 {
		p.space <- struct{}{}
	}
	delete(p.requests, id)
	p.bytes -= r.size
	failure, failed := m.(*wire.Failure)
	if !failed {
		r.reply <- result{message: m}
		return nil
	}
	if r.reply <- (result{err: failure}); errors.Is(failure, base.ErrPoisoned) {
		return failure // only a new start recovers
	}
	return nil
}

// sentBefore reports whether a request that was sent before a time is still unanswered.
func (p *pending) sentBefore(t time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, r := range p.requests {
		if r.sent.Before(t) {
			return true
		}
	}
	return false
}

// abandon tells all requests that their replies are lost.
func (p *pending) abandon(why error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, r := range p.requests {
		r.reply <- result{err: r.lost(why)}
	}
	clear(p.requests)
}
