//go:build linux

package keeper_test

import (
	"errors"
	"io/fs"
	"net"
	"os"
	"path"
	"path/filepath"
	"strings"
	"testing"

	"graven/internal/storage/keeper"
)

// sealBlock gives a vault a sealed block whose hash repeats a digit, and returns its name and that of its stub.
func sealBlock(t *testing.T, names *keeper.Names, digit string) (name, stub string) {
	t.Helper()
	hash, open := strings.Repeat(digit, 64), "vaults/main/blocks/open/new-"+digit
	name = "vaults/main/blocks/sealed/" + hash[:2] + "/" + hash + ".blk"
	for _, folder := range []string{"vaults/main/blocks/sealed", path.Dir(name), "vaults/main/blocks/evicted"} {
		if err := names.Mkdir(folder, 0o700); !errors.Is(err, fs.ErrExist) {
			must(t, err)
		}
	}
	must(t, touch(names, open), names.Link(open, name), names.Remove(open))
	return name, "vaults/main/blocks/evicted/" + hash + ".stub"
}

func TestEvictionNeedsAPermit(t *testing.T) {
	key := []byte("the supervisor's")
	names, dir, immutable := serving(t, func(c *net.UnixConn, dir string) error {
		return keeper.ServeWith(c, dir, keeper.Options{Node: true, PermitKey: key})
	})
	removeWith := func(name string, permit func(hash string) string) error {
		names.UsePermits(func(hash string) (string, error) { return permit(hash), nil })
		return names.Remove(name)
	}
	valid := func(hash string) string { return keeper.Permit(key, hash) }
	name, stub := sealBlock(t, names, "a")
	refused(t, map[string]error{"without a stub": removeWith(name, valid)})
	must(t, replaceFile(names, stub))
	refused(t, map[string]error{
		"without a permit":         removeWith(name, func(string) string { return "" }),
		"with another key":         removeWith(name, func(hash string) string { return keeper.Permit([]byte("the worker's"), hash) }),
		"with another block's":     removeWith(name, func(string) string { return valid(strings.Repeat("b", 64)) }),
		"the stub":                 removeWith(stub, valid),
		"a log file with a permit": removeWith("vaults/main/log/log-0000000000000000.jsonl", valid),
	})
	if immutable && os.Remove(filepath.Join(dir, name)) == nil {
		t.Error("a refusal has left the block mutable")
	}
	must(t, removeWith(name, valid))
	if _, err := os.Stat(filepath.Join(dir, name)); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the block is still there: %v", err)
	}

	name, stub = sealBlock(t, names, "b")
	must(t, names.Mkdir("aside", 0o700), names.Rename("vaults/main", "aside/main-1"))
	retired := strings.NewReplacer("vaults/main", "aside/main-1").Replace
	must(t, replaceFile(names, retired(stub)), removeWith(retired(name), valid))
}

func TestNoEvictionWithoutAKey(t *testing.T) {
	names, dir, _ := serving(t, keeper.Serve)
	name, stub := sealBlock(t, names, "a")
	refused(t, map[string]error{"a stub": replaceFile(names, stub)})
	must(t, os.WriteFile(filepath.Join(dir, stub), nil, 0o600))
	names.UsePermits(func(hash string) (string, error) { return keeper.Permit(nil, hash), nil })
	refused(t, map[string]error{"the block": names.Remove(name)})
}
