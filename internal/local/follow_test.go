package local_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/local"
)

// A store that is replaced by a copy of its own past must not be followed in silence.
func TestFollowNoticesRollback(t *testing.T) {
	baseURL := t.TempDir()
	dir, past := filepath.Join(baseURL, "store"), filepath.Join(baseURL, "past")
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	store, err := local.Create(t.Context(), dir, base.CreateOptions{}, base.Options{})
	check(err)
	check(store.Close())
	check(os.CopyFS(past, os.DirFS(dir)))

	views := 0
	for w, err := range local.Follow(t.Context(), dir, "main", base.Options{}) {
		switch views++; views {
		case 1: // the follower holds no lock, so a writer need not wait
			check(err)
			store, err := local.Open(t.Context(), dir, base.Options{})
			check(err)
			v, err := store.Vault(t.Context(), "main")
			check(err)
			tx := &vault.Tx{}
			tx.Put([]byte("k"), vault.Bytes(nil), vault.PutOptions{})
			_, err = v.Commit(t.Context(), tx)
			check(errors.Join(err, store.Close()))
		case 2:
			check(err)
			_, err := w.Get([]byte("k"))
			check(errors.Join(err, os.Rename(dir, dir+".new"), os.Rename(past, dir)))
		default:
			if !errors.Is(err, base.ErrFork) {
				t.Fatalf("after the rollback: %v", err)
			}
		}
	}
	if views != 3 {
		t.Fatalf("%d iterations, expected 3", views)
	}
}
