package image

import (
	"fmt"
	"io"
	"sync"
	"sync/atomic"

	"graven/internal/storage/fsx"
)

// Device is storage of a fixed size. Its methods are called concurrently.
//
// A power cut may lose, reorder or tear the writes since the last Sync. It must not change
// a byte that those writes did not change.
type Device interface {
	io.ReaderAt
	io.WriterAt
	// Sync makes all earlier writes durable.
	Sync() error
	// Size returns the size in bytes.
	Size() int64
}

// device wraps a Device. It skips needless syncs and refuses all writes after a failure.
type device struct {
	raw     Device
	writes  atomic.Uint64         // completed calls of write
	failure atomic.Pointer[error] // the first failed write or sync

	// syncing serializes syncs. The kernel reports a lost write to only one of two
	// concurrent syncs, and the other must not succeed.
	syncing sync.Mutex
	synced  uint64 // the value of writes that the last sync covered
}

func (d *device) read(p []byte, off int64) error {
	if n, err := d.raw.ReadAt(p, off); n < len(p) {
		return fmt.Errorf("%w: read %d bytes at offset %d of the image: %w", fsx.ErrIO, len(p), off, err)
	}
	return nil
}

// write writes bytes that the next flush makes durable.
func (d *device) write(p []byte, off int64) error {
	defer d.writes.Add(1)
	return d.writeLazily(p, off)
}

// writeLazily writes bytes that are not worth a sync of their own.
func (d *device) writeLazily(p []byte, off int64) error {
	if err := d.failed(); err != nil {
		return err
	}
	_, err := d.raw.WriteAt(p, off)
	return d.fail(err)
}

// flush syncs the device if write was called since the last sync.
func (d *device) flush() error { return d.sync(false) }

func (d *device) sync(always bool) error {
	d.syncing.Lock()
	defer d.syncing.Unlock()
	writes := d.writes.Load()
	if err := d.failed(); err != nil || writes == d.synced && !always {
		return err
	}
	d.synced = writes
	return d.fail(d.raw.Sync())
}

// fail records an error, if there is one. The result does not wrap the cause: a full file
// system below the image must not look like fsx.ErrNoSpace, after which callers retry.
func (d *device) fail(cause error) error {
	if cause == nil {
		return nil
	}
	err := fmt.Errorf("%w: %s; the image accepts no changes until it is opened again", fsx.ErrIO, cause.Error())
	d.failure.CompareAndSwap(nil, &err)
	return err
}

func (d *device) failed() error {
	if err := d.failure.Load(); err != nil {
		return *err
	}
	return nil
}
