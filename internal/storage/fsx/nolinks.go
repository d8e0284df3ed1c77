package fsx

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
)

// ErrNoLinks is returned by Disk.Link on a file system without hard links, such as
// exFAT, FAT and some network shares.
var ErrNoLinks = errors.New("the file system has no hard links")

// Linkless is implemented by disks that may lack hard links. A [Dir] then publishes
// by renaming, and copies a file that needs a second name. It never publishes a
// private file that way: such file systems cannot keep a key private, and have no
// journal that protects the record of what the key has signed.
type Linkless interface {
	// HasLinks reports whether the existing file name can be given a second name. It
	// reports true unless the file system is known to refuse. The caller must hold the
	// disk's exclusive lock.
	HasLinks(name string) bool
	// RenameNew is Rename that returns fs.ErrExist instead of replacing a file. The
	// caller must hold the disk's exclusive lock.
	RenameNew(old, new string) error
}

// HasLinks calls [Linkless.HasLinks]. Other disks have hard links.
func HasLinks(d Disk, name string) bool {
	l, ok := d.(Linkless)
	return !ok || l.HasLinks(name)
}

// renameNew calls [Linkless.RenameNew]. Other disks return ErrNoLinks.
func renameNew(d Disk, old, new string) error {
	l, ok := d.(Linkless)
	if !ok {
		return pairError("link", old, new, ErrNoLinks)
	}
	return l.RenameNew(old, new)
}

// HasLinks implements Linkless.
func (u under) HasLinks(name string) bool {
	name, err := u.entry("link", name)
	return err != nil || HasLinks(u.disk, name)
}

// RenameNew implements Linkless.
func (u under) RenameNew(old, new string) error {
	old, err := u.entry("rename", old)
	new, err2 := u.entry("rename", new)
	if err := errors.Join(err, err2); err != nil {
		return err
	}
	return renameNew(u.disk, old, new)
}

// HasLinks implements Linkless. It is not counted as a call.
func (f *Faults) HasLinks(name string) bool { return HasLinks(f.disk, name) }

// RenameNew implements Linkless. It is counted as a "rename".
func (f *Faults) RenameNew(old, new string) error {
	if err := f.ask("rename", new, 0, 0); err != nil {
		return err
	}
	return renameNew(f.disk, old, new)
}

// publishByRename gives a synced temporary file its published name, after Link has failed
// with linkErr. A crash leaves the complete file under one of the two names.
func (d Dir) publishByRename(temp, name string, linkErr error) error {
	if d.book.rules.private(name) {
		return fmt.Errorf("%w; a signing key cannot be kept on such a disk; use a file system such as ext4, XFS or btrfs", linkErr)
	}
	return renameNew(d.disk, temp, name)
}

// publishCopy publishes a copy of the file from under the name to. A crash leaves what
// it leaves of any Publish, and never changes from.
func (d Dir) publishCopy(from, to string) error {
	source, err := d.disk.Open(from, Read)
	if err != nil {
		return err
	}
	defer source.Close()
	size, err := source.Size()
	if err != nil {
		return err
	}
	return d.publish(to, func(f File) error {
		want, got := sha256.New(), sha256.New()
		if _, err := io.CopyN(io.MultiWriter(&fileWriter{f: f}, want), io.NewSectionReader(source, 0, size), size); err != nil {
			return fmt.Errorf("copy %s to %s: %w", from, to, err)
		}
		// The caller has verified the source and is about to remove it, so verify the copy too.
		if _, err := io.Copy(got, io.NewSectionReader(f, 0, size)); err != nil {
			return err
		}
		if !bytes.Equal(got.Sum(nil), want.Sum(nil)) {
			return fmt.Errorf("copy %s to %s: %w: the copy reads back differently", from, to, ErrIO)
		}
		return nil
	})
}
