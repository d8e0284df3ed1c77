package scrub_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"graven/internal/storage/fsx"
	"graven/internal/storage/fsx/osfs"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

// strangers are what may stand where a file of a vault is wanted, on a real disk. Each
// takes the file's place; aside is where the file itself has been put.
var strangers = []struct {
	what string
	put  func(file, aside string) error
}{
	{"a link to itself as it was", func(file, aside string) error { return os.Symlink(aside, file) }},
	{"a link to another file", func(file, _ string) error {
		return os.Symlink(filepath.Join(filepath.Dir(file), "../README.txt"), file)
	}},
	{"a link in a circle", func(file, _ string) error { return os.Symlink(filepath.Base(file), file) }},
	{"a link to nothing", func(file, _ string) error { return os.Symlink("nothing", file) }},
	{"a pipe", func(file, _ string) error { return syscall.Mkfifo(file, 0o600) }},
	{"a socket", func(file, _ string) error { return syscall.Mknod(file, syscall.S_IFSOCK|0o600, 0) }},
	{"a folder", func(file, _ string) error { return os.Mkdir(file, 0o700) }},
	{"a device that never ends", func(file, _ string) error { return syscall.Mknod(file, syscall.S_IFCHR|0o600, 1<<8|5) }},
}

// spread writes a disk in memory into a folder.
func spread(t testing.TB, mem fsx.Disk, folder string) {
	t.Helper()
	for _, file := range vaulttest.Walk(t, mem, ".") {
		to, mode := filepath.Join(folder, file), fs.FileMode(0o644)
		if info, err := mem.Stat(file); err != nil {
			t.Fatal(err)
		} else if info.Private {
			mode = 0o600
		}
		if err := errors.Join(os.MkdirAll(filepath.Dir(to), 0o700), os.WriteFile(to, vaulttest.ReadAll(mem, file), mode)); err != nil {
			t.Fatal(err)
		}
	}
}

// TestNotTheFile puts something else into the place of each file of a vault on a real
// disk. It ends as in TestRot, and it ends: whoever waits for a pipe or reads a
// device to its end is named.
func TestNotTheFile(t *testing.T) {
	tally.FromCI(t)
	const limit = time.Minute
	step := tally.RareCases(29, 3, 1, 1)
	tried, cases, sums := 0, 0, map[string]int{}
	for _, killed := range []bool{false, true} {
		mem, want := smallStory(t, 1, killed)
		for _, file := range vaulttest.Walk(t, mem, "vaults/main") {
			for _, s := range strangers {
				if tried++; !tally.Chosen(tried, step) {
					continue
				}
				folder, aside := t.TempDir(), filepath.Join(t.TempDir(), "aside")
				spread(t, mem, folder)
				path := filepath.Join(folder, file)
				if err := os.Rename(path, aside); err != nil {
					t.Fatal(err)
				}
				if err := s.put(path, aside); errors.Is(err, fs.ErrPermission) && strings.Contains(s.what, "device") {
					tally.SkipCheck(t, "only root can make a device file")
					continue
				} else if err != nil {
					t.Fatal(err)
				}
				disk, err := osfs.Open(folder)
				if err != nil {
					t.Fatal(err)
				}
				reader := tried%2 == 0
				var ending string
				done := make(chan error, 1)
				go func() {
					var err error
					ending, err = endingOf(&want, disk, s.what, string(vaulttest.ReadAll(mem, file)), reader, file)
					done <- err
				}()
				select {
				case err = <-done:
				case <-time.After(limit):
					t.Fatalf("killed %v, read first %v: with %s in the place of %s it hangs", killed, reader, s.what, file)
				}
				if cases++; err != nil {
					t.Errorf("killed %v, read first %v: %s is %s: %s: %v", killed, reader, file, s.what, ending, err)
				}
				sums[ending]++
				if err := disk.Close(); err != nil {
					t.Fatal(err)
				}
			}
		}
	}
	t.Logf("%v", sums)
	tally.Add(t, tally.Exchanges, cases)
}
