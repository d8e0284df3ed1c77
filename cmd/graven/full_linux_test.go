package main

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"graven/cmd/graven/internal/cli"
	"graven/internal/testkit/tally"
)

// TestDiskFull: a full disk refuses a write with a code of its own and harms
// nothing, and the refusal ends by itself when there is room.
func TestDiskFull(t *testing.T) {
	tally.FromCI(t)
	// Not parallel: a child of another test could keep the disk busy.
	mount := t.TempDir()
	if err := syscall.Mount("graven-test", mount, "tmpfs", 0, "size=24m"); err != nil {
		tally.Skip(t, tally.FullDisks, 1, "a small disk needs the right to mount a tmpfs (CAP_SYS_ADMIN): "+err.Error())
	}
	defer func() {
		if err := syscall.Unmount(mount, 0); err != nil {
			t.Errorf("unmount: %v", err)
		}
	}()
	store := filepath.Join(mount, "store")
	mustRun(t, store, "init")
	value := filepath.Join(t.TempDir(), "value")
	if err := os.WriteFile(value, make([]byte, 200_000), 0o666); err != nil {
		t.Fatal(err)
	}
	// Each put is another value, so that each needs room.
	put := func(i int) (string, int) {
		data := make([]byte, 200_000)
		data[0], data[1] = byte(i), byte(i>>8)
		if err := os.WriteFile(value, data, 0o666); err != nil {
			t.Fatal(err)
		}
		return tryRun(t, store, "put", "k", value)
	}
	n := 0
	for ; ; n++ {
		out, code := put(n)
		if code == 0 && n < 200 {
			continue
		}
		if code != cli.ExitUnavailable || !strings.Contains(out, "graven: ") || !strings.Contains(out, "Free some disk space") {
			t.Fatalf("put %d: exit code %d, want %d: %s", n, code, cli.ExitUnavailable, out)
		}
		break
	}
	if n == 0 {
		t.Fatal("the disk was full at once")
	}
	mustRun(t, store, "get", "k", "--out", os.DevNull)
	mustRun(t, store, "check")
	if err := syscall.Mount("graven-test", mount, "tmpfs", syscall.MS_REMOUNT, "size=64m"); err != nil {
		t.Fatal(err)
	}
	if out, code := put(n); code != 0 {
		t.Fatalf("with room again: exit code %d: %s", code, out)
	}
	mustRun(t, store, "check")
	tally.Add(t, tally.FullDisks, 1)
}
