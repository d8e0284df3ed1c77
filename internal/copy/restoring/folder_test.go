package restoring

import (
	"path/filepath"
	"sync"
	"testing"

	"graven/internal/copy/backup"
	"graven/internal/copy/indir"
	"graven/internal/copy/keybackup"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/local"
)

func TestAFolderThatAServerWrites(t *testing.T) {
	ctx, dir := t.Context(), t.TempDir()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	folder := filepath.Join(dir, "ledger")
	live, err := local.Create(ctx, filepath.Join(dir, "live"), base.CreateOptions{}, base.Options{})
	must(err)
	defer live.Close()
	v, err := live.Vault(ctx, "main")
	must(err)
	backUp := func() {
		_, err := indir.Backup(ctx, live, "main", folder, backup.Options{})
		must(err)
	}
	tx := &vault.Tx{}
	tx.Put([]byte("trade"), vault.Bytes([]byte("buy 100")), vault.PutOptions{})
	_, err = v.Commit(ctx, tx)
	must(err)
	backUp()

	store, err := local.OpenForRestore(ctx, filepath.Join(dir, "restored"), base.Options{})
	must(err)
	defer store.Close()
	nextRound := sync.OnceFunc(func() {
		_, err := v.Snapshot(ctx) // it seals the open block
		must(err)
		backUp()
	})
	report, err := FromFolder(ctx, store, folder, backup.RestoreOptions{Accept: func(backup.Info) error {
		nextRound()
		return nil
	}})
	must(err)
	if report.Size != v.View().Size() {
		t.Errorf("restored %d of %d records", report.Size, v.View().Size())
	}

	saved := keybackup.Vault{ID: v.ID().String()}
	saved.Name, saved.Archive, saved.RecoveryPoint = "main", folder, report.Size+2
	var f Findings
	(&Run{Source: folder + "/.", Keys: &KeyBackup{Vaults: []keybackup.Vault{saved}}}).compareRecoveryPoint(v, &f)
	if len(f.Shortfalls) != 1 {
		t.Errorf("a folder that ends before the recovery point gives %q", f.Shortfalls)
	}
}
