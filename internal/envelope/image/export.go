//go:build linux || darwin || freebsd

package image

import (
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
	if err := fsx.CopyTree(fsx.Under(to, staging), from, ".", ""); err != nil {
		return errors.Join(err, fsx.RemoveTree(to, staging))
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
