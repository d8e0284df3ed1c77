//go:build linux || darwin || freebsd || windows

package osfs

import (
	"errors"
	"io"
	"io/fs"
	"math"
	"os"

	"graven/internal/storage/fsx/syncbatch"
)

// file is an open regular file.
type file struct {
	f     *os.File
	name  string
	syncs *syncbatch.Batcher // the disk's
}

// ReadAt implements io.ReaderAt.
func (f *file) ReadAt(p []byte, off int64) (int, error) {
	n, err := f.f.ReadAt(p, off)
	if err == io.EOF { // must stay itself
		return n, err
	}
	return n, named("read", f.name, err)
}

// WriteAt implements io.WriterAt. os.File goes on after a short write until
// all is written or an error says why not.
func (f *file) WriteAt(p []byte, off int64) (int, error) {
	if off < 0 || off > math.MaxInt64-int64(len(p)) {
		return 0, named("write", f.name, fs.ErrInvalid)
	}
	n, err := f.f.WriteAt(p, off)
	if err == nil && n < len(p) {
		err = io.ErrShortWrite
	}
	return n, named("write", f.name, err)
}

// Close implements io.Closer.
func (f *file) Close() error { return named("close", f.name, f.f.Close()) }

// Size implements fsx.File.
func (f *file) Size() (int64, error) {
	// Since Linux 6.13, a write that follows fstat gets an exact time stamp, and so do the next writes
	// to other files. That makes their syncs write the inode too. Nothing else uses the file's offset.
	size, err := f.f.Seek(0, io.SeekEnd)
	return size, named("stat", f.name, err)
}

// Truncate implements fsx.File.
func (f *file) Truncate(size int64) error {
	if size < 0 {
		return named("truncate", f.name, fs.ErrInvalid)
	}
	return named("truncate", f.name, f.f.Truncate(size))
}

// Sync implements fsx.File.
func (f *file) Sync() error { return named("sync", f.name, syncData(f.f)) }

// Reserve implements fsx.File.
func (f *file) Reserve(off, n int64) error {
	if off < 0 || n < 0 || off > math.MaxInt64-n {
		return named("reserve", f.name, fs.ErrInvalid)
	}
	if n == 0 {
		return nil
	}
	return named("reserve", f.name, reserve(f.f, off, n))
}

// named gives an error our call and name in place of the system's, and fsx's
// words for what it knows. A nil error stays nil.
func named(op, name string, err error) error {
	if err == nil {
		return nil
	}
	var p *fs.PathError
	var l *os.LinkError
	var s *os.SyscallError
	switch {
	case errors.As(err, &p):
		err = p.Err
	case errors.As(err, &l):
		err = l.Err
	case errors.As(err, &s):
		err = s.Err
	}
	return &fs.PathError{Op: op, Path: name, Err: failure(err)}
}

// IgnoreUmask is for [fsx.Dir.PublishReadable]. It fails only in a sandbox or on a file system without modes, where the
// file has no other readers.
func (f *file) IgnoreUmask() { _ = f.f.Chmod(0o644) }
