//go:build linux

package keeper_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/local"
	"graven/internal/maintenance/scrub"
	"graven/internal/storage/keeper"
)

// folder is one that is removed at the end, whatever is immutable in it.
func folder(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	t.Cleanup(func() {
		if err := exec.Command("chattr", "-R", "-f", "-i", dir).Run(); err != nil {
			t.Log("chattr:", err) // a plain user has made nothing immutable
		}
	})
	return dir
}

// keep starts a keeper of a folder.
func keep(t *testing.T, folder string) *keeper.Names {
	t.Helper()
	return keepWith(t, folder, keeper.Options{})
}

func keepWith(t *testing.T, folder string, o keeper.Options) *keeper.Names {
	t.Helper()
	fds, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_SEQPACKET|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	var ends [2]*net.UnixConn
	for i, fd := range fds {
		f := os.NewFile(uintptr(fd), "")
		c, err := net.FileConn(f)
		if err != nil {
			t.Fatal(err)
		}
		f.Close()
		ends[i] = c.(*net.UnixConn)
	}
	ended := make(chan error, 1)
	go func() {
		runtime.LockOSThread()
		ended <- keeper.ServeWith(ends[1], folder, o)
	}()
	t.Cleanup(func() {
		ends[0].Close()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	return keeper.Ask(ends[0])
}

// create makes a store whose log files and blocks fill up soon.
func create(t *testing.T, folder string) {
	t.Helper()
	host, err := local.Host(folder)
	if err != nil {
		t.Fatal(err)
	}
	small := base.CreateOptions{Genesis: func(g *record.Genesis) { g.FileRecords, g.BlockBytes, g.RunRecords = 1024, 4<<20, 256 }}
	s, err := store.Create(t.Context(), base.Host{Disk: host.Disk, Now: host.Now, Rand: host.Rand, Close: host.Close}, small, base.Options{}, scrub.New)
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
}

// write lets many write at a time.
func write(t *testing.T, v *vault.Vault, each, size int) {
	t.Helper()
	var writers sync.WaitGroup
	for w := range 64 {
		writers.Go(func() {
			for i := range each {
				tx := &vault.Tx{}
				tx.Put(fmt.Appendf(nil, "%d", w), vault.Bytes(fmt.Appendf(nil, "%d %*d", w, size, i)), vault.PutOptions{})
				if _, err := v.Commit(context.Background(), tx); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	writers.Wait()
}

// open opens the vault through a keeper, as a worker does.
func open(t *testing.T, folder string, names *keeper.Names) (s *store.Store, v *vault.Vault, immutable bool) {
	t.Helper()
	s, err := local.OpenThrough(t.Context(), folder, names, base.Options{})
	if err != nil {
		t.Fatal(err)
	}
	if v, err = s.Vault(t.Context(), "main"); err != nil {
		t.Fatal(err)
	}
	if immutable, err = names.Serving(); err != nil {
		t.Fatal(err)
	}
	return s, v, immutable
}

// TestStore does through a keeper all that a store does, until it has a sealed block, a full log file, tiles and a
// snapshot, and another vault. Then nothing of that can be changed.
func TestStore(t *testing.T) {
	dir := folder(t)
	create(t, dir)
	names := keep(t, dir)
	s, v, immutable := open(t, dir, names)
	write(t, v, 1, 120<<10)
	write(t, v, 50, 10)
	if _, err := s.CreateVault(t.Context(), base.CreateOptions{Vault: "other"}); err != nil {
		t.Fatal(err)
	}
	if _, err := v.Snapshot(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	s, v, _ = open(t, dir, keep(t, dir)) // and again: what was left is finished, and sealed
	write(t, v, 10, 10)
	defer func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	}()

	sealed := map[string]string{}
	for what, pattern := range map[string]string{"block": "blocks/sealed/*/*.blk", "log file": "log/log-0000000000000000.jsonl", "tile": "tile/0/000"} {
		found, err := filepath.Glob(filepath.Join(dir, "vaults/main", pattern))
		if err != nil || len(found) == 0 {
			t.Fatalf("no %s: %v", what, err)
		}
		name, err := filepath.Rel(dir, found[0])
		if err != nil {
			t.Fatal(err)
		}
		sealed[what] = name
	}
	names = keep(t, dir)
	if _, err := names.Serving(); err != nil {
		t.Fatal(err)
	}
	for what, name := range sealed {
		before, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		attack(t, names, what, name)
		if after, err := os.ReadFile(filepath.Join(dir, name)); err != nil || !bytes.Equal(before, after) {
			t.Errorf("%s: it was changed: %v", what, err)
		}
		if f, err := os.OpenFile(filepath.Join(dir, name), os.O_WRONLY, 0); immutable && what != "tile" && !errors.Is(err, syscall.EPERM) {
			t.Errorf("%s: whoever has its user can open it for writing: %v", what, errors.Join(err, f.Close()))
		}
	}
}

// attack asks for whatever would change a file.
func attack(t *testing.T, names *keeper.Names, what, name string) {
	t.Helper()
	temporary := filepath.Join(filepath.Dir(name), ".new-0-"+filepath.Base(name))
	openNew := "vaults/main/blocks/open/new-99"
	for _, make := range []string{temporary, openNew} {
		f, err := names.OpenFile(make, os.O_CREATE|os.O_EXCL|os.O_RDWR, 0o600)
		if err != nil && make == openNew {
			t.Fatal(err) // the attacks below would fail without it
		}
		f.Close()
	}
	for how, err := range map[string]error{
		"opened":               opened(names.OpenFile(name, os.O_RDWR, 0)),
		"truncated":            opened(names.OpenFile(name, os.O_RDWR|os.O_TRUNC, 0)),
		"made again":           opened(names.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o600)),
		"removed":              names.Remove(name),
		"moved":                names.Rename(name, "vaults/main/blocks/open/new-98"),
		"replaced":             names.Rename(temporary, name),
		"replaced by another":  names.Rename(openNew, name),
		"linked":               names.Link(name, "vaults/main/blocks/open/new-97"),
		"linked to a scratch":  names.Link(name, "vaults/main/tmp/scratch/x"),
		"linked in the making": names.Link(name, "vaults/.new-0-x/y"),
		"its folder moved":     names.Rename(filepath.Dir(name), "vaults/main/tmp/x"),
		"its vault moved":      names.Rename("vaults/main", "vaults/.new-0-main"),
	} {
		if err == nil {
			t.Errorf("%s: it could be %s", what, how)
		}
	}
	for _, made := range []string{temporary, openNew} {
		_ = names.Remove(made)
	}
}

func opened(f *os.File, err error) error {
	if err == nil {
		_ = f.Close()
	}
	return err
}

// TestRules asks for names that are nobody's business.
func TestRules(t *testing.T) {
	dir := folder(t)
	create(t, dir)
	if err := os.WriteFile(filepath.Join(dir, "mine"), []byte("x"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink("/etc", filepath.Join(dir, "vaults/main/blocks/open/etc")); err != nil {
		t.Fatal(err)
	}
	names := keep(t, dir)
	if _, err := names.Serving(); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{
		"", ".", "/", "/etc/passwd", "../x", "mine", "vaults", "vaults/main", "vaults/x/../main/log/current", "aside/x", "cluster/x", "vaults/UPPER/log/log-1.jsonl",
		"vaults/main/log/current", "vaults/main/checkpoint", "vaults/main/unknown", "vaults/main/blocks/open/etc/passwd", "vaults/main/meta/keys/priv/log.skey",
		strings.Repeat("vaults/", 3000),
	} {
		if err := opened(names.OpenFile(name, os.O_RDWR, 0)); err == nil {
			t.Errorf("%.50q could be opened for writing", name)
		}
		if err := opened(names.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o600)); err == nil {
			t.Errorf("%.50q could be made", name)
		}
	}
	for _, name := range []string{"mine", "lock", "vaults", "vaults/main", "vaults/main/log", "vaults/main/log/log-0000000000000000.jsonl", "vaults/main/meta/keys/priv/log.skey"} {
		if err := names.Remove(name); err == nil {
			t.Errorf("%q could be removed", name)
		}
		if err := names.Rename(name, "vaults/main/checkpoint"); err == nil {
			t.Errorf("%q could become the checkpoint", name)
		}
	}
	// It still answers.
	if err := opened(names.OpenFile("lock", os.O_RDWR, 0)); err != nil {
		t.Error(err)
	}
	if err := names.Mkdir("vaults/main/log", 0o700); !errors.Is(err, fs.ErrExist) {
		t.Errorf("a folder that is there: %v, wanted that", err)
	}
}

// TestSecondName keeps who has linked a file to a published name from writing through the first one.
func TestSecondName(t *testing.T) {
	dir := folder(t)
	create(t, dir)
	names := keep(t, dir)
	const first, block = "vaults/main/blocks/open/new-7", "vaults/main/blocks/sealed/ab/abc.blk"
	if err := opened(names.OpenFile(first, os.O_RDWR|os.O_CREATE, 0o600)); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(names.Mkdir("vaults/main/blocks/sealed", 0o700), names.Mkdir("vaults/main/blocks/sealed/ab", 0o700), names.Link(first, block)); err != nil {
		t.Fatal(err)
	}
	if err := opened(names.OpenFile(first, os.O_RDWR, 0)); !errors.Is(err, syscall.EPERM) {
		t.Errorf("%v, wanted that it is not permitted", err)
	}
	if err := names.Remove(first); err != nil {
		t.Error(err)
	}
}

// TestRecovery lets the keeper go while log files are begun, over and over: what the store leaves is like what a killed
// process does. The write-ahead log must find its place again, though full log files are immutable.
func TestRecovery(t *testing.T) {
	dir := folder(t)
	create(t, dir)
	size := uint64(0)
	for range 3 {
		names := keep(t, dir)
		s, v, _ := open(t, dir, names)
		if got := v.View().Size(); got < size {
			t.Errorf("%d records, wanted %d", got, size)
		}
		write(t, v, 12, 10)
		size = v.View().Size()
		names.Close()
		_ = s.Close() // it can say nowhere that it has ended
	}
	report, err := exec.Command("sh", "-c", "ls "+dir+"/vaults/main/log").Output()
	if err != nil || bytes.Count(report, []byte("log-")) < 2 {
		t.Errorf("wanted two log files or more: %s %v", report, err)
	}
}
