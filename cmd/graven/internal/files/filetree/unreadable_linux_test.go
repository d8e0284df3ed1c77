package filetree

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"testing"

	"golang.org/x/sys/unix"
)

func TestDeleteKeepsUnreadablePaths(t *testing.T) {
	dir := numberedFiles(t, 2)
	file, folder := filepath.Join(dir, "0000"), filepath.Join(dir, "folder")
	err := errors.Join(os.Chmod(filepath.Dir(dir), 0o755), os.Chmod(dir, 0o755), os.Chmod(filepath.Join(dir, "0001"), 0o644), os.Chmod(file, 0), os.Mkdir(folder, 0))
	if err != nil {
		t.Fatal(err)
	}
	if os.Getuid() == 0 { // root reads everything, so this thread accesses files as another user
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		_ = unix.Setfsuid(65534)
		defer func() { _ = unix.Setfsuid(0) }()
	}
	_, open := os.ReadFile(file)
	if _, err := os.ReadDir(dir); err != nil || open == nil {
		t.Skip("cannot make a file unreadable in a readable folder")
	}
	v := &memoryVault{values: map[string][]byte{"t/0000": nil, "t/folder/x": nil, "t/gone": nil}}
	r, skipped := importInto(t, v, dir, ImportOptions{Prefix: "t/", Delete: true})
	if r.Failed != 2 || !slices.Equal(skipped, []string{"folder: permission denied", "0000: permission denied"}) {
		t.Errorf("%+v, skipped %q", r, skipped)
	}
	if keys := slices.Sorted(maps.Keys(v.values)); !slices.Equal(keys, []string{"t/0000", "t/0001", "t/folder/x"}) {
		t.Errorf("keys %q", keys)
	}
}
