package rescue_test

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"graven/internal/copy/delta"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/local"
)

// TestGroupsOfAMirror: a frame with several groups, as a mirror writes it, is rescued like one with one.
func TestGroupsOfAMirror(t *testing.T) {
	good := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	dir, crashed := t.TempDir(), t.TempDir()
	from, err := local.Create(t.Context(), t.TempDir(), base.CreateOptions{}, base.Options{})
	good(err)
	defer from.Close()
	to, err := local.OpenForSync(t.Context(), dir, base.Options{})
	good(err)
	defer to.Close()
	v, err := from.Vault(t.Context(), "main")
	good(err)
	_, err = delta.Sync(t.Context(), delta.SourceOf(v), delta.NewMirror(to, "renamed", delta.Options{}))
	good(errors.Join(err, os.CopyFS(crashed, os.DirFS(dir+"/vaults/renamed"))))
	for i := range 3 {
		tx := &vault.Tx{}
		tx.Put([]byte("k"), vault.Bytes(fmt.Append(nil, i)), vault.PutOptions{})
		_, err := v.Commit(t.Context(), tx)
		good(err)
	}
	_, err = delta.Sync(t.Context(), delta.SourceOf(v), delta.NewMirror(to, "renamed", delta.Options{}))
	good(errors.Join(err, os.CopyFS(crashed+"/wal", os.DirFS(dir+"/vaults/renamed/wal")), os.WriteFile(crashed+"/meta/host/clean", []byte("open\n"), 0o644)))
	if out, _, code := run(t, crashed); code != 0 || !strings.Contains(out, "records 2-7 stand only here") {
		t.Errorf("exit code %d:\n%s", code, out)
	}
}
