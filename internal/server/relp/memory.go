package relp

import (
	"errors"
	"fmt"
	"sync"

	"graven/internal/format/record/events"
)

const (
	// clientMemory bounds the buffers of all connections with one certificate. The longest message fits, also if it is all
	// line feeds, which grow fourfold.
	clientMemory = 6 * events.MaxBatch
	// listenerMemory bounds those of all clients.
	listenerMemory = 4 * clientMemory
)

var errMemory = errors.New("too many messages are in progress")

// memory counts the messages that are not acknowledged yet. The handler cannot, because it may run in another process, and sees
// a message only when all of it has come.
type memory struct {
	mu       sync.Mutex
	total    int
	byClient map[string]int
}

// buffers is what one connection has of the memory.
type buffers struct {
	memory *memory
	client string
	held   int
}

// take counts n more bytes, or fewer if n is negative.
func (b *buffers) take(n int) error {
	m := b.memory
	m.mu.Lock()
	defer m.mu.Unlock()
	own := m.byClient[b.client] + n
	if own > clientMemory || m.total+n > listenerMemory {
		return fmt.Errorf("%w: the limits are %d bytes in total and %d for each client", errMemory, listenerMemory, clientMemory)
	}
	m.byClient[b.client], m.total, b.held = own, m.total+n, b.held+n
	if own == 0 {
		delete(m.byClient, b.client)
	}
	return nil
}

func (b *buffers) release() { _ = b.take(-b.held) } // less always fits

// grow returns a buffer with the same content and room for n more bytes.
func (b *buffers) grow(buffer []byte, n int) ([]byte, error) {
	if len(buffer)+n <= cap(buffer) {
		return buffer, nil
	}
	size := max(len(buffer)+n, min(2*len(buffer), enoughBytes))
	if err := b.take(size - cap(buffer)); err != nil {
		return nil, err
	}
	return append(make([]byte, 0, size), buffer...), nil
}
