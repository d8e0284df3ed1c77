package fsxtest

import (
	"io/fs"
	"sync"

	"graven/internal/storage/fsx"
)

// WithoutLinks wraps a disk so that it has no hard links and no private files, like exFAT.
func WithoutLinks(d fsx.Disk) fsx.Disk { return &linkless{Disk: d} }

type linkless struct {
	fsx.Disk
	renaming sync.Mutex
}

func (l *linkless) Link(old, new string) error {
	if _, err := l.Stat(old); err != nil {
		return err
	}
	if _, err := l.Stat(new); err == nil {
		return &fs.PathError{Op: "link", Path: new, Err: fs.ErrExist}
	}
	return &fs.PathError{Op: "link", Path: new, Err: fsx.ErrNoLinks}
}

func (l *linkless) Stat(name string) (fsx.Info, error) {
	info, err := l.Disk.Stat(name)
	info.Private = false
	return info, err
}

func (*linkless) HasLinks(string) bool { return false }

func (l *linkless) RenameNew(old, new string) error {
	l.renaming.Lock()
	defer l.renaming.Unlock()
	if _, err := l.Stat(new); err == nil {
		return &fs.PathError{Op: "rename", Path: new, Err: fs.ErrExist}
	}
	return l.Rename(old, new)
}

// CopyOnWriteDisk behaves like btrfs at its worst: every written byte needs free space,
// also in a range that was reserved. Only truncating a reserved range gives space back.
// It always reports plenty of free space, as btrfs does before another writer's data has
// reached the disk, unless ReportFull was called. It is safe for concurrent use.
type CopyOnWriteDisk struct {
	fsx.Disk

	mu       sync.Mutex // guards the fields below, and those of the disk's files
	free     int64
	reported int64
}

// Plenty is more free space, in bytes, than any test uses.
const Plenty = 1 << 40

// CopyOnWrite wraps a disk. It starts with Plenty of free space.
func CopyOnWrite(d fsx.Disk) *CopyOnWriteDisk {
	return &CopyOnWriteDisk{Disk: d, free: Plenty, reported: Plenty}
}

// SetFree sets the free space in bytes, as if another program had written or removed files.
func (d *CopyOnWriteDisk) SetFree(n int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.free, d.reported = n, Plenty
}

// Free returns the free space in bytes.
func (d *CopyOnWriteDisk) Free() int64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.free
}

// ReportFull makes the disk report no free space until the next SetFree.
func (d *CopyOnWriteDisk) ReportFull() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.reported = 0
}

// CopyOnWrite implements fsx.CopyOnWriter.
func (d *CopyOnWriteDisk) CopyOnWrite(string) (copies bool, free int64, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return true, d.reported, nil
}

// Open implements fsx.Disk.
func (d *CopyOnWriteDisk) Open(name string, mode fsx.Mode) (fsx.File, error) {
	f, err := d.Disk.Open(name, mode)
	if err != nil {
		return nil, err
	}
	return &copyOnWriteFile{File: f, disk: d, name: name}, nil
}

type copyOnWriteFile struct {
	fsx.File
	disk     *CopyOnWriteDisk
	name     string
	reserved int64 // the end of what was reserved
}

// WriteAt writes as many bytes as there is space for.
func (f *copyOnWriteFile) WriteAt(p []byte, off int64) (int, error) {
	f.disk.mu.Lock()
	fits := min(int64(len(p)), f.disk.free)
	f.disk.free -= fits
	f.disk.mu.Unlock()
	n, err := f.File.WriteAt(p[:fits], off)
	if err == nil && n < len(p) {
		err = &fs.PathError{Op: "write", Path: f.name, Err: fsx.ErrNoSpace}
	}
	return n, err
}

func (f *copyOnWriteFile) Reserve(off, n int64) error {
	f.disk.mu.Lock()
	defer f.disk.mu.Unlock()
	more := max(0, off+n-f.reserved)
	if more > f.disk.free {
		return &fs.PathError{Op: "reserve", Path: f.name, Err: fsx.ErrNoSpace}
	}
	f.disk.free -= more
	f.reserved += more
	return nil
}

func (f *copyOnWriteFile) Truncate(size int64) error {
	f.disk.mu.Lock()
	less := max(0, f.reserved-size)
	f.disk.free += less
	f.reserved -= less
	f.disk.mu.Unlock()
	return f.File.Truncate(size)
}
