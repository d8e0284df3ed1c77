//go:build linux

package keeper_test

import (
	"errors"
	"io/fs"
	"path/filepath"
	"testing"

	"graven/internal/engine/vault"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
)

// TestKeyring makes a keyring and shreds a key while requests are answered.
func TestKeyring(t *testing.T) {
	dir := folder(t)
	create(t, dir)
	s, v, _ := open(t, dir, keep(t, dir))
	defer s.Close()
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(retentionadmin.New(v).SetClass(t.Context(), retention.Class{Name: "people", Mode: retention.Governance, Encrypt: true}, retention.Change{}))
	tx := &vault.Tx{Class: "people", DataSubject: "c-1"}
	tx.Put([]byte("k"), vault.Bytes([]byte("v")), vault.PutOptions{})
	must(v.Commit(t.Context(), tx))
	report, err := retentionadmin.New(v).Shred(t.Context(), retention.ShredRequest{DataSubject: "c-1"})
	must(nil, err)
	if keys, err := v.Keyring().Describe(); err != nil || keys.Shredded != report.Shredded[0].Seq {
		t.Errorf("the keyring was not rewritten: %+v, %v; pending: %q", keys, err, report.Pending)
	}
	e, err := v.View().Get([]byte("k"))
	must(nil, err)
	if _, err := v.View().Value(e); !errors.Is(err, retention.ErrErased) {
		t.Errorf("after the shred: %v", err)
	}
	must(nil, filepath.WalkDir(filepath.Join(dir, "vaults/main/meta/keys/data"), func(name string, e fs.DirEntry, err error) error {
		must(nil, err)
		info, err := e.Info()
		if err == nil && info.Mode().Perm()&0o077 != 0 {
			t.Errorf("%s has the mode %v", name, info.Mode())
		}
		return err
	}))
}
