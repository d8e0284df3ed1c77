package engine

import (
	"context"
	"reflect"
	"sync"
	"sync/atomic"

	"modernc.org/libc"
)

// longStatement is the length in bytes from which SQLite may take noticeable time to compile a statement.
const longStatement = 16 << 10

// PrepareContext is [Conn.Prepare], but gives up on a long statement when ctx ends.
//
// SQLite needs time quadratic in the number of constants to compile a statement, and does not look for interrupts meanwhile.
// It does stop when an allocation fails, so the heap refuses this connection once ctx has ended.
func (c *Conn) PrepareContext(ctx context.Context, text string) (*Stmt, error) {
	if len(text) < longStatement {
		return c.Prepare(text)
	}
	defer heaps().compiling.watch(ctx, c.thread())()
	s, err := c.Prepare(text)
	if err != nil && ctx.Err() != nil {
		return nil, ctx.Err()
	}
	return s, err
}

// thread returns what identifies the connection to the heap. The driver has no accessor for it. It is nil with a version
// of the driver that lacks the field, whose compilations then run to their end.
func (c *Conn) thread() *libc.TLS {
	field := reflect.Indirect(reflect.ValueOf(c.raw)).FieldByName("tls")
	if !field.IsValid() || field.Type() != reflect.TypeFor[*libc.TLS]() {
		return nil
	}
	return (*libc.TLS)(field.UnsafePointer())
}

// compilations are the long statements that are being compiled.
type compilations struct {
	count    atomic.Int32 // spares other allocations the lookup
	contexts sync.Map     // *libc.TLS → context.Context
}

func (c *compilations) watch(ctx context.Context, thread *libc.TLS) (end func()) {
	c.contexts.Store(thread, ctx)
	c.count.Add(1)
	return func() {
		c.count.Add(-1)
		c.contexts.Delete(thread)
	}
}

func (c *compilations) abandoned(thread *libc.TLS) bool {
	if c.count.Load() == 0 {
		return false
	}
	ctx, found := c.contexts.Load(thread)
	return found && ctx.(context.Context).Err() != nil
}
