package server

import (
	"context"
	"io"
	"net/http"
	"sync"
	"time"

	"graven/internal/engine/ledger"
	"graven/internal/format/record/encryption"
	"graven/internal/server/budget"
)

// valueTurn is how long a download may keep its chunk in memory while other downloads wait.
const valueTurn = 200 * time.Millisecond

// valueReader reads a stored value for a response. A chunk must be in memory as a whole to be
// verified, which is 8 MiB for a client that may read a few kilobytes a second. So the chunk is held
// under a soft lease: when memory is short it is dropped, and read again once the client wants more.
type valueReader struct {
	s      *Server
	ctx    context.Context // of the request
	open   func() (*ledger.Value, error)
	memory int64

	mu     sync.Mutex // guards the fields below; it is never held while waiting for a lease
	lease  *budget.Lease[caller]
	turn   int           // counts leases, so that a late revocation does not end a newer one
	value  *ledger.Value // nil: dropped
	closed bool
	ahead  chunksAhead
}

// ReadAt implements [io.ReaderAt], for one goroutine at a time.
func (v *valueReader) ReadAt(p []byte, off int64) (int, error) { return v.read(v.ctx, p, off) }

// read is ReadAt, and waits for memory until ctx ends.
func (v *valueReader) read(ctx context.Context, p []byte, off int64) (int, error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for v.value == nil {
		if err := v.load(ctx); err != nil {
			return 0, err
		}
	}
	v.ahead.reading(v.ctx, v.value, off, int64(len(p)))
	return v.value.ReadAt(p, off)
}

// Expect announces that a range will be read in order, so that its chunks can be verified at once.
func (v *valueReader) Expect(off, size int64) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.ahead.expect(off, size)
}

// load opens the value under a new lease, unless that is revoked first. The caller holds v.mu.
func (v *valueReader) load(ctx context.Context) (err error) {
	if v.closed { // http.ServeContent may still be reading for a multipart response
		return io.ErrClosedPipe
	}
	if v.memory > smallResponse {
		v.drop()
		turn := v.turn
		v.mu.Unlock()
		lease, err := v.s.downloads.Acquire(ctx, callerOf(ctx), v.memory, budget.Terms{For: valueTurn, Soft: true, Revoke: func() {
			v.mu.Lock()
			defer v.mu.Unlock()
			if v.turn == turn {
				v.drop()
			}
		}})
		if v.mu.Lock(); err != nil || v.turn != turn {
			lease.Release()
			return err
		}
		v.lease = lease
	}
	v.value, err = v.open()
	return err
}

func (v *valueReader) drop() {
	v.ahead.stop() // its memory is part of the lease
	v.lease.Release()
	v.lease, v.value = nil, nil
	v.turn++
}

func (v *valueReader) close() {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.drop()
	v.closed = true
}

// key opens the value, and returns its key if it is being decrypted.
func (v *valueReader) key() (*encryption.ValueKey, error) {
	ctx, cancel := v.s.briefly(v.ctx)
	defer cancel()
	v.mu.Lock()
	defer v.mu.Unlock()
	for v.value == nil {
		if err := v.load(ctx); err != nil {
			return nil, err
		}
	}
	return v.value.Key(), nil
}

// probe reads the first byte of a response. Once a response has begun, damage and a lack of memory
// can only cut it off or delay it, so they are reported now if possible.
func (v *valueReader) probe(r *http.Request, off, size int64) error {
	ctx := r.Context()
	if v.memory > smallResponse {
		within, cancel := v.s.briefly(ctx)
		defer cancel()
		ctx = within
	}
	if _, err := v.read(ctx, make([]byte, 1), off); err != nil && (size > 0 || err != io.EOF) { //nolint:errorlint // io.ReaderAt returns it unwrapped
		return err
	}
	return nil
}
