package faults

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

const (
	diskSize = 64 << 20  // bytes; most of them stay zero
	sector   = 512       // bytes that a disk writes whole or not at all
	maxWrite = 128 << 10 // bytes of a longer write that FUSE sends at once
)

// disk is a block device whose cache forgets when the power fails. The kernel sees it as
// the one file of a FUSE file system, below a loop device that sends each flush as a sync
// of that file:
//
//	a process with a store ── ext4 ── loop device ── FUSE ── disk
//
// Only another process than this one may open it: one that waits for itself could not even
// be killed.
type disk struct {
	fuse.RawFileSystem // answers what is not implemented here

	mu  sync.Mutex
	now []byte // what the kernel reads
	platter
	lies bool // flushes are answered, and nothing else; a power cut loses the newest writes

	// After so many more writes and flushes one fails, or all from there on.
	sound int
	dead  bool
	rest  uint64 // where the rest of a write begins that is not whole yet; 0: none

	// The next moment is taken after so many more writes and flushes, if one is wanted.
	wait  int
	notes string // the file with what the clients were told; "": no moment is wanted
	got   chan *moment
}

// platter is what a power cut finds.
type platter struct {
	kept  []byte  // what flushes have made durable
	cache []write // what was written since, in its order
}

type write struct {
	off  uint64
	data []byte
}

// moment is a disk just before its power fails.
type moment struct {
	platter
	told []byte // what the clients of its store had noted
	err  error
}

// newDisk returns a disk with an empty ext4.
func newDisk() (*disk, error) {
	image, err := memory(make([]byte, diskSize))
	if err != nil {
		return nil, err
	}
	defer image.Close()
	mkfs := exec.Command("mkfs.ext4", "-q", "-F", "-b", "4096", "-J", "size=4", "-E", "lazy_itable_init=0,lazy_journal_init=0", fdPath(3))
	mkfs.ExtraFiles = []*os.File{image}
	if out, err := mkfs.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("mkfs.ext4: %w: %s", err, out)
	}
	d, err := diskOf(image)
	if err != nil {
		return nil, err
	}
	root, err := mountExt4(image) // to see whether it can be done here
	if err != nil {
		return nil, err
	}
	served, err := d.serve() // the same
	if err != nil {
		return nil, errors.Join(err, root.Close())
	}
	return d, errors.Join(root.Close(), served.Close())
}

// diskOf returns a disk that has the bytes of an image.
func diskOf(image *os.File) (*disk, error) {
	now := make([]byte, diskSize)
	if _, err := image.ReadAt(now, 0); err != nil {
		return nil, err
	}
	return &disk{
		RawFileSystem: fuse.NewDefaultRawFileSystem(), now: now, platter: platter{kept: bytes.Clone(now)}, got: make(chan *moment, 1),
	}, nil
}

// The root of the file system is the file.

func (d *disk) GetAttr(_ <-chan struct{}, _ *fuse.GetAttrIn, out *fuse.AttrOut) fuse.Status {
	out.Attr = fuse.Attr{Ino: fuse.FUSE_ROOT_ID, Mode: syscall.S_IFREG | 0o600, Nlink: 1, Size: diskSize}
	out.SetTimeout(time.Hour)
	return fuse.OK
}

func (d *disk) Open(_ <-chan struct{}, _ *fuse.OpenIn, out *fuse.OpenOut) fuse.Status {
	out.OpenFlags = fuse.FOPEN_DIRECT_IO // the kernel keeps no pages of it
	return fuse.OK
}

func (d *disk) Read(_ <-chan struct{}, in *fuse.ReadIn, buf []byte) (fuse.ReadResult, fuse.Status) {
	d.mu.Lock()
	defer d.mu.Unlock()
	n := copy(buf, d.now[min(in.Offset, diskSize):])
	return fuse.ReadResultData(buf[:n]), fuse.OK
}

func (d *disk) Write(_ <-chan struct{}, in *fuse.WriteIn, data []byte) (uint32, fuse.Status) {
	d.mu.Lock()
	defer d.mu.Unlock()
	// A write fails whole or not at all: of one that ended early the loop device says that
	// it was done.
	if begins := d.rest == 0 || in.Offset != d.rest; begins && !d.step() {
		return 0, fuse.EIO
	}
	d.rest = 0
	if len(data) == maxWrite {
		d.rest = in.Offset + maxWrite
	}
	n := copy(d.now[min(in.Offset, diskSize):], data)
	d.cache = append(d.cache, write{in.Offset, bytes.Clone(data[:n])})
	return uint32(n), fuse.OK
}

func (d *disk) Fsync(<-chan struct{}, *fuse.FsyncIn) fuse.Status {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.step() {
		return fuse.EIO
	}
	if !d.lies {
		d.flush(len(d.cache))
	}
	return fuse.OK
}

// flush makes the first n writes of the cache durable.
func (p *platter) flush(n int) {
	for _, w := range p.cache[:n] {
		copy(p.kept[w.off:], w.data)
	}
	p.cache = p.cache[n:]
}

// step counts a write or a flush that is about to be done, and reports whether it can be.
// Moments are taken only while there is something to lose.
func (d *disk) step() (ok bool) {
	if d.wait--; d.notes != "" && d.wait < 0 && len(d.cache) > 0 {
		m := d.take(d.notes)
		if d.lies {
			m.flush(len(m.cache) * 9 / 10)
			m.cache = nil
		}
		d.got <- m
		d.notes = ""
	}
	d.sound--
	return d.sound > 0 || d.sound < 0 && !d.dead
}

// take returns the disk as it is, with mu held.
func (d *disk) take(notes string) *moment {
	told, err := os.ReadFile(notes) // first: what is told from here on may be lost
	return &moment{platter{bytes.Clone(d.kept), slices.Clone(d.cache)}, told, err}
}

// moment returns the disk as it is after n more writes and flushes. All goes on meanwhile.
func (d *disk) moment(n int, notes string) <-chan *moment {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.wait, d.notes = n, notes
	return d.got
}

// after is the disk after a power cut: of each write in the cache it has all, nothing,
// or the sectors before or behind one. Of two writes to one place the newer wins if both
// were done, so that their order needs no choice.
func (p *platter) after(r *rand.Rand) (*os.File, error) {
	share := r.Float64()
	for _, w := range p.cache {
		from, to := 0, len(w.data)
		if r.Float64() > share {
			continue
		}
		switch at := sector * r.IntN(1+to/sector); r.IntN(8) {
		case 0:
			from = at
		case 1:
			to = at
		}
		copy(p.kept[w.off+uint64(from):], w.data[from:to])
	}
	return memory(p.kept)
}

// memory is a file in memory, with holes where data has zeros.
func memory(data []byte) (*os.File, error) {
	fd, err := unix.MemfdCreate("disk", unix.MFD_CLOEXEC)
	if err != nil {
		return nil, err
	}
	f := os.NewFile(uintptr(fd), "disk")
	err = f.Truncate(int64(len(data)))
	zeros := make([]byte, 4096)
	for off := 0; off < len(data) && err == nil; off += len(zeros) {
		if p := data[off : off+len(zeros)]; !bytes.Equal(p, zeros) {
			_, err = f.WriteAt(p, int64(off))
		}
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// mount returns the root of a new file system that has no place in the tree of names: it
// is reached through the open file, and the kernel takes it down with whoever has it open
// last, however that ends.
func mount(kind string, options map[string]string) (*os.File, error) {
	fail := func(call string, err error) (*os.File, error) {
		return nil, fmt.Errorf("mount %s: %s: %w", kind, call, err)
	}
	fd, err := unix.Fsopen(kind, unix.FSOPEN_CLOEXEC)
	if err != nil {
		return fail("fsopen", err)
	}
	defer unix.Close(fd)
	for name, value := range options {
		if err := unix.FsconfigSetString(fd, name, value); err != nil {
			return fail(name, err)
		}
	}
	if err := unix.FsconfigCreate(fd); err != nil {
		return fail("fsconfig", err)
	}
	root, err := unix.Fsmount(fd, unix.FSMOUNT_CLOEXEC, 0)
	if err != nil {
		return fail("fsmount", err)
	}
	return os.NewFile(uintptr(root), kind), nil
}

// fdPath is a name of an open file or folder for this process, or for one that inherited it
// under the same number.
func fdPath(fd uintptr) string { return fmt.Sprintf("/proc/self/fd/%d", fd) }

// mountExt4 mounts the ext4 in a file, through a loop device that is free again when the
// file system is gone.
func mountExt4(image *os.File) (*os.File, error) {
	control, err := os.OpenFile("/dev/loop-control", os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	defer control.Close()
	for range 100 { // somebody else may take the free one first
		n, err := unix.IoctlRetInt(int(control.Fd()), unix.LOOP_CTL_GET_FREE)
		if err != nil {
			return nil, err
		}
		name := fmt.Sprint("/dev/loop", n)
		loop, err := os.OpenFile(name, os.O_RDWR, 0)
		if err != nil {
			return nil, err
		}
		defer loop.Close()
		err = unix.IoctlLoopConfigure(int(loop.Fd()), &unix.LoopConfig{
			Fd: uint32(image.Fd()), Info: unix.LoopInfo64{Flags: unix.LO_FLAGS_AUTOCLEAR},
		})
		if err == nil {
			return mount("ext4", map[string]string{"source": name})
		}
		if err != unix.EBUSY {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil, unix.EBUSY
}

// serve makes the disk a file, for another process to inherit. It can be opened at its path.
func (d *disk) serve() (*os.File, error) {
	dev, err := unix.Open("/dev/fuse", unix.O_RDWR|unix.O_CLOEXEC, 0) // the server closes it
	if err != nil {
		return nil, err
	}
	file, err := mount("fuse", map[string]string{
		"source": "disk", "fd": fmt.Sprint(dev), "rootmode": "100600", "user_id": "0", "group_id": "0",
	})
	if err != nil {
		return nil, errors.Join(err, unix.Close(dev))
	}
	server, err := fuse.NewServer(d, fmt.Sprintf("/dev/fd/%d", dev), &fuse.MountOptions{MaxWrite: maxWrite})
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	go server.Serve()
	return file, nil
}
