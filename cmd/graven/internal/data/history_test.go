package data

import (
	"errors"
	"io"
	"path/filepath"
	"strings"
	"testing"

	"graven/cmd/graven/internal/cli"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/local"
)

// endlessZeros never ends.
type endlessZeros struct{}

func (endlessZeros) Read(p []byte) (int, error) {
	clear(p)
	return len(p), nil
}

func TestFindLimitsItsInput(t *testing.T) {
	dir, value := filepath.Join(t.TempDir(), "store"), strings.Repeat("v", 100)
	store, err := local.Create(t.Context(), dir, base.CreateOptions{}, base.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	v, err := store.Vault(t.Context(), "main")
	if err != nil {
		t.Fatal(err)
	}
	tx := &vault.Tx{}
	tx.Put([]byte("k"), vault.Bytes([]byte(value)), vault.PutOptions{})
	if _, err := v.Commit(t.Context(), tx); err != nil {
		t.Fatal(err)
	}
	entry, err := v.View().Get([]byte("k"))
	if err := errors.Join(err, v.Publish()); err != nil {
		t.Fatal(err)
	}
	a := &cli.App{Out: io.Discard, Err: io.Discard, Conf: cli.Config{Store: dir, Vault: "main"}}
	for _, small := range []int64{10, 100, 101} {
		limit := func() (uint64, error) { return largestValue(t.Context(), a, "main", small == 10) }
		if id, err := hashInput(t.Context(), "-", strings.NewReader(value), small, limit); err != nil || id != entry.Value {
			t.Errorf("after %d bytes: %v, %v", small, id, err)
		}
		if _, err := hashInput(t.Context(), "-", endlessZeros{}, small, limit); !errors.Is(err, base.ErrNotFound) {
			t.Errorf("endless input after %d bytes: %v", small, err)
		}
	}
}
