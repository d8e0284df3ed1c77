package check

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"sync/atomic"

	"graven/internal/engine/store"
	"graven/internal/format/notice"
	"graven/internal/storage/fsx"
)

// borrowedDisk is [Options.Scratch]. It remembers its first failure, because findings may follow from that and not
// from the vault. Nothing on it outlives the check, so it skips syncs.
type borrowedDisk struct {
	fsx.Disk
	failure atomic.Pointer[error]
}

func (d *borrowedDisk) watch(err error) error {
	expected := errors.Is(err, io.EOF) || errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrExist)
	if err != nil && !expected {
		d.failure.CompareAndSwap(nil, new(err))
	}
	return err
}

// failed returns the first failure. d may be nil.
func (d *borrowedDisk) failed() error {
	if d == nil || d.failure.Load() == nil {
		return nil
	}
	return *d.failure.Load()
}

func (d *borrowedDisk) Open(name string, mode fsx.Mode) (fsx.File, error) {
	f, err := d.Disk.Open(name, mode)
	if err != nil {
		d.failure.CompareAndSwap(nil, new(err)) // the replay opens only files that it has written
		return nil, err
	}
	return borrowedFile{f, d}, nil
}

func (d *borrowedDisk) ReadDir(name string) ([]fsx.Entry, error) {
	entries, err := d.Disk.ReadDir(name)
	return entries, d.watch(err)
}

func (d *borrowedDisk) Stat(name string) (fsx.Info, error) {
	info, err := d.Disk.Stat(name)
	return info, d.watch(err)
}

func (d *borrowedDisk) Link(old, new string) error   { return d.watch(d.Disk.Link(old, new)) }
func (d *borrowedDisk) Rename(old, new string) error { return d.watch(d.Disk.Rename(old, new)) }
func (d *borrowedDisk) Remove(name string) error     { return d.watch(d.Disk.Remove(name)) }
func (d *borrowedDisk) SyncDir(string) error         { return nil }

func (d *borrowedDisk) Mkdir(name string, private bool) error {
	return d.watch(d.Disk.Mkdir(name, private))
}

type borrowedFile struct {
	fsx.File
	disk *borrowedDisk
}

func (f borrowedFile) ReadAt(p []byte, off int64) (int, error) {
	n, err := f.File.ReadAt(p, off)
	return n, f.disk.watch(err)
}

func (f borrowedFile) WriteAt(p []byte, off int64) (int, error) {
	n, err := f.File.WriteAt(p, off)
	return n, f.disk.watch(err)
}

func (f borrowedFile) Size() (int64, error) {
	size, err := f.File.Size()
	return size, f.disk.watch(err)
}

func (f borrowedFile) Close() error { return f.disk.watch(f.File.Close()) }
func (f borrowedFile) Sync() error  { return nil }

// runInMemory repeats a check whose borrowed disk has failed.
func runInMemory(ctx context.Context, s *store.Store, name string, o Options, failure error) (*Report, error) {
	o.Scratch = nil
	report, err := Run(ctx, s, name, o)
	if report != nil {
		report.Notes = append(report.Notes, notice.Sprintf("the log was replayed in memory, because its index could not be kept in the temporary folder: %v", failure))
	}
	return report, err
}
