package local_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"graven"
	"graven/local"
)

func TestABackupOfAnUnrecoveredVaultFails(t *testing.T) {
	ctx, dir := t.Context(), t.TempDir()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	s, err := local.Create(ctx, dir, graven.CreateOptions{}, graven.Options{})
	must(err)
	must(s.Close())
	meta := filepath.Join(dir, "vaults", "main", "meta")
	must(os.Rename(filepath.Join(meta, "keys", "priv"), filepath.Join(t.TempDir(), "keys")))
	for _, want := range []error{nil, graven.ErrUnrecovered} {
		s, err := local.Open(ctx, dir, graven.Options{ReadOnly: true})
		must(err)
		if r, err := local.Backup(ctx, s, "main", t.TempDir(), graven.BackupOptions{LedgerOnly: true}); !errors.Is(err, want) || r.Size == 0 {
			t.Errorf("the backup gives %+v, %v; expected %v", r, err, want)
		}
		must(s.Close())
		must(os.WriteFile(filepath.Join(meta, "host", "clean"), []byte("open\n"), 0o600))
	}
}
