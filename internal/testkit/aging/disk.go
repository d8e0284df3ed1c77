package aging

import (
	"strings"
	"sync/atomic"

	"graven/internal/storage/fsx"
)

type unsynced struct{ fsx.Disk }

type unsyncedFile struct{ fsx.File }

func (unsynced) SyncDir(string) error { return nil }
func (unsyncedFile) Sync() error      { return nil }

func (d unsynced) Open(name string, mode fsx.Mode) (fsx.File, error) {
	f, err := d.Disk.Open(name, mode)
	if err != nil {
		return nil, err
	}
	return unsyncedFile{f}, nil
}

// Work is what was asked of a [Meter].
type Work struct {
	Read   int64 // bytes
	Calls  int64 // that read from a file
	Opened int64 // files, and folders that were listed
}

// Meter is a disk that counts its work. It leaves out the write-ahead log, whose fixed size would hide what grows in a small
// store. It is safe for concurrent use.
type Meter struct {
	fsx.Disk
	read, calls, opened atomic.Int64
}

// Take returns the work since the last call.
func (m *Meter) Take() Work {
	return Work{Read: m.read.Swap(0), Calls: m.calls.Swap(0), Opened: m.opened.Swap(0)}
}

// Open implements [fsx.Disk].
func (m *Meter) Open(name string, mode fsx.Mode) (fsx.File, error) {
	f, err := m.Disk.Open(name, mode)
	if err != nil || strings.Contains(name, "/wal/") {
		return f, err
	}
	m.opened.Add(1)
	return meteredFile{f, m}, nil
}

// ReadDir implements [fsx.Disk]. The names count as bytes that were read.
func (m *Meter) ReadDir(name string) ([]fsx.Entry, error) {
	entries, err := m.Disk.ReadDir(name)
	m.opened.Add(1)
	for _, e := range entries {
		m.read.Add(int64(len(e.Name)))
	}
	return entries, err
}

type meteredFile struct {
	fsx.File
	meter *Meter
}

func (f meteredFile) ReadAt(p []byte, offset int64) (int, error) {
	n, err := f.File.ReadAt(p, offset)
	f.meter.read.Add(int64(n))
	f.meter.calls.Add(1)
	return n, err
}
