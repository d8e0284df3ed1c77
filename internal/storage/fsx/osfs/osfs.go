//go:build linux || darwin || freebsd || windows

package osfs

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"

	"graven/internal/storage/fsx"
	"graven/internal/storage/fsx/syncbatch"
	"graven/internal/util/durable"
	"graven/internal/util/filelock"
	"graven/internal/util/filename"
	"graven/internal/util/oserr"
	"graven/internal/util/owner"
	"graven/internal/util/platform"
	"graven/internal/util/private"
)

// Disk is a folder of the operating system. It is safe for concurrent use.
type Disk struct {
	root  *os.Root
	names Names
	syncs *syncbatch.Batcher // shared by all files; nil if the system has none

	machine string // read at once, because a tenant's worker cannot once it is confined

	naming sync.Mutex // held by RenameNew and HasLinks, which take several steps
}

// Names changes what a folder holds. An [os.Root] does; so does a process that may do it for one
// that may only read there. Names and errors are those of an os.Root. It is safe for concurrent
// use.
type Names interface {
	// OpenFile opens a file for reading and writing, and makes it if flag says so.
	OpenFile(name string, flag int, perm fs.FileMode) (*os.File, error)
	Link(old, new string) error
	Rename(old, new string) error
	Remove(name string) error
	Mkdir(name string, perm fs.FileMode) error
}

var _ fsx.Disk = (*Disk)(nil)

// Open returns an existing folder as a disk. The folder may be moved while it
// is open; the disk stays with it.
func Open(folder string) (*Disk, error) { return OpenThrough(folder, nil) }

// OpenThrough is Open for a process that only reads the folder, and lets another one change it.
func OpenThrough(folder string, names Names) (*Disk, error) {
	// A pipe of that name would be waited for.
	if info, err := os.Stat(folder); err != nil {
		return nil, failure(err)
	} else if !info.IsDir() {
		return nil, failure(&fs.PathError{Op: "open", Path: folder, Err: syscall.ENOTDIR})
	}
	root, err := os.OpenRoot(folder)
	if err != nil {
		return nil, failure(err)
	}
	if names == nil {
		names = owner.In(root)
	}
	return &Disk{root: root, names: names, syncs: newBatcher(), machine: machineID()}, nil
}

// limit returns the mode for a new name. In a private folder everything is private. In one that was opened to others,
// the umask decides.
func (d *Disk) limit(mode fs.FileMode) fs.FileMode {
	if info, err := d.root.Stat("."); err == nil && info.Mode()&0o011 != 0 {
		return mode
	}
	return mode & 0o700
}

// Close gives the folder back. Open files stay open.
func (d *Disk) Close() error {
	if d.syncs == nil {
		return d.root.Close()
	}
	return errors.Join(d.syncs.Close(), d.root.Close())
}

// Open implements fsx.Disk.
func (d *Disk) Open(name string, mode fsx.Mode) (fsx.File, error) {
	if err := checkName("open", name); err != nil {
		return nil, err
	}
	var f *os.File
	var err error
	switch mode {
	case fsx.Read:
		f, err = d.openExisting(name, os.O_RDONLY)
	case fsx.ReadWrite:
		f, err = d.openExisting(name, os.O_RDWR)
	case fsx.Create:
		// With O_EXCL nothing that is there is opened, thus nothing to look at.
		f, err = d.names.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_EXCL, d.limit(0o644))
	case fsx.CreatePrivate:
		f, err = private.Create(d.names, name)
	default:
		err = fs.ErrInvalid
	}
	if err != nil {
		return nil, named("open", name, err)
	}
	return &file{f: f, name: name, syncs: d.syncs}, nil
}

// checkName is fsx.CheckName, and also refuses what this system forbids.
func checkName(op, name string) error {
	return cmp.Or(fsx.CheckName(op, name), named(op, name, filename.Check(name)))
}

// checkEntry is the same for fsx.CheckEntry.
func checkEntry(op, name string) error {
	return cmp.Or(fsx.CheckEntry(op, name), named(op, name, filename.Check(name)))
}

// attempts is how often a name that changes under our eyes is looked at.
const attempts = 8

// openExisting opens a regular file and nothing else.
func (d *Disk) openExisting(name string, flag int) (*os.File, error) {
	return d.openSeen(name, flag, fs.FileMode.IsRegular, fsx.ErrNotRegular)
}

// openFolder opens a folder and nothing else.
func (d *Disk) openFolder(name string) (*os.File, error) {
	return d.openSeen(name, os.O_RDONLY|platform.OnlyDirectory, fs.FileMode.IsDir, fsx.ErrNotFolder)
}

// openSeen opens what a look at the name has found to be of the right kind.
func (d *Disk) openSeen(name string, flag int, right func(fs.FileMode) bool, wrong error) (*os.File, error) {
	for range attempts {
		before, err := d.root.Lstat(name)
		if err != nil {
			return nil, err
		}
		if !right(before.Mode()) {
			return nil, fmt.Errorf("%w: %v", wrong, before.Mode())
		}
		var f *os.File
		err = oserr.Retry(func() (err error) {
			if flag&os.O_RDWR != 0 {
				f, err = d.names.OpenFile(name, flag|syscall.O_NONBLOCK, 0)
			} else {
				f, err = d.root.OpenFile(name, flag|syscall.O_NONBLOCK, 0)
			}
			return err
		})
		if err != nil {
			return nil, err
		}
		after, err := f.Stat()
		if err == nil && os.SameFile(before, after) {
			return f, nil
		}
		f.Close()
		if err != nil {
			return nil, err
		}
	}
	return nil, fmt.Errorf("%w: the file was replaced %d times while it was being opened", wrong, attempts)
}

// Link implements fsx.Disk.
func (d *Disk) Link(old, new string) error {
	if err := errors.Join(checkEntry("link", old), checkEntry("link", new)); err != nil {
		return err
	}
	info, err := d.root.Lstat(old)
	switch {
	case err != nil:
	case info.Mode().IsRegular():
		err = d.linkFailure(d.names.Link(old, new))
	default:
		err = fsx.ErrNotRegular
	}
	return named("link", old+" to "+new, err)
}

// Rename implements fsx.Disk.
func (d *Disk) Rename(old, new string) error {
	if err := errors.Join(checkEntry("rename", old), checkEntry("rename", new)); err != nil {
		return err
	}
	return named("rename", old+" to "+new, d.rename(old, new))
}

func (d *Disk) rename(old, new string) error {
	if runtime.GOOS == "windows" { // it would replace an empty folder, or put a folder in the place of a file
		if target, err := d.root.Lstat(new); err == nil {
			if target.IsDir() {
				return syscall.EEXIST
			}
			if source, err := d.root.Lstat(old); err == nil && source.IsDir() {
				return fsx.ErrNotFolder
			}
		}
	}
	return oserr.RetryRename(func() error { return d.names.Rename(old, new) })
}

// Remove implements fsx.Disk.
func (d *Disk) Remove(name string) error {
	if err := checkEntry("remove", name); err != nil {
		return err
	}
	return named("remove", name, oserr.Retry(func() error { return d.names.Remove(name) }))
}

// Mkdir implements fsx.Disk.
func (d *Disk) Mkdir(name string, ownerOnly bool) error {
	if err := checkEntry("mkdir", name); err != nil {
		return err
	}
	if ownerOnly {
		return named("mkdir", name, private.Mkdir(d.names, name))
	}
	return named("mkdir", name, d.names.Mkdir(name, d.limit(0o755)))
}

// ReadDir implements fsx.Disk.
func (d *Disk) ReadDir(name string) ([]fsx.Entry, error) {
	if err := checkName("readdir", name); err != nil {
		return nil, err
	}
	f, err := d.openFolder(name)
	if err != nil {
		return nil, named("readdir", name, err)
	}
	defer f.Close()
	found, err := f.ReadDir(-1)
	if err != nil {
		return nil, named("readdir", name, err)
	}
	list := make([]fsx.Entry, len(found))
	for i, e := range found {
		list[i] = fsx.Entry{Name: e.Name(), Dir: e.IsDir(), Regular: e.Type().IsRegular()}
	}
	slices.SortFunc(list, func(a, b fsx.Entry) int { return strings.Compare(a.Name, b.Name) })
	return list, nil
}

// Stat implements fsx.Disk.
func (d *Disk) Stat(name string) (fsx.Info, error) {
	if err := checkName("stat", name); err != nil {
		return fsx.Info{}, err
	}
	info, err := d.root.Lstat(name)
	if err != nil {
		return fsx.Info{}, named("stat", name, err)
	}
	i := fsx.Info{Dir: info.IsDir(), Regular: info.Mode().IsRegular(), Private: private.Exposed(d.root.Name()+"/"+name, info) == 0}
	if i.Regular {
		i.Size = info.Size()
	}
	return i, nil
}

// SyncDir implements fsx.Disk.
func (d *Disk) SyncDir(name string) error {
	if err := checkName("syncdir", name); err != nil {
		return err
	}
	f, err := d.openFolder(name)
	if err != nil {
		return named("syncdir", name, err)
	}
	err = durable.Sync(f)
	if closeErr := f.Close(); err == nil {
		err = closeErr
	}
	return named("syncdir", name, err)
}

// Lock implements fsx.Disk.
func (d *Disk) Lock(name, text string) (io.Closer, error) {
	h, err := d.lockBoth(name, os.O_RDWR, filelock.Exclusive)
	if err != nil {
		return nil, err
	}
	// The text is a hint for people: a full disk, which has no room for it, can
	// be locked all the same.
	if _, err := h.f.WriteAt([]byte(text), 0); err == nil {
		_ = h.f.Truncate(int64(len(text)))
	}
	return h, nil
}

// LockShared implements fsx.Disk.
func (d *Disk) LockShared(name string) (io.Closer, error) {
	return d.lockBoth(name, os.O_RDONLY, filelock.Shared)
}

// lockBoth locks the file and the folder that it is in, so that a second owner
// stays out even if somebody removes the file. Where folders cannot be locked
// (Windows, some network file systems) the file alone must do.
func (d *Disk) lockBoth(name string, flag int, how filelock.Kind) (*held, error) {
	f, err := d.lock(name, flag, how)
	if err != nil {
		return nil, err
	}
	h := &held{f: f, exclusive: how == filelock.Exclusive}
	folder, err := d.openFolder(path.Dir(name))
	if err != nil {
		f.Close()
		return nil, named("lock", name, err)
	}
	switch err := filelock.Try(folder, how); {
	case err == nil:
		h.folder = folder
	case errors.Is(err, filelock.ErrHeld):
		folder.Close()
		f.Close()
		return nil, &fsx.LockedError{Name: name, Owner: "a process that locked the directory itself (with flock, as backup scripts do), or whose lock file was removed"}
	default:
		folder.Close()
	}
	return h, nil
}

// maxOwner bounds what is read of another owner's text.
const maxOwner = 1024

// lock opens or makes the lock file and locks it.
func (d *Disk) lock(name string, flag int, how filelock.Kind) (*os.File, error) {
	if err := checkEntry("lock", name); err != nil {
		return nil, err
	}
	for range attempts {
		f, err := d.openExisting(name, flag)
		if errors.Is(err, fs.ErrNotExist) {
			f, err = d.names.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_EXCL, d.limit(0o644))
			if errors.Is(err, fs.ErrExist) {
				continue // somebody else made it just now
			}
		}
		if err != nil {
			return nil, named("lock", name, err)
		}
		if err := filelock.Try(f, how); err != nil {
			holder := make([]byte, maxOwner)
			n, _ := f.ReadAt(holder, 0)
			f.Close()
			if errors.Is(err, filelock.ErrHeld) {
				return nil, &fsx.LockedError{Name: name, Owner: strings.TrimSpace(string(holder[:n]))}
			}
			return nil, named("lock", name, err)
		}
		// A lock on a file that no longer has the name excludes nobody.
		there, err1 := d.root.Lstat(name)
		opened, err2 := f.Stat()
		if err1 == nil && err2 == nil && os.SameFile(there, opened) {
			return f, nil
		}
		f.Close()
	}
	return nil, named("lock", name, fmt.Errorf("%w: the file changed %d times", fsx.ErrLocked, attempts))
}

// held is a lock. The end of the open files is the end of the lock.
type held struct {
	f         *os.File
	folder    *os.File // nil if folders cannot be locked
	exclusive bool
}

func (h *held) Close() error {
	if h.exclusive {
		_ = h.f.Truncate(0) // the text is for others while we hold it
	}
	// A child that another goroutine has just forked shares the open files until it executes its program.
	// Closing alone would leave them locked for that long.
	if h.folder != nil {
		_ = filelock.Unlock(h.folder)
		_ = h.folder.Close()
	}
	_ = filelock.Unlock(h.f)
	return h.f.Close()
}

// control runs a system call on an open file, again while signals interrupt it.
func control(f *os.File, call func(fd int) error) error {
	conn, err := f.SyscallConn()
	if err != nil {
		return err
	}
	var result error
	err = conn.Control(func(fd uintptr) {
		for {
			if result = call(int(fd)); result != syscall.EINTR {
				return
			}
		}
	})
	if err != nil {
		return fs.ErrClosed // its only cause
	}
	return result
}
