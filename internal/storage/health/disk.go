package health

import (
	"errors"
	"sync/atomic"

	"graven/internal/storage/fsx"
)

// watch makes a call that changes the disk and moves so many bytes.
func (m *Monitor) watch(bytes int64, call func() error) error {
	defer m.calls.end(m.calls.begin(bytes))
	err := call()
	if err != nil && errors.Is(err, fsx.ErrNoSpace) {
		m.overflowed.Store(true)
		m.headroom.short.Store(true)
	}
	return err
}

// watchedDisk tells a Monitor of all changes. It passes on the optional interfaces of package fsx.
type watchedDisk struct {
	fsx.Disk
	m *Monitor
}

// Unwrap is for [fsx.As].
func (d watchedDisk) Unwrap() fsx.Disk { return d.Disk }

func (d watchedDisk) Open(name string, mode fsx.Mode) (f fsx.File, err error) {
	if mode == fsx.Read {
		return d.Disk.Open(name, mode)
	}
	if err := d.m.allocate(name, 0, func() error { f, err = d.Disk.Open(name, mode); return err }); err != nil {
		return nil, err
	}
	return &watchedFile{File: f, m: d.m, name: name}, nil
}

func (d watchedDisk) Link(old, new string) error {
	return d.m.allocate(new, 0, func() error { return d.Disk.Link(old, new) })
}

func (d watchedDisk) Rename(old, new string) error {
	return d.m.allocate(new, 0, func() error { return d.Disk.Rename(old, new) })
}

func (d watchedDisk) Remove(name string) error {
	return d.m.watch(0, func() error { return d.Disk.Remove(name) })
}

func (d watchedDisk) Mkdir(name string, private bool) error {
	return d.m.allocate(name, 0, func() error { return d.Disk.Mkdir(name, private) })
}

func (d watchedDisk) SyncDir(name string) error {
	return d.m.watch(0, func() error { return d.Disk.SyncDir(name) })
}

// CopyOnWrite implements [fsx.CopyOnWriter].
func (d watchedDisk) CopyOnWrite(folder string) (copies bool, free int64, err error) {
	if c, ok := d.Disk.(fsx.CopyOnWriter); ok {
		return c.CopyOnWrite(folder)
	}
	return false, 0, nil
}

// HasLinks implements [fsx.Linkless].
func (d watchedDisk) HasLinks(name string) bool { return fsx.HasLinks(d.Disk, name) }

// RenameNew implements [fsx.Linkless].
func (d watchedDisk) RenameNew(old, new string) error {
	if l, ok := d.Disk.(fsx.Linkless); ok {
		return d.m.watch(0, func() error { return l.RenameNew(old, new) })
	}
	return fsx.ErrNoLinks
}

// watchedFile is a file that is open for writing.
type watchedFile struct {
	fsx.File
	m        *Monitor
	name     string
	unsynced atomic.Int64 // bytes that the next sync has to write
}

func (f *watchedFile) WriteAt(p []byte, off int64) (n int, err error) {
	f.unsynced.Add(int64(len(p)))
	err = f.m.allocate(f.name, int64(len(p)), func() error {
		more, err := f.File.WriteAt(p[n:], off+int64(n))
		n += more
		return err
	})
	return n, err
}

func (f *watchedFile) Truncate(size int64) error {
	return f.m.watch(0, func() error { return f.File.Truncate(size) })
}

func (f *watchedFile) Reserve(off, n int64) error {
	return f.m.allocate(f.name, n, func() error { return f.File.Reserve(off, n) })
}

func (f *watchedFile) Sync() error { return f.m.watch(f.unsynced.Swap(0), f.File.Sync) }

// SyncBatched implements [fsx.BatchSyncer].
func (f *watchedFile) SyncBatched() error {
	return f.m.watch(f.unsynced.Swap(0), func() error { return fsx.SyncBatched(f.File) })
}

// StartWriteback implements [fsx.WritebackStarter].
func (f *watchedFile) StartWriteback() error {
	if w, ok := f.File.(fsx.WritebackStarter); ok {
		return f.m.watch(f.unsynced.Load(), w.StartWriteback)
	}
	return nil
}

// NextData implements [fsx.Sparse].
func (f *watchedFile) NextData(off int64) int64 { return fsx.NextData(f.File, off) }
