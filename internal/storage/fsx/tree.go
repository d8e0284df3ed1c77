package fsx

import (
	"bytes"
	"errors"
	"io/fs"
	"path"
)

// FilesBelow calls visit for each file below a folder, in the order of [Dir.ReadDir]. It passes over the folders that
// it cannot list, and returns their errors. A missing folder is empty.
func (d Dir) FilesBelow(folder string, visit func(name string)) error {
	entries, err := d.ReadDir(folder)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, e := range entries {
		if name := folder + "/" + e.Name; e.Dir {
			err = errors.Join(err, d.FilesBelow(name, visit))
		} else {
			visit(name)
		}
	}
	return err
}

// RemoveTree deletes a file, or a folder with everything in it, including temporary names. It follows no link, and
// syncs nothing. A missing name is no error.
func RemoveTree(disk Disk, name string) error {
	info, err := disk.Stat(name)
	if err == nil && info.Dir {
		var entries []Entry
		entries, err = disk.ReadDir(name)
		for _, e := range entries {
			if err := RemoveTree(disk, path.Join(name, e.Name)); err != nil {
				return err
			}
		}
	}
	if err == nil {
		err = disk.Remove(name)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// CopyTree copies what is in a folder durably to another disk, where that folder exists. If the folder with the path
// leaveEmpty is below it, the copy of that one stays empty.
func CopyTree(to, from Disk, folder, leaveEmpty string) error {
	list, err := from.ReadDir(folder)
	if err != nil || folder == leaveEmpty {
		return err
	}
	for _, e := range list {
		name := path.Join(folder, e.Name)
		info, err := from.Stat(name)
		if err != nil {
			return err
		}
		if !info.Dir {
			err = copySparse(to, from, name, info)
		} else if err = to.Mkdir(name, info.Private); err == nil {
			err = CopyTree(to, from, name, leaveEmpty)
		}
		if err != nil {
			return err
		}
	}
	return to.SyncDir(folder)
}

// copySparse copies a file and leaves holes where it has long runs of zeros.
func copySparse(to, from Disk, name string, info Info) (err error) {
	src, err := from.Open(name, Read)
	if err != nil {
		return err
	}
	defer src.Close()
	mode := Create
	if info.Private {
		mode = CreatePrivate
	}
	dst, err := to.Open(name, mode)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, dst.Close()) }()
	const chunkSize = 64 << 10
	buf := make([]byte, min(chunkSize, info.Size))
	for off := NextData(src, 0); off < info.Size; off = NextData(src, off+chunkSize) {
		p := buf[:min(chunkSize, info.Size-off)]
		if _, err := src.ReadAt(p, off); err != nil {
			return err
		}
		if bytes.Count(p, []byte{0}) == len(p) {
			continue
		}
		if _, err := dst.WriteAt(p, off); err != nil {
			return err
		}
	}
	if err := dst.Truncate(info.Size); err != nil {
		return err
	}
	return dst.Sync()
}
