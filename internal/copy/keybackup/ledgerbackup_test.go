package keybackup_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"graven/internal/copy/backup"
	"graven/internal/copy/keybackup"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/local"
	"graven/internal/storage/fsx/osfs"
	"graven/internal/testkit/retentiontest"
)

// A failing step stands for a crash between the keys and the manifest.
func TestBackUpLedgerCommitsAfterItsStep(t *testing.T) {
	t.Parallel()
	ctx, dir := t.Context(), t.TempDir()
	s, err := local.Create(ctx, filepath.Join(t.TempDir(), "store"), base.CreateOptions{Vault: "main"}, base.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	manifest := func() []byte {
		text, err := os.ReadFile(filepath.Join(dir, "backup.txt"))
		if err != nil {
			t.Fatal(err)
		}
		return text
	}
	var told uint64
	first, err := keybackup.BackUpLedger(ctx, s, "main", dir, backup.Options{}, func(size uint64) (bool, error) {
		told = size
		return false, nil
	})
	if err != nil || told != first.Size {
		t.Fatalf("the step was told %d records, and the backup is %+v, %v", told, first, err)
	}
	earlier := manifest()

	v, err := s.Vault(ctx, "main")
	if err != nil {
		t.Fatal(err)
	}
	tx := &vault.Tx{}
	tx.Put([]byte("a"), vault.Bytes([]byte("1")), vault.PutOptions{})
	if _, err := v.Commit(ctx, tx); err != nil {
		t.Fatal(err)
	}
	crash := errors.New("crash")
	_, err = keybackup.BackUpLedger(ctx, s, "main", dir, backup.Options{}, func(size uint64) (bool, error) {
		told = size
		return false, crash
	})
	if !errors.Is(err, crash) || told <= first.Size {
		t.Fatalf("the step was told %d records after %d, and the error is %v", told, first.Size, err)
	}
	if !bytes.Equal(manifest(), earlier) {
		t.Error("the backup lists records whose step has failed")
	}
}

func TestUnprotectedSigningKeysGoOnceTheyAreSaved(t *testing.T) {
	t.Parallel()
	ctx, dir := t.Context(), t.TempDir()
	s, err := local.Create(ctx, t.TempDir(), base.CreateOptions{}, base.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	disk, err := osfs.Open(dir)
	if err == nil {
		err = errors.Join(retentiontest.BackupWithKeys(ctx, s, disk), disk.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
	for i, saved := range []bool{false, true} {
		r, err := keybackup.BackUpLedger(ctx, s, "main", dir, backup.Options{}, func(uint64) (bool, error) { return saved, nil })
		files, _ := filepath.Glob(filepath.Join(dir, "meta", "keys", "priv", "*.skey"))
		if err != nil || r.Keys == saved || (len(files) == 0) != saved {
			t.Fatalf("backup %d leaves %q: %+v, %v", i+1, files, r, err)
		}
	}
}
