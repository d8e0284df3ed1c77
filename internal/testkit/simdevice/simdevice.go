// Package simdevice simulates a block device that can lose power. It is for tests.
//
// A write is visible at once and durable after the next Sync. [Device.Cut] returns what a
// power cut could leave of the writes in between: each sector of each write is kept, lost
// or torn on its own, so a later write may survive an earlier one.
//
// Invariant: a cut never changes a byte that no unsynced write has changed.
package simdevice

import (
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
)

const (
	// LoseAll is the seed of the cut that loses every unsynced write.
	LoseAll = 0
	// KeepAll is the seed of the cut that keeps every write.
	KeepAll = 1
	// Garbage is the byte that a torn sector holds where the write did not finish.
	Garbage = 0xdb

	sectorSize = 512
	pageSize   = 4096
)

// Op is a write of Len bytes at Off, or a sync.
type Op struct {
	Sync bool
	Off  int64
	Len  int
}

// Device is a device in memory. Only what was written takes memory. It is safe for concurrent use.
type Device struct {
	size int64

	mu       sync.Mutex // guards the fields below
	visible  pages
	durable  pages
	unsynced []write
	syncs    int
	watch    func(Op) error
}

type write struct {
	off  int64
	data []byte
}

// pages holds content by page number. A page is never changed, so devices can share it.
type pages map[int64]*[pageSize]byte

func (m pages) read(p []byte, off int64) {
	for len(p) > 0 {
		n := min(len(p), int(pageSize-off%pageSize))
		if page := m[off/pageSize]; page != nil {
			copy(p[:n], page[off%pageSize:])
		} else {
			clear(p[:n])
		}
		p, off = p[n:], off+int64(n)
	}
}

func (m pages) write(p []byte, off int64) {
	for len(p) > 0 {
		page := new([pageSize]byte)
		if old := m[off/pageSize]; old != nil {
			*page = *old
		}
		n := copy(page[off%pageSize:], p)
		m[off/pageSize] = page
		p, off = p[n:], off+int64(n)
	}
}

// New returns a device of size bytes that holds zeros.
func New(size int64) *Device { return &Device{size: size, visible: pages{}, durable: pages{}} }

// Size returns the size in bytes.
func (d *Device) Size() int64 { return d.size }

// Syncs returns the number of successful syncs.
func (d *Device) Syncs() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.syncs
}

// Watch sets a function that is called before each write and sync, and may call Cut.
// If it returns an error, the operation fails with that error and has no effect.
func (d *Device) Watch(watch func(Op) error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.watch = watch
}

func (d *Device) announce(op Op) error {
	d.mu.Lock()
	watch := d.watch
	d.mu.Unlock()
	if watch == nil {
		return nil
	}
	return watch(op)
}

func (d *Device) checkRange(n int, off int64) error {
	if off < 0 || off > d.size-int64(n) {
		return fmt.Errorf("%w: %d bytes at offset %d of a device of %d bytes", fs.ErrInvalid, n, off, d.size)
	}
	return nil
}

// ReadAt implements io.ReaderAt. A range outside the device is fs.ErrInvalid.
func (d *Device) ReadAt(p []byte, off int64) (int, error) {
	if err := d.checkRange(len(p), off); err != nil {
		return 0, err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.visible.read(p, off)
	return len(p), nil
}

// WriteAt implements io.WriterAt. A range outside the device is fs.ErrInvalid.
func (d *Device) WriteAt(p []byte, off int64) (int, error) {
	if err := d.checkRange(len(p), off); err != nil {
		return 0, err
	}
	if err := d.announce(Op{Off: off, Len: len(p)}); err != nil {
		return 0, err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.visible.write(p, off)
	d.unsynced = append(d.unsynced, write{off, slices.Clone(p)})
	return len(p), nil
}

// Sync makes all earlier writes durable.
func (d *Device) Sync() error {
	if err := d.announce(Op{Sync: true}); err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, w := range d.unsynced {
		for page := w.off / pageSize; page*pageSize < w.off+int64(len(w.data)); page++ {
			d.durable[page] = d.visible[page]
		}
	}
	d.unsynced = nil
	d.syncs++
	return nil
}

// Cut returns an independent device that holds what a power cut at this moment could leave.
// The same writes and the same seed give the same device. The original is not affected.
func (d *Device) Cut(seed uint64) *Device {
	d.mu.Lock()
	defer d.mu.Unlock()
	var left pages
	switch seed {
	case LoseAll:
		left = maps.Clone(d.durable)
	case KeepAll:
		left = maps.Clone(d.visible)
	default:
		left = maps.Clone(d.durable)
		random := rand.New(rand.NewPCG(seed, 0))
		for _, w := range d.unsynced {
			switch random.IntN(3) { // the third outcome loses the write
			case 0:
				left.write(w.data, w.off)
			case 1:
				left.write(tear(left, w, random), w.off)
			}
		}
	}
	return &Device{size: d.size, visible: maps.Clone(left), durable: left}
}

// tear returns what the range of a write holds after each of its sectors was kept, lost or torn.
func tear(before pages, w write, random *rand.Rand) []byte {
	got := make([]byte, len(w.data))
	before.read(got, w.off)
	for from := 0; from < len(got); {
		to := min(len(got), from+int(sectorSize-(w.off+int64(from))%sectorSize))
		switch random.IntN(4) { // the fourth outcome loses the sector
		case 0, 1:
			copy(got[from:to], w.data[from:to])
		case 2:
			stop := from + random.IntN(to-from)
			copy(got[from:stop], w.data[from:stop])
			for i := stop; i < to; i++ {
				if got[i] != w.data[i] {
					got[i] = Garbage
				}
			}
		}
		from = to
	}
	return got
}
