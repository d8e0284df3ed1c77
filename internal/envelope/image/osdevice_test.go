//go:build linux || darwin || freebsd

package image

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"graven/internal/storage/fsx"
)

// useDevice runs a store in a formatted file or device, and checks the lock.
func useDevice(t *testing.T, name string) {
	d, err := OpenFile(name, Options{})
	must(t, err)
	defer d.Close()
	for _, o := range []Options{{}, {ReadOnly: true}} {
		_, err = OpenFile(name, o)
		wantError(t, err, fsx.ErrLocked)
	}
	wantError(t, FormatFile(name, 0, true), fsx.ErrLocked)
	s, v := createStore(t, d)
	must(t, put(t, v, 0))
	must(t, s.Close())
	must(t, d.Close())
	wantError(t, FormatFile(name, 0, false), ErrNotBlank)

	d, err = OpenFile(name, Options{})
	must(t, err)
	defer d.Close()
	s, _ = openStore(t, d, 1)
	verify(t, s, 1)
}

func TestImageFile(t *testing.T) {
	name := filepath.Join(t.TempDir(), "ledger.img")
	must(t, FormatFile(name, 4<<20, false))
	if info, err := os.Stat(name); err != nil || info.Size() != 4<<20 || info.Mode().Perm() != 0o600 {
		t.Fatalf("the new image: %v, %v", info, err)
	}
	useDevice(t, name)
	for range 2 {
		reader, err := OpenFile(name, Options{ReadOnly: true})
		must(t, err)
		t.Cleanup(func() { must(t, reader.Close()) })
	}
	_, err := OpenFile(name, Options{})
	wantError(t, err, fsx.ErrLocked)
}

func TestWrongFiles(t *testing.T) {
	dir := t.TempDir()
	missing, letter := filepath.Join(dir, "missing"), filepath.Join(dir, "letter.txt")
	text := strings.Repeat("Dear reader\n", 100_000)
	must(t, os.WriteFile(letter, []byte(text), 0o644))
	wantError(t, FormatFile(letter, 4<<20, false), ErrNotBlank)
	wantError(t, FormatFile(missing, 0, false), fs.ErrNotExist)
	_, err := OpenFile(letter, Options{})
	wantError(t, err, ErrNotImage)
	for want, err := range map[string]error{
		"leave out the size":   FormatFile(letter, MinSize, true),
		"use at least 1 MiB":   FormatFile(missing, 100, false),
		"not an image file or": FormatFile(dir, MinSize, true),
	} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error %v, want %q", err, want)
		}
	}
	_, err = OpenFile(missing, Options{})
	wantError(t, err, fs.ErrNotExist)
	if got, err := os.ReadFile(letter); err != nil || string(got) != text {
		t.Errorf("a refused file was changed: %v", err)
	}
}

func TestLoopDevice(t *testing.T) {
	backing := filepath.Join(t.TempDir(), "backing")
	must(t, os.WriteFile(backing, make([]byte, 4<<20), 0o600))
	out, err := exec.Command("losetup", "--find", "--show", backing).Output()
	if err != nil {
		t.Skipf("a loop device needs losetup and root: %v", err)
	}
	name := strings.TrimSpace(string(out))
	t.Cleanup(func() { must(t, exec.Command("losetup", "--detach", name).Run()) })
	if err := FormatFile(name, 8<<20, false); err == nil || !strings.Contains(err.Error(), "it has 4194304 bytes") {
		t.Errorf("a size beyond the device: %v", err)
	}
	must(t, FormatFile(name, 0, false))
	useDevice(t, name)
}
