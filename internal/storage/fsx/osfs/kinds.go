//go:build linux || darwin || freebsd || windows

package osfs

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"runtime"
	"syscall"

	"graven/internal/storage/fsx"
	"graven/internal/util/owner"
)

var (
	_ fsx.Linkless     = (*Disk)(nil)
	_ fsx.CopyOnWriter = (*Disk)(nil)
)

// kind is what is known about a file system from its type.
type kind struct {
	links       bool  // it has hard links; false if the type does not tell
	copyOnWrite bool  // see fsx.CopyOnWriter
	free        int64 // bytes; only if copyOnWrite
}

// kindAt describes the file system of a folder.
func (d *Disk) kindAt(folder string) (kind, error) {
	if err := checkName("statfs", folder); err != nil {
		return kind{}, err
	}
	f, err := d.openFolder(folder)
	if err != nil {
		return kind{}, named("statfs", folder, err)
	}
	defer f.Close()
	k, err := kindOf(f)
	return k, named("statfs", folder, err)
}

// CopyOnWrite implements fsx.CopyOnWriter. It recognizes btrfs and XFS.
func (d *Disk) CopyOnWrite(folder string) (copies bool, free int64, err error) {
	k, err := d.kindAt(folder)
	return k.copyOnWrite, k.free, err
}

// direct reports whether this process changes names itself, not through a keeper.
func (d *Disk) direct() bool {
	_, own := d.names.(owner.Folder)
	return own
}

// MayDispose implements [fsx.Guarded].
func (d *Disk) MayDispose() error {
	if keeper, is := d.names.(fsx.Guarded); is {
		return keeper.MayDispose()
	}
	return nil
}

// errNotPermitted is EPERM on Unix. On Windows it is ERROR_INVALID_FUNCTION, with which FAT refuses a link.
const errNotPermitted = syscall.Errno(1)

// linkFailure marks an error of link(2) that means that the file system has no hard
// links. A keeper's EPERM is a refusal by its rules, and is left as it is.
func (d *Disk) linkFailure(err error) error {
	var link *os.LinkError
	if d.direct() && errors.As(err, &link) && (link.Err == errNotPermitted || errors.Is(link.Err, errors.ErrUnsupported)) {
		return &noLinksError{link.Err}
	}
	return err
}

// noLinksError matches both fsx.ErrNoLinks and the system's error.
type noLinksError struct{ cause error }

func (e *noLinksError) Error() string {
	return e.cause.Error() + " (" + fsx.ErrNoLinks.Error() + ")"
}

func (e *noLinksError) Unwrap() []error { return []error{fsx.ErrNoLinks, e.cause} }

// HasLinks implements fsx.Linkless. If the type of the file system does not tell, it
// tries. A crash may then leave a hidden second name, which the next call removes.
//
// Callers ask this to learn whether the disk can be trusted after a power cut. On Windows no disk
// can, because folders are not synced, so the answer there is false even where Link works.
func (d *Disk) HasLinks(name string) bool {
	if runtime.GOOS == "windows" {
		return false
	}
	folder := path.Dir(name)
	if k, err := d.kindAt(folder); !d.direct() || err == nil && k.links {
		return true
	}
	d.naming.Lock()
	defer d.naming.Unlock()
	probe := path.Join(folder, ".link-test")
	_ = d.Remove(probe) // usually there is none
	err := d.Link(name, probe)
	if err == nil {
		_ = d.Remove(probe) // a name that stays does no harm
	}
	return !errors.Is(err, fsx.ErrNoLinks)
}

// RenameNew implements fsx.Linkless. Where the system cannot refuse to replace a file,
// it looks at the name and then renames. Nothing of Graven comes between the two steps:
// a mutex keeps out this process, and the caller's lock keeps out other processes.
func (d *Disk) RenameNew(old, new string) error {
	if err := errors.Join(checkEntry("rename", old), checkEntry("rename", new)); err != nil {
		return err
	}
	d.naming.Lock()
	defer d.naming.Unlock()
	err := errors.ErrUnsupported
	if d.direct() {
		err = d.renameNoReplace(old, new)
	}
	if errors.Is(err, errors.ErrUnsupported) {
		err = d.renameIfFree(old, new)
	}
	return named("rename", old+" to "+new, err)
}

func (d *Disk) renameIfFree(old, new string) error {
	_, err := d.root.Lstat(new)
	if err == nil {
		return syscall.EEXIST
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return d.rename(old, new)
}
