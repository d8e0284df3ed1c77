package local_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/local"
	"graven/internal/util/private"
)

// TestStoreOfATrustedGroup writes to a store with the permissions that Kubernetes sets for fsGroup.
func TestStoreOfATrustedGroup(t *testing.T) {
	dir := t.TempDir()
	store, err := local.Create(t.Context(), dir, base.CreateOptions{}, base.Options{})
	if err != nil {
		t.Fatal(err)
	}
	if err := store.Close(); err != nil {
		t.Fatal(err)
	}
	write := func() (err error) {
		store, err := local.Open(t.Context(), dir, base.Options{})
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, store.Close()) }()
		v, err := store.Vault(t.Context(), "main")
		if err != nil {
			return err
		}
		tx := &vault.Tx{}
		tx.Put([]byte("key"), vault.Bytes([]byte("value")), vault.PutOptions{})
		_, err = v.Commit(t.Context(), tx)
		return err
	}
	for _, c := range []struct {
		trusted string
		mode    fs.FileMode
		works   bool
	}{
		{"", 0o660, false},
		{strconv.Itoa(os.Getgid() + 1), 0o660, false},
		{strconv.Itoa(os.Getgid()), 0o664, false},
		{strconv.Itoa(os.Getgid()), 0o660, true},
	} {
		t.Setenv(private.Variable, c.trusted)
		err := filepath.WalkDir(dir, func(name string, entry fs.DirEntry, err error) error {
			if err != nil {
				return err
			}
			mode := c.mode
			if entry.IsDir() {
				mode |= 0o110 | fs.ModeSetgid
			}
			return errors.Join(os.Chown(name, -1, os.Getgid()), os.Chmod(name, mode))
		})
		if err != nil {
			t.Fatal(err)
		}
		if err := write(); (err == nil) != c.works || err != nil && !strings.Contains(err.Error(), "other users can read") {
			t.Errorf("mode %04o, trusted group %q: %v", c.mode, c.trusted, err)
		}
	}
}
