package main

import (
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"graven/internal/testkit/proctest"
)

// moveKeys moves the signing keys of vault main to a signer's folder, which begins where the vault is.
func moveKeys(t *testing.T, store, keys string) {
	t.Helper()
	if err := os.Mkdir(keys, 0o700); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"log.skey", "cosigner.skey"} {
		if err := os.Rename(filepath.Join(store, "vaults/main/meta/keys/priv", name), filepath.Join(keys, name)); err != nil {
			t.Fatal(err)
		}
	}
	mustRun(t, store, "signer", "accept", "--dir", keys, filepath.Join(store, "vaults/main/checkpoint"))
}

// startSigner returns when the signer listens. It is killed when the test ends.
func startSigner(t *testing.T, keys, socket string) *proctest.Process {
	t.Helper()
	return startSignerAs(t, "signer", "--dir", keys, "--socket", socket)
}

func startSignerAs(t *testing.T, args ...string) *proctest.Process {
	t.Helper()
	signer, _ := startServer(t, "", args...)
	return signer
}

// TestDeployedSigner starts a signer as its unit does, in other places and for a group of ours.
func TestDeployedSigner(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	store, keys, socket := filepath.Join(dir, "store"), filepath.Join(dir, "keys"), filepath.Join(dir, "s")
	mustRun(t, store, "init")
	moveKeys(t, store, keys)
	group, err := user.LookupGroupId(strconv.Itoa(os.Getgid()))
	if err != nil {
		t.Skipf("this user's group has no name: %v", err)
	}
	args := strings.Fields(strings.NewReplacer("/var/lib/graven-signer", keys, "/run/graven-signer/socket", socket, "--group graven", "--group "+group.Name).
		Replace(unitCommand(t, "graven-signer.service")))
	startSignerAs(t, args[1:]...)
	if info, err := os.Stat(socket); err != nil || info.Mode().Perm() != 0o660 {
		t.Errorf("the socket: %v, %v", info, err)
	}
	mustRun(t, store, "--signer-socket", socket, "put", "k", filepath.Join(keys, "heads"))
}

// TestSignerSocket: nobody but the owner can use the socket, or a group that was named; one that a killed
// signer left is replaced, one that is in use is not, and nothing else ever is.
func TestSignerSocket(t *testing.T) {
	dir := t.TempDir()
	store, keys, socket := filepath.Join(dir, "store"), filepath.Join(dir, "keys"), filepath.Join(dir, "s")
	mustRun(t, store, "init")
	moveKeys(t, store, keys)
	before := syscall.Umask(0)
	defer syscall.Umask(before)
	first := startSigner(t, keys, socket)
	if info, err := os.Stat(socket); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the socket: %v, %v", info, err)
	}
	fails := func(want string, args ...string) {
		t.Helper()
		out, err := command(t, store, args...).CombinedOutput()
		if err == nil || !strings.Contains(string(out), want) {
			t.Errorf("%v: %v, %s, wanted %q", args, err, out, want)
		}
	}
	fails("locked by another owner", "signer", "--dir", keys, "--socket", socket+"2")
	other := filepath.Join(dir, "other")
	if err := os.CopyFS(other, os.DirFS(keys)); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"log.skey", "cosigner.skey"} {
		if err := os.Chmod(filepath.Join(other, name), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	fails("another process is listening on this socket", "signer", "--dir", other, "--socket", socket)
	fails("exists and is not a socket", "signer", "--dir", other, "--socket", filepath.Join(other, "heads"))
	if err := first.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	_ = first.Wait() // killed, as was asked for
	startSigner(t, keys, socket)
	mustRun(t, store, "--signer-socket", socket, "put", "k", filepath.Join(keys, "heads"))
	if err := os.Chmod(filepath.Join(other, "log.skey"), 0o644); err != nil {
		t.Fatal(err)
	}
	fails("other users can read", "signer", "--dir", other, "--socket", socket+"2")
}
