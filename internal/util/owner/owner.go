//go:build unix || windows

// Package owner keeps root from locking a user out of their own store.
//
// After [Keep], whatever root creates in a folder of the store's owner belongs to that user. That covers the store and
// the backups which its service writes too. The folders of other users are left as they are, because giving them a new
// file could give them a key.
//
// A change of owner can fail, as on an NFS export that maps root to nobody. The file then keeps the owner that it got.
package owner

import (
	"cmp"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"graven/internal/util/platform"
)

// users has the ids of the owners that [Keep] has found. Like the umask, it applies to the whole process.
var users sync.Map

// Keep has no effect unless the process runs as root, and the store's folder exists and belongs to another user.
func Keep(store string) {
	info, err := os.Stat(store)
	if err != nil || os.Geteuid() != 0 {
		return
	}
	if uid, _, ok := platform.Owner(info); ok && uid != 0 {
		users.Store(uid, true)
	}
}

// Folder is an [os.Root] whose new files and folders get its owner, if that is a store's.
type Folder struct {
	*os.Root
	uid, gid int // uid is 0 if nothing changes owner
}

// In returns the folder of a root.
func In(root *os.Root) Folder {
	f := Folder{Root: root}
	if os.Geteuid() != 0 {
		return f
	}
	if info, err := root.Stat("."); err == nil {
		uid, gid, _ := platform.Owner(info)
		if _, kept := users.Load(uid); kept {
			f.uid, f.gid = uid, gid
		}
	}
	return f
}

// OpenFile changes the owner only of a file that it is sure to have created. Any other may be a link to one of root's.
func (f Folder) OpenFile(name string, flag int, perm fs.FileMode) (*os.File, error) {
	file, err := f.Root.OpenFile(name, flag, perm)
	if err == nil && f.uid != 0 && flag&os.O_EXCL != 0 {
		_ = file.Chown(f.uid, f.gid)
	}
	return file, err
}

// Give does for a file what [Folder.OpenFile] does. The caller must have created it, under the name that it has.
func Give(file *os.File) {
	if root, err := os.OpenRoot(filepath.Dir(file.Name())); err == nil {
		defer root.Close()
		if f := In(root); f.uid != 0 {
			_ = file.Chown(f.uid, f.gid)
		}
	}
}

// Mkdir is [os.Root.Mkdir].
func (f Folder) Mkdir(name string, perm fs.FileMode) error {
	if err := f.Root.Mkdir(name, perm); err != nil || f.uid == 0 {
		return err
	}
	if dir, err := f.Root.OpenFile(name, os.O_RDONLY|platform.OnlyDirectory, 0); err == nil {
		_ = dir.Chown(f.uid, f.gid)
		_ = dir.Close() // it was only read
	}
	return nil
}

// Mkdir is [os.Mkdir] in the [Folder] that contains the path.
func Mkdir(path string, perm fs.FileMode) error {
	parent, name := split(path)
	if root, err := os.OpenRoot(parent); err == nil {
		defer root.Close()
		if f := In(root); f.uid != 0 && f.Mkdir(name, perm) == nil {
			return nil
		}
	}
	return os.Mkdir(path, perm) // its error has the whole path
}

// MkdirAll is [os.MkdirAll] with [Mkdir].
func MkdirAll(path string, perm fs.FileMode) error {
	if parent, name := split(path); os.Geteuid() == 0 && name != "" && name != "." {
		if _, err := os.Lstat(path); err != nil && MkdirAll(parent, perm) == nil {
			_ = Mkdir(path, perm) // the call below reports a failure
		}
	}
	return os.MkdirAll(path, perm)
}

// split does not clean the path, because ".." may follow a link.
func split(path string) (parent, name string) {
	parent, name = filepath.Split(strings.TrimRight(path, "/"))
	return cmp.Or(parent, "."), name
}
