package backup_test

import (
	"maps"
	"strings"
	"testing"

	"graven/internal/copy/backup"
	"graven/internal/engine/vault"
	"graven/internal/format/merkle"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/vaulttest"
)

// A restored vault has the original's index, byte for byte, and starts at the end of its log.
func TestRestoredVaultHasItsIndex(t *testing.T) {
	t.Run("without a full tile", func(t *testing.T) { restoredVaultHasItsIndex(t, 0) })
	t.Run("with full tiles", func(t *testing.T) { restoredVaultHasItsIndex(t, 2*merkle.TileWidth) })
}

func restoredVaultHasItsIndex(t *testing.T, records uint64) {
	original, saved := fsx.NewMem(), fsx.NewMem()
	s := vaulttest.BackedUpVault(t, original)
	for s.Vault.View().Size() < records {
		txs := make([]*vault.Tx, 100)
		for i := range txs {
			txs[i] = vaulttest.Put("again", "the same")
		}
		s.Group(txs...)
	}
	s.Grow(2)
	s.Backup(saved, backup.Options{})
	want := vaulttest.ValuesOf(t, s.Vault)
	s.Close()
	vaulttest.Rebuild(t, original) // finishes the merges

	restored, err := vaulttest.Restored(backup.In(saved), false)
	if err != nil {
		t.Fatal(err)
	}
	segments := func(d fsx.Disk) map[string]string {
		files := vaulttest.ContentOf(t, d)
		maps.DeleteFunc(files, func(name, _ string) bool {
			return !strings.Contains(name, "index/") && !strings.Contains(name, "tile/")
		})
		return files
	}
	if got, want := segments(restored), segments(original); len(want) == 0 || !maps.Equal(got, want) {
		t.Errorf("the %d index files and tiles are not the %d of the original", len(got), len(want))
	}

	store, v := vaulttest.OpenMain(t, restored, vaulttest.ReadingOptions())
	defer store.Close()
	st := v.Status()
	if replayed := st.Size - v.Ledger().Startup.Entry.Size; replayed >= v.Ledger().Genesis.RunRecords || len(st.Notes) > 0 {
		t.Errorf("startup replayed %d of %d records, with notes %q", replayed, st.Size, st.Notes)
	}
	if got := vaulttest.ValuesOf(t, v); !maps.Equal(got, want) {
		t.Errorf("the restored vault holds %v, expected %v", got, want)
	}
}
