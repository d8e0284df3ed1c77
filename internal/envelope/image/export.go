//go:build linux || darwin || freebsd

package image

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"

	"graven/internal/storage/fsx"
	"graven/internal/storage/fsx/osfs"
)

// staging is the folder inside the target that holds an export until it is complete. It is
// not next to the target, because the target may be a mount point.
const staging = "incomplete-export"

// Export copies an image to an ordinary store folder, durably. The folder must be missing or
// empty; otherwise the error matches fsx.ErrNotEmpty. Nothing may change the image meanwhile,
// so an image whose store is open for writing is refused with fsx.ErrLocked.
//
// The folder becomes a store only when the copy is complete. A failed copy is removed, and
// a crash leaves it in the subfolder "incomplete-export".
func Export(d *Disk, folder string) error {
	d.mu.RLock()
	busy := d.writers > 0
	d.mu.RUnlock()
	if busy {
		return named("export to", folder, fmt.Errorf("%w: close the store in the image first", fsx.ErrLocked))
	}
	if err := makeFolder(filepath.Clean(folder)); err != nil {
		return err
	}
	target, err := osfs.Open(folder)
	if err != nil {
		return err
	}
	return named("export to", folder, errors.Join(export(d, target), target.Close()))
}

// makeFolder makes a folder and its missing parents, durably.
func makeFolder(name string) error {
	if _, err := os.Stat(name); !errors.Is(err, fs.ErrNotExist) || name == filepath.Dir(name) {
		return err
	}
	if err := makeFolder(filepath.Dir(name)); err != nil {
		return err
	}
	if err := os.Mkdir(name, 0o755); err != nil {
		return err
	}
	return syncFolder(filepath.Dir(name))
}

func export(from, to fsx.Disk) error {
	found, err := to.ReadDir(".")
	if err != nil {
		return err
	}
	if slices.ContainsFunc(found, func(e fsx.Entry) bool { return e.Name == staging }) {
		return fmt.Errorf("%w: it holds an export that is running or was interrupted; choose another folder", fsx.ErrNotEmpty)
	}
	if len(found) > 0 {
		return fmt.Errorf("%w: it holds %q; choose a new or empty folder", fsx.ErrNotEmpty, found[0].Name)
	}
	top, err := from.ReadDir(".")
	if err != nil {
		return err
	}
	if err := to.Mkdir(staging, true); err != nil {
		return err
	}
	if err := copyFolder(from, fsx.Under(to, staging), "."); err != nil {
		return errors.Join(err, removeAll(to, staging))
	}
	// A folder is a store once it has "vaults", so that name moves last.
	if i := slices.IndexFunc(top, func(e fsx.Entry) bool { return e.Name == "vaults" }); i >= 0 {
		vaults := top[i]
		top = append(slices.Delete(top, i, i+1), vaults)
	}
	for _, e := range top {
		if err := to.Rename(path.Join(staging, e.Name), e.Name); err != nil {
			return err
		}
		if err := to.SyncDir("."); err != nil {
			return err
		}
	}
	if err := to.Remove(staging); err != nil {
		return err
	}
	return to.SyncDir(".")
}

func copyFolder(from, to fsx.Disk, folder string) error {
	list, err := from.ReadDir(folder)
	if err != nil {
		return err
	}
	for _, e := range list {
		name := path.Join(folder, e.Name)
		info, err := from.Stat(name)
		if err != nil {
			return err
		}
		if !info.Dir {
			err = copyFile(from, to, name, info)
		} else if err = to.Mkdir(name, info.Private); err == nil {
			err = copyFolder(from, to, name)
		}
		if err != nil {
			return err
		}
	}
	return to.SyncDir(folder)
}

// copyFile copies a file and leaves holes where it has long runs of zeros.
func copyFile(from, to fsx.Disk, name string, info fsx.Info) (err error) {
	src, err := from.Open(name, fsx.Read)
	if err != nil {
		return err
	}
	defer src.Close()
	mode := fsx.Create
	if info.Private {
		mode = fsx.CreatePrivate
	}
	dst, err := to.Open(name, mode)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, dst.Close()) }()
	buf := make([]byte, min(chunkSize, info.Size))
	for off := fsx.NextData(src, 0); off < info.Size; off = fsx.NextData(src, off+chunkSize) {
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

func removeAll(d fsx.Disk, name string) error {
	list, _ := d.ReadDir(name) // it fails for a file; Remove reports any other problem
	for _, e := range list {
		if err := removeAll(d, path.Join(name, e.Name)); err != nil {
			return err
		}
	}
	return d.Remove(name)
}
