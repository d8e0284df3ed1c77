//go:build linux || darwin || freebsd

package osfs

import (
	"os"
	"syscall"
	"testing"
)

// A forked child has copies of all descriptors until it executes its program.
func TestLockEndsDespiteCopiedDescriptors(t *testing.T) {
	d, err := Open(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	for range 2 {
		lock, err := d.Lock("lock", "owner")
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range []*os.File{lock.(*held).f, lock.(*held).folder} {
			fd, err := syscall.Dup(int(f.Fd()))
			if err != nil {
				t.Fatal(err)
			}
			defer syscall.Close(fd)
		}
		if err := lock.Close(); err != nil {
			t.Fatal(err)
		}
	}
}
