package replace

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func text(s string) func(io.Writer) error {
	return func(w io.Writer) error {
		_, err := io.WriteString(w, s)
		return err
	}
}

func TestNarrow(t *testing.T) {
	for _, c := range [][3]fs.FileMode{ // wanted, old, result
		{0o644, 0o600, 0o600},
		{0o600, 0o644, 0o600},
		{0o755, 0o644, 0o755},
		{0o755, 0o600, 0o600},
		{0o711, 0o600, 0o600},
		{0o644, 0o444, 0o444},
		{0o700, 0o644, 0o700},
	} {
		if got := Narrow(c[0], c[1]); got != c[2] {
			t.Errorf("Narrow(%04o, %04o) = %04o, want %04o", c[0], c[1], got, c[2])
		}
	}
	for old, want := range map[fs.FileMode]fs.FileMode{0o640: 0o600, 0o604: 0o600, 0o664: 0o644} {
		if got := old & withoutGroup(old); got != want {
			t.Errorf("%04o under another group is %04o, want %04o", old, got, want)
		}
	}
}

func TestFileIsNeverWider(t *testing.T) {
	for _, old := range []fs.FileMode{0o600, 0o400, 0o640, 0o755, 0o755 | fs.ModeSetuid} {
		dir := t.TempDir()
		path := filepath.Join(dir, "f")
		must(t, os.WriteFile(path, nil, 0o600))
		if os.Getuid() == 0 {
			_ = os.Chown(path, 1234, 5678) // a user namespace may not have these ids
		}
		must(t, os.Chmod(path, old))
		before, err := os.Stat(path)
		must(t, err)
		_, err = File(Path(dir), "f", Options{}, func(w io.Writer) error {
			temp, err := w.(*os.File).Stat()
			if err == nil && temp.Mode()&^(old&0o600) != 0 {
				t.Errorf("the temporary file for %v has the mode %v", old, temp.Mode())
			}
			return err
		})
		must(t, err)
		after, err := os.Stat(path)
		must(t, err)
		was, is := before.Sys().(*syscall.Stat_t), after.Sys().(*syscall.Stat_t)
		if after.Mode() != old.Perm() || was.Uid != is.Uid || was.Gid != is.Gid {
			t.Errorf("%v %d:%d became %v %d:%d", old, was.Uid, was.Gid, after.Mode(), is.Uid, is.Gid)
		}
	}
}

func TestFailedWriteLeavesOldFile(t *testing.T) {
	dir := t.TempDir()
	_, err := File(Path(dir), "f", Options{Sync: true}, text("old"))
	must(t, err)
	if _, err := File(Path(dir), "f", Options{}, func(io.Writer) error { return io.ErrUnexpectedEOF }); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("got %v", err)
	}
	entries, err1 := os.ReadDir(dir)
	got, err2 := os.ReadFile(filepath.Join(dir, "f"))
	must(t, err1, err2)
	if len(entries) != 1 || string(got) != "old" {
		t.Errorf("the folder has %v, the file %q", entries, got)
	}
}
