package main

import (
	"debug/elf"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"graven/internal/testkit/tally"
)

// imageUser is the user and the group of deploy/Dockerfile.
const imageUser = 65532

// imageRoot builds a directory like the container image: the program, one input
// file, and /store as the only place that imageUser can write.
func imageRoot(t *testing.T) string {
	t.Helper()
	program, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	binary, err := elf.Open(program)
	if err != nil {
		t.Fatal(err)
	}
	defer binary.Close()
	if os.Geteuid() != 0 || binary.Section(".interp") != nil {
		t.Skip("imitating the container image requires root and a static binary (CGO_ENABLED=0)")
	}
	content, err := os.ReadFile(program)
	if err != nil {
		t.Fatal(err)
	}
	root := t.TempDir()
	in := func(name string) string { return filepath.Join(root, name) }
	err = errors.Join(
		os.WriteFile(in("graven"), content, 0o755),
		os.Mkdir(in("input"), 0o755),
		os.WriteFile(in("input/notes.txt"), []byte("some notes\n"), 0o644),
		os.Mkdir(in("store"), 0o755),
	)
	for _, name := range []string{".", "graven", "input", "input/notes.txt"} {
		err = errors.Join(err, os.Chmod(in(name), 0o755)) // whatever the umask is
	}
	if err := errors.Join(err, os.Chown(in("store"), imageUser, imageUser)); err != nil {
		t.Fatal(err)
	}
	return root
}

// TestImageTemporaryFiles runs commands that need temporary files with only the
// environment and the directories of the container image.
func TestImageTemporaryFiles(t *testing.T) {
	tally.FromCI(t)
	// Not parallel: a child of another test could keep the copied program open for writing.
	root := imageRoot(t)
	env := dockerfile(t, "ENV")
	inImage := func(env []string, args ...string) (string, error) {
		cmd := exec.Command("/graven", args...)
		cmd.Dir, cmd.Env = "/", env
		cmd.SysProcAttr = &syscall.SysProcAttr{Chroot: root, Credential: &syscall.Credential{Uid: imageUser, Gid: imageUser}}
		out, err := cmd.CombinedOutput()
		if errors.Is(err, syscall.EPERM) {
			t.Skipf("chroot is not permitted here: %v", err)
		}
		return string(out), err
	}
	const bigSort = "select count(*) from (select distinct repeat(md5(g::text), 1000) from generate_series(1, 1000) g order by 1) t"

	for _, args := range [][]string{{"demo", "/input"}, {"init"}, {"sql", bigSort}, {"check"}} {
		if out, err := inImage(env, args...); err != nil {
			t.Fatalf("graven %q: %v\n%s", args, err, out)
		}
	}
	entries, err := os.ReadDir(filepath.Join(root, "store"))
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		if e.Name() != "lock" && e.Name() != "vaults" {
			t.Errorf("%s was left in the store", e.Name())
		}
	}

	for _, unusable := range []string{"/missing", "/input"} {
		for _, args := range [][]string{{"demo", "/input"}, {"sql", bigSort}} {
			out, err := inImage(append(slices.Clone(env), "TMPDIR="+unusable), args...)
			if err == nil || !strings.Contains(out, "set TMPDIR to a writable directory") {
				t.Errorf("TMPDIR=%s graven %q: %v, expected advice to set TMPDIR:\n%s", unusable, args, err, out)
			}
		}
	}
}
