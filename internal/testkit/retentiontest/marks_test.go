package retentiontest

import (
	"errors"
	"testing"

	"graven"
	"graven/internal/storage/fsx"
)

func TestAnOlderKeyringKeepsTheShredsOfABackup(t *testing.T) {
	t.Parallel()
	f, ledger, older, newer := withPeople(t, graven.Options{}), fsx.NewMem(), fsx.NewMem(), fsx.NewMem()
	_, err := f.Store.Backup(t.Context(), "main", ledger, graven.BackupOptions{LedgerOnly: true})
	f.Must(err)
	f.backUpKeyring(older, "older")
	id := f.dataKeyOf("a").ID.String()
	f.shreds("ann", 1)
	f.backUpKeyring(newer, "newer")

	old := f.restored(ledger)
	restore := func(from fsx.Disk, name string) {
		_, err := old.Vault.Keyring().Restore(t.Context(), from, name)
		f.Must(err)
	}
	restore(older, "older")
	old.reads("a", []byte("of ann")) // the key is in memory now
	if old.backUpKeyring(newer, "newer"); fileWithKey(t, newer, id) != "" || !warnsOf(old.Vault, "marks keys as shredded") {
		t.Errorf("the shredded key is in %q of the backup; the warnings are %q", fileWithKey(t, newer, id), old.Vault.Warnings())
	}
	restore(newer, "newer")
	restore(older, "older")
	if _, err := Get(old.Vault.View(), "a"); !errors.Is(err, graven.ErrErased) || fileWithKey(t, old.Disk, id) != "" || warnsOf(old.Vault, "marks keys") {
		t.Errorf("after both restores a read gives %v; the warnings are %q", err, old.Vault.Warnings())
	}
	old.reads("b", []byte("of bob"))
}
