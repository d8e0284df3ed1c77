package local_test

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/fstest"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/local"
)

// useVault opens or creates a store, commits a value under key, and returns the verifier key.
func useVault(t *testing.T, dir string, c base.CreateOptions, key string) string {
	t.Helper()
	store, err := local.OpenOrCreate(t.Context(), dir, c, base.Options{LockWait: time.Minute})
	must(t, err)
	defer func() { must(t, store.Close()) }()
	v, err := store.Vault(t.Context(), c.Vault)
	must(t, err)
	tx := &vault.Tx{Actor: "test"}
	tx.Put([]byte(key), vault.Bytes([]byte("value")), vault.PutOptions{})
	_, err = v.Commit(t.Context(), tx)
	must(t, err)
	return v.VKeys()[0]
}

// requireKeys checks, through a read-only open, that the vault "main" holds the keys.
func requireKeys(t *testing.T, dir string, keys ...string) {
	t.Helper()
	store, err := local.OpenOrCreate(t.Context(), dir, base.CreateOptions{}, base.Options{ReadOnly: true})
	must(t, err)
	defer func() { must(t, store.Close()) }()
	vault, err := store.Vault(t.Context(), "main")
	must(t, err)
	for _, key := range keys {
		if _, err := vault.View().Get([]byte(key)); err != nil {
			t.Errorf("key %s: %v", key, err)
		}
	}
}

// refusal returns the error of a call that must fail without adding or removing a file.
func refusal(t *testing.T, dir string, c base.CreateOptions, o base.Options) error {
	t.Helper()
	before := paths(t, dir)
	store, err := local.OpenOrCreate(t.Context(), dir, c, o)
	if err == nil {
		must(t, store.Close())
		t.Fatal("OpenOrCreate succeeded")
	}
	if after := paths(t, dir); !slices.Equal(before, after) {
		t.Errorf("the directory changed from %q to %q", before, after)
	}
	return err
}

func paths(t *testing.T, dir string) (list []string) {
	t.Helper()
	err := filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		if err == nil {
			list = append(list, path)
		}
		return err
	})
	if !errors.Is(err, fs.ErrNotExist) {
		must(t, err)
	}
	return list
}

// dirWith returns a new directory with empty files of the given names.
func dirWith(t *testing.T, names ...string) string {
	t.Helper()
	dir, files := t.TempDir(), fstest.MapFS{}
	for _, name := range names {
		files[name] = &fstest.MapFile{}
	}
	must(t, os.CopyFS(dir, files))
	return dir
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestOpenOrCreateCreatesOnce(t *testing.T) {
	for name, dir := range map[string]string{
		"missing":              filepath.Join(t.TempDir(), "a", "b"),
		"empty":                t.TempDir(),
		"mount point":          dirWith(t, "lost+found/file", ".keep"),
		"interrupted creation": dirWith(t, "lock", "vaults/.new-0-main/README.txt"),
	} {
		t.Run(name, func(t *testing.T) {
			first := useVault(t, dir, base.CreateOptions{Vault: "main", Origin: "example.org/first"}, "a")
			must(t, os.WriteFile(filepath.Join(dir, "notes.txt"), nil, 0o600))
			second := useVault(t, dir, base.CreateOptions{Vault: "main", Origin: "example.org/second"}, "b")
			if first != second || !strings.HasPrefix(first, "example.org/first+") {
				t.Errorf("verifier keys %s and %s, expected one key of example.org/first", first, second)
			}
			requireKeys(t, dir, "a", "b")
		})
	}
}

func TestOpenOrCreateRefuses(t *testing.T) {
	other := t.TempDir()
	useVault(t, other, base.CreateOptions{Vault: "other"}, "a")
	missing := filepath.Join(t.TempDir(), "missing")
	for name, test := range map[string]struct {
		dir      string
		create   base.CreateOptions
		options  base.Options
		expected error
	}{
		"foreign file":        {dir: dirWith(t, "notes.txt"), expected: base.ErrNotEmpty},
		"foreign vaults":      {dir: dirWith(t, "vaults/notes.txt"), expected: base.ErrNotEmpty},
		"file named as vault": {dir: dirWith(t, "lock", "vaults/main"), expected: base.ErrNotEmpty},
		"node without vaults": {dir: dirWith(t, "lock", "cluster/state"), expected: base.ErrNotEmpty},
		"only another vault":  {dir: other, expected: base.ErrNoVault},
		"invalid vault name":  {dir: missing, create: base.CreateOptions{Vault: "../up"}, expected: base.ErrInvalid},
		"read-only":           {dir: missing, options: base.Options{ReadOnly: true}, expected: base.ErrNoStore},
	} {
		t.Run(name, func(t *testing.T) {
			if err := refusal(t, test.dir, test.create, test.options); !errors.Is(err, test.expected) {
				t.Errorf("got %v, expected %v", err, test.expected)
			}
		})
	}
	useVault(t, other, base.CreateOptions{Vault: "other"}, "b") // the refusal released the lock
}

func TestOpenOrCreateKeepsDamagedStore(t *testing.T) {
	dir := t.TempDir()
	useVault(t, dir, base.CreateOptions{Vault: "main"}, "a")
	must(t, os.RemoveAll(filepath.Join(dir, "vaults", "main", "log")))
	if err := refusal(t, dir, base.CreateOptions{}, base.Options{}); !errors.Is(err, base.ErrDamaged) {
		t.Errorf("got %v, expected %v", err, base.ErrDamaged)
	}
}

func TestOpenOrCreateLocked(t *testing.T) {
	dir := t.TempDir()
	store, err := local.OpenOrCreate(t.Context(), dir, base.CreateOptions{}, base.Options{})
	must(t, err)
	defer func() { must(t, store.Close()) }()
	if _, err := local.OpenOrCreate(t.Context(), dir, base.CreateOptions{}, base.Options{}); !errors.Is(err, base.ErrLocked) {
		t.Errorf("got %v, expected %v", err, base.ErrLocked)
	}
}

// TestOpenOrCreateRace starts copies of the test binary on one missing directory. Every commit
// must end up in the same vault.
func TestOpenOrCreateRace(t *testing.T) {
	if dir := os.Getenv("RACE_STORE"); dir != "" {
		useVault(t, dir, base.CreateOptions{Vault: "main"}, os.Getenv("RACE_KEY"))
		return
	}
	self, err := os.Executable()
	must(t, err)
	keys := []string{"a", "b", "c", "d"}
	for round := range 5 {
		dir := filepath.Join(t.TempDir(), fmt.Sprint(round))
		var processes sync.WaitGroup
		for _, key := range keys {
			processes.Go(func() {
				cmd := exec.CommandContext(t.Context(), self, "-test.run=^TestOpenOrCreateRace$")
				cmd.Env = append(os.Environ(), "RACE_STORE="+dir, "RACE_KEY="+key)
				if out, err := cmd.CombinedOutput(); err != nil {
					t.Errorf("process %s: %v\n%s", key, err, out)
				}
			})
		}
		processes.Wait()
		requireKeys(t, dir, keys...)
	}
}
