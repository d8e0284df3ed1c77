package main

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"graven/cmd/graven/internal/cli"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/local"
	"graven/internal/testkit/tally"
)

// imageTool runs a program and returns its output.
func imageTool(t *testing.T, args ...string) string {
	t.Helper()
	out, err := exec.Command(args[0], args[1:]...).CombinedOutput()
	if err != nil {
		t.Fatalf("%q: %v\n%s", args, err, out)
	}
	return strings.TrimSpace(string(out))
}

// mountImage makes a file system in a sparse file and mounts it with the program mounter.
// The error says what this machine lacks.
func mountImage(t *testing.T, kind, mounter string, mebibytes int) (folder string, err error) {
	t.Helper()
	if os.Geteuid() != 0 {
		return "", errors.New("mounting an image needs root")
	}
	for _, tool := range []string{"mkfs." + kind, "losetup", mounter} {
		if _, err := exec.LookPath(tool); err != nil {
			return "", fmt.Errorf("%s is not installed", tool)
		}
	}
	image, folder := filepath.Join(t.TempDir(), "image"), t.TempDir()
	imageTool(t, "truncate", "-s", fmt.Sprint(mebibytes, "M"), image)
	imageTool(t, "mkfs."+kind, image)
	out, err := exec.Command("losetup", "--find", "--show", image).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("no loop device: %s", out)
	}
	device := strings.TrimSpace(string(out))
	defer imageTool(t, "losetup", "--detach", device) // takes effect at the unmount
	if out, err := exec.Command(mounter, device, folder).CombinedOutput(); err != nil {
		return "", fmt.Errorf("cannot mount %s: %s", kind, out)
	}
	t.Cleanup(func() {
		if err := syscall.Unmount(folder, syscall.MNT_DETACH); err != nil {
			t.Errorf("unmount: %v", err)
		}
	})
	return folder, nil
}

// TestExFAT makes every kind of copy on a real exFAT file system, and uses each of them.
func TestExFAT(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	usb, err := mountImage(t, "exfat", "mount.exfat-fuse", 64)
	if err != nil {
		t.Skip(err)
	}
	home := t.TempDir()
	store, file := filepath.Join(home, "store"), filepath.Join(home, "value")
	backup, mirror := filepath.Join(usb, "backup"), filepath.Join(usb, "mirror")
	value := make([]byte, 300_000) // large enough for a sealed block of its own
	rand.Read(value)
	if err := os.WriteFile(file, value, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir(filepath.Join(usb, "deltas"), 0o700); err != nil {
		t.Fatal(err)
	}
	deltas := "files:" + filepath.Join(usb, "deltas")

	mustRun(t, store, "init")
	mustRun(t, store, "backup", "--ledger-only", backup)
	mustRun(t, store, "put", "large", file)
	mustRun(t, store, "snapshot", "make")
	mustRun(t, store, "backup", "--ledger-only", backup)
	mustRun(t, "", "sync", store, mirror)
	mustRun(t, "", "sync", store, deltas)

	restored, far := filepath.Join(home, "restored"), filepath.Join(home, "far")
	mustRun(t, restored, "restore", "--ledger-only", backup)
	mustRun(t, "", "sync", deltas, far)
	for _, damaged := range []string{store, mirror} {
		blocks, _ := filepath.Glob(filepath.Join(damaged, "vaults/main/blocks/sealed/*/*.blk"))
		if len(blocks) == 0 {
			t.Fatalf("%s has no sealed block", damaged)
		}
		if err := os.WriteFile(blocks[0], []byte("damage"), 0o600); err != nil {
			t.Fatal(err)
		}
		mustRun(t, damaged, "repair", "--from", backup)
	}
	for _, each := range []string{store, mirror, restored, far} {
		mustRun(t, each, "check")
		if got := mustRun(t, each, "get", "large"); !bytes.Equal([]byte(got), value) {
			t.Errorf("%s returns another value", each)
		}
	}

	cmd := command(t, filepath.Join(usb, "store"), "init")
	out, _ := cmd.CombinedOutput()
	if code := cmd.ProcessState.ExitCode(); code != cli.ExitDenied || !bytes.Contains(out, []byte("no hard links")) {
		t.Errorf("init: exit code %d, expected %d: %s", code, cli.ExitDenied, out)
	}
}

// TestFullImage fills real file systems under an open vault. Where it can, it first makes
// the vault's files share their space with a copy.
func TestFullImage(t *testing.T) {
	t.Parallel()
	type image struct {
		kind      string
		mebibytes int
		share     []string // a command that runs in the image
	}
	images := []image{{"btrfs", 130, []string{"btrfs", "subvolume", "snapshot", ".", "snapshot"}}}
	if !testing.Short() {
		images = append(images, image{"btrfs", 130, nil}, image{"ext4", 64, nil}, image{"xfs", 300, []string{"cp", "-r", "--reflink", "store", "copy"}})
	}
	for _, im := range images {
		t.Run(im.kind, func(t *testing.T) {
			folder, err := mountImage(t, im.kind, "mount", im.mebibytes)
			if err != nil {
				tally.Skip(t, tally.FullDisks, 1, err.Error())
			}
			dir := filepath.Join(folder, "store")
			store, err := local.Create(t.Context(), dir, base.CreateOptions{}, base.Options{})
			if err != nil {
				t.Fatal(err)
			}
			defer store.Close()
			v, err := store.Vault(t.Context(), "main")
			if err != nil {
				t.Fatal(err)
			}
			put := func() error {
				value := make([]byte, 50_000)
				rand.Read(value)
				tx := &vault.Tx{}
				tx.Put([]byte("key"), vault.Bytes(value), vault.PutOptions{})
				_, err := v.Commit(t.Context(), tx)
				return err
			}
			if err := errors.Join(put(), v.Publish()); err != nil {
				t.Fatal(err)
			}
			if im.share != nil {
				imageTool(t, append([]string{"env", "-C", folder}, im.share...)...)
			}
			filler := filepath.Join(folder, "filler")
			fillImage(t, filler)
			for n := 0; err == nil && n < 1000; n++ {
				err = put()
			}
			if !errors.Is(err, base.ErrFull) || errors.Is(err, base.ErrPoisoned) {
				t.Fatalf("on the full disk: %v", err)
			}
			if err := os.Remove(filler); err != nil {
				t.Fatal(err)
			}
			if err := errors.Join(put(), store.Close()); err != nil {
				t.Fatalf("with space again: %v", err)
			}
			mustRun(t, dir, "check")
			tally.Add(t, tally.FullDisks, 1)
		})
	}
}

// fillImage allocates all free space to a new file.
func fillImage(t *testing.T, name string) {
	t.Helper()
	f, err := os.Create(name)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for size, step := int64(0), int64(8<<20); step >= 4096; {
		if err := syscall.Fallocate(int(f.Fd()), 0, size, step); err == nil {
			size += step
		} else if errors.Is(err, syscall.ENOSPC) {
			step /= 8
		} else {
			t.Fatal(err)
		}
	}
}
