//go:build linux || darwin || freebsd

package osfs_test

import (
	"errors"
	"io/fs"
	"os"
	"syscall"
	"testing"

	"graven/internal/storage/fsx"
	"graven/internal/storage/fsx/osfs"
	"graven/internal/testkit/fsxtest"
)

// refusingLinks stands for a keeper whose rules refuse a link.
type refusingLinks struct{ *os.Root }

func (refusingLinks) Link(old, new string) error {
	return &os.LinkError{Op: "link", Old: old, New: new, Err: syscall.EPERM}
}

// openThrough returns a disk that cannot call renameat2, because another process changes its names.
func openThrough(t *testing.T) *osfs.Disk {
	t.Helper()
	folder := t.TempDir()
	root, err := os.OpenRoot(folder)
	check(t, err)
	d, err := osfs.OpenThrough(folder, refusingLinks{root})
	check(t, err)
	t.Cleanup(func() { check(t, errors.Join(d.Close(), root.Close())) })
	return d
}

func TestRenameNew(t *testing.T) {
	for name, d := range map[string]*osfs.Disk{"system": openDisk(t, t.TempDir()), "two steps": openThrough(t)} {
		check(t, d.Mkdir("dir", false))
		fsxtest.Put(t, d, "a", "A")
		fsxtest.Put(t, d, "dir/b", "B")
		for _, c := range []struct {
			old, new string
			want     error
		}{
			{"a", "dir/b", fs.ErrExist},
			{"a", "dir", fs.ErrExist},
			{"none", "c", fs.ErrNotExist},
			{"a", "../c", fs.ErrInvalid},
			{"a", "dir/c", nil},
		} {
			if err := d.RenameNew(c.old, c.new); !errors.Is(err, c.want) {
				t.Errorf("%s: %s to %s: got %v, expected %v", name, c.old, c.new, err, c.want)
			}
		}
		if got := fsxtest.Get(t, d, "dir/c") + fsxtest.Get(t, d, "dir/b"); got != "AB" {
			t.Errorf("%s: the files hold %q", name, got)
		}
	}
}

// TestKeeperRefusalIsFinal checks that a link which a keeper refuses is not replaced by a rename.
func TestKeeperRefusalIsFinal(t *testing.T) {
	err := fsx.NewDir(openThrough(t), fsx.VaultRules()).PublishBytes("tile/0/000", nil)
	if !errors.Is(err, fs.ErrPermission) || errors.Is(err, fsx.ErrNoLinks) {
		t.Errorf("got %v, expected a permission error", err)
	}
}
