// Package replace writes a file under a name that may already be in use.
//
// [File] writes to a temporary file in the same folder and renames it, so the name never holds half
// a file. A rename discards the old file's permissions, so File carries them over: nobody can read
// or write the new file, or the temporary one, who could not read or write the old one.
//
// [Names] finds out whether the disk takes a name for another one, as disks that ignore case or
// Unicode normalisation do.
//
//	_, err := replace.File(replace.Path("out"), "report.pdf", replace.Options{}, func(w io.Writer) error {
//		_, err := w.Write(report)
//		return err
//	})
package replace

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"

	"graven/internal/util/oserr"
	"graven/internal/util/private"
)

// Dir is a folder. Both [*os.Root] and [Path] implement it.
type Dir interface {
	Name() string
	Lstat(name string) (fs.FileInfo, error)
	OpenFile(name string, flag int, perm fs.FileMode) (*os.File, error)
	Mkdir(name string, perm fs.FileMode) error
	Rename(from, to string) error
	Remove(name string) error
}

// Path is a folder named by its path; "" is the working directory. Unlike [os.Root], it needs no
// permission to list the folder.
type Path string

// Name returns the path.
func (p Path) Name() string { return string(p) }

// Lstat is [os.Lstat] in the folder.
func (p Path) Lstat(name string) (fs.FileInfo, error) { return os.Lstat(pathOf(p, name)) }

// OpenFile is [os.OpenFile] in the folder.
func (p Path) OpenFile(name string, flag int, perm fs.FileMode) (*os.File, error) {
	return os.OpenFile(pathOf(p, name), flag, perm)
}

// Mkdir is [os.Mkdir] in the folder.
func (p Path) Mkdir(name string, perm fs.FileMode) error { return os.Mkdir(pathOf(p, name), perm) }

// Rename is [os.Rename] in the folder.
func (p Path) Rename(from, to string) error { return os.Rename(pathOf(p, from), pathOf(p, to)) }

// Remove is [os.Remove] in the folder.
func (p Path) Remove(name string) error { return os.Remove(pathOf(p, name)) }

// pathOf joins without cleaning, because "link/.." is not the folder that holds the link.
func pathOf(dir Dir, name string) string {
	base := dir.Name()
	if base == "" || os.IsPathSeparator(base[len(base)-1]) {
		return base + name
	}
	return base + string(filepath.Separator) + name
}

// Options are the optional parts of [File].
type Options struct {
	// Mode, if set, holds the permission bits for the file, regardless of the umask. If a file is
	// replaced, they are limited as by [Narrow].
	Mode *fs.FileMode
	// Private makes a new file readable only by its owner, if Mode is not set.
	Private bool
	// LinkTarget takes the permissions to keep from the target of a symbolic link at the name. The
	// link itself is always replaced, never followed.
	LinkTarget bool
	// Sync makes the contents durable before the rename.
	Sync bool
}

// File creates or replaces the file name in dir with what write writes, and returns the permissions
// that it got. On an error the name is left as it was.
//
// A replaced file keeps its permission bits, owner, group and, on Linux and Windows, its access control list, as
// far as the process may set them. Where it may not, the permissions are reduced.
func File(dir Dir, name string, o Options, write func(io.Writer) error) (fs.FileMode, error) {
	old, err := dir.Lstat(name)
	if err == nil && old.Mode()&fs.ModeSymlink != 0 && o.LinkTarget {
		old, err = os.Stat(pathOf(dir, name))
	}
	if err != nil || !old.Mode().IsRegular() {
		old = nil
	}
	// Permissions are checked when a file is opened, so the file must be private from its creation.
	first := fs.FileMode(0o666)
	switch {
	case old != nil:
		first = old.Mode().Perm() & 0o600
	case o.Mode != nil:
		first = o.Mode.Perm() & 0o600
	case o.Private:
		first = 0o600
	}
	var f *os.File
	temp, err := beside(name, func(temp string) (err error) {
		// Windows ignores the mode. A new file that is not to be private gets its folder's access list there.
		if runtime.GOOS == "windows" && (old != nil || o.Mode == nil && o.Private || o.Mode != nil && *o.Mode&0o077 == 0) {
			f, err = private.Create(dir, temp)
		} else {
			f, err = dir.OpenFile(temp, os.O_CREATE|os.O_EXCL|os.O_WRONLY, first)
		}
		return err
	})
	if err != nil {
		return 0, renamed(err, pathOf(dir, name))
	}
	var mode fs.FileMode
	if err = write(f); err == nil {
		mode, err = setPermissions(f, old, pathOf(dir, name), o.Mode)
	}
	if err == nil && o.Sync {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err == nil {
		err = renamed(oserr.RetryRename(func() error { return dir.Rename(temp, name) }), pathOf(dir, name))
	}
	if err != nil {
		return 0, errors.Join(err, dir.Remove(temp))
	}
	return mode, nil
}

// Symlink makes name a symbolic link to target. It replaces a file or link of that name in one step.
func Symlink(dir *os.Root, target, name string) error {
	temp, err := beside(name, func(temp string) error { return dir.Symlink(target, temp) })
	if err != nil {
		return renamed(err, pathOf(dir, name))
	}
	if err := dir.Rename(temp, name); err != nil {
		return errors.Join(renamed(err, pathOf(dir, name)), dir.Remove(temp))
	}
	return nil
}

// beside calls create with temporary names in the folder of name until one is free.
func beside(name string, create func(temp string) error) (string, error) {
	for n := 0; ; n++ {
		temp := filepath.Join(filepath.Dir(name), fmt.Sprintf(".graven-%d-%d.part", os.Getpid(), n))
		if err := create(temp); !errors.Is(err, fs.ErrExist) || n == 100 {
			return temp, err
		}
	}
}

// renamed puts path into an error in place of the temporary name, which means nothing to a user.
func renamed(err error, path string) error {
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		return &fs.PathError{Op: e.Op, Path: path, Err: e.Err}
	}
	if e, ok := errors.AsType[*os.LinkError](err); ok {
		return &fs.PathError{Op: "create", Path: path, Err: e.Err}
	}
	return err
}
