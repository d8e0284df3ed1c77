package image

import (
	"fmt"
	"io"
	"io/fs"
	"math"

	"graven/internal/storage/fsx"
)

const (
	maxFileSize = maxBlocks * blockSize
	// chunkSize is how many bytes are read at once when a device or a file is scanned.
	chunkSize = 64 << 10
)

// file is an open file. Its disk's lock guards it.
type file struct {
	disk     *Disk
	node     *node
	name     string // as opened
	writable bool
	closed   bool
}

func (f *file) usable() error {
	if f.closed || f.disk.closed {
		return fs.ErrClosed
	}
	return nil
}

// change checks that n bytes at off may be changed, and runs a call with the lock held.
func (f *file) change(op string, off, n int64, call func() error) error {
	f.disk.mu.Lock()
	defer f.disk.mu.Unlock()
	err := f.usable()
	switch {
	case err != nil:
	case !f.writable:
		err = fmt.Errorf("%w: the file was opened for reading", fs.ErrPermission)
	case off < 0 || n < 0 || off > math.MaxInt64-n:
		err = fs.ErrInvalid
	case off+n > maxFileSize:
		err = fmt.Errorf("%w: a file in an image must be smaller than 16 TiB", fsx.ErrNoSpace)
	default:
		if err = f.disk.writable(); err == nil {
			err = call()
		}
	}
	return named(op, f.name, err)
}

// ReadAt implements io.ReaderAt.
func (f *file) ReadAt(p []byte, off int64) (int, error) {
	f.disk.mu.RLock()
	defer f.disk.mu.RUnlock()
	if err := f.usable(); err != nil {
		return 0, named("read", f.name, err)
	}
	if off < 0 {
		return 0, named("read", f.name, fs.ErrInvalid)
	}
	n := int(max(0, min(int64(len(p)), f.node.size-off)))
	if err := f.disk.read(f.node, p[:n], off); err != nil {
		return 0, named("read", f.name, err)
	}
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}

// WriteAt implements io.WriterAt. After fsx.ErrNoSpace nothing has changed.
func (f *file) WriteAt(p []byte, off int64) (int, error) {
	if err := f.change("write", off, int64(len(p)), func() error { return f.disk.write(f.node, p, off) }); err != nil {
		return 0, err
	}
	return len(p), nil
}

// Truncate implements fsx.File. Unless the file grows, it also frees what is reserved beyond size.
func (f *file) Truncate(size int64) error {
	return f.change("truncate", size, 0, func() error { return f.disk.truncate(f.node, size) })
}

// Reserve implements fsx.File. It writes nothing, and a reservation ends when the image is closed.
func (f *file) Reserve(off, n int64) error {
	return f.change("reserve", off, n, func() error {
		if n == 0 {
			return nil
		}
		return f.disk.allocate(f.node, off/blockSize, blocksFor(off+n))
	})
}

// Size implements fsx.File.
func (f *file) Size() (int64, error) {
	f.disk.mu.RLock()
	defer f.disk.mu.RUnlock()
	if err := f.usable(); err != nil {
		return 0, named("stat", f.name, err)
	}
	return f.node.size, nil
}

// NextData implements fsx.Sparse.
func (f *file) NextData(off int64) int64 {
	f.disk.mu.RLock()
	defer f.disk.mu.RUnlock()
	for _, e := range f.node.extents[f.node.extents.search(off/blockSize):] {
		if e.written {
			return max(off, e.at*blockSize)
		}
	}
	return math.MaxInt64
}

// Sync implements fsx.File.
func (f *file) Sync() error {
	d := f.disk
	d.mu.Lock()
	err := f.usable()
	_, changed := d.changedNodes[f.node]
	// A file that lost its last name changes without records. The removal must be durable
	// too, or a crash would bring the name back with an old length.
	commit := changed || f.node.links == 0
	if err == nil && commit {
		err = d.commit()
	}
	d.mu.Unlock()
	if err == nil && !commit {
		err = d.dev.flush()
	}
	return named("sync", f.name, err)
}

// Close implements io.Closer.
func (f *file) Close() error {
	f.disk.mu.Lock()
	defer f.disk.mu.Unlock()
	if f.closed {
		return named("close", f.name, fs.ErrClosed)
	}
	f.closed = true
	f.node.handles--
	f.disk.collect(f.node)
	return nil
}

// read fills p from a range within the length of a file.
func (d *Disk) read(n *node, p []byte, off int64) error {
	for len(p) > 0 {
		at, count, written := n.extents.locate(off, int64(len(p)))
		if !written {
			clear(p[:count])
		} else if err := d.dev.read(p[:count], at); err != nil {
			return err
		}
		p, off = p[count:], off+count
	}
	return nil
}

func (d *Disk) write(n *node, p []byte, off int64) error {
	if len(p) == 0 {
		return nil
	}
	end := off + int64(len(p))
	first, last := off/blockSize, blocksFor(end)
	if err := d.allocate(n, first, last); err != nil {
		return err
	}
	if err := d.clearTail(n, off); err != nil {
		return err
	}
	// What the write leaves of a new first or last block still holds stale bytes.
	for _, gap := range [][2]int64{{first * blockSize, off}, {end, last * blockSize}} {
		if at, count, written := n.extents.locate(gap[0], gap[1]-gap[0]); count > 0 && !written {
			if err := d.dev.write(blank[:count], at); err != nil {
				return err
			}
		}
	}
	for len(p) > 0 {
		at, count, _ := n.extents.locate(off, int64(len(p)))
		if err := d.dev.write(p[:count], at); err != nil {
			return err
		}
		p, off = p[count:], off+count
	}
	if n.extents.markWritten(first, last) || end > n.size {
		n.size = max(n.size, end)
		d.touch(n, first)
	}
	return nil
}

// allocate reserves blocks for the holes in the blocks [from, to) of a file, for all or for none.
func (d *Disk) allocate(n *node, from, to int64) error {
	holes := n.extents.holes(from, to)
	if len(holes) == 0 {
		return nil
	}
	var blocks int64
	for _, hole := range holes {
		blocks += hole.count
	}
	if err := d.makeRoom(blocks, 0); err != nil {
		return err
	}
	for _, hole := range holes {
		for at := hole.at; at < hole.end(); {
			var goal int64
			if i := n.extents.search(at); i > 0 {
				goal = n.extents[i-1].start + n.extents[i-1].count
			}
			r := d.free.take(hole.end()-at, goal)
			n.extents.insert(extent{at: at, run: r})
			at += r.count
		}
	}
	return nil
}

// clearTail prepares a file to grow with zeros up to an offset. Beyond its length, its last
// block may hold bytes that were cut off, or appended just before a crash.
func (d *Disk) clearTail(n *node, to int64) error {
	at, count, written := n.extents.locate(n.size, min(to, blocksFor(n.size)*blockSize)-n.size)
	if count <= 0 || !written {
		return nil
	}
	if n.shrunk { // a crash would bring back the old length, with zeros in it
		if err := d.commit(); err != nil {
			return err
		}
	}
	return d.dev.write(blank[:count], at)
}

func (d *Disk) truncate(n *node, size int64) error {
	if size <= n.size {
		d.freed = append(d.freed, n.extents.cut(blocksFor(size))...)
	} else if err := d.clearTail(n, size); err != nil {
		return err
	}
	if size != n.size {
		n.shrunk = n.shrunk || size < n.size
		n.size = size
		d.touch(n, blocksFor(size))
	}
	return nil
}
