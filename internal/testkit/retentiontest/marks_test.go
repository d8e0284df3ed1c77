package retentiontest

import (
	"errors"
	"testing"

	"graven/internal/copy/backup"
	"graven/internal/engine/base"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/check"
	"graven/internal/storage/fsx"
)

func TestAnOlderKeyringKeepsTheShredsOfABackup(t *testing.T) {
	t.Parallel()
	f, ledger, older, newer := withPeople(t, base.Options{}), fsx.NewMem(), fsx.NewMem(), fsx.NewMem()
	_, err := backup.Run(t.Context(), f.Store, "main", ledger, backup.Options{})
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
		t.Errorf("the shredded key is in %q of the backup; the warnings are %q", fileWithKey(t, newer, id), check.Warnings(old.Vault))
	}
	restore(newer, "newer")
	restore(older, "older")
	if _, err := Get(old.Vault.View(), "a"); !errors.Is(err, retention.ErrErased) || fileWithKey(t, old.Disk, id) != "" || warnsOf(old.Vault, "marks keys") {
		t.Errorf("after both restores a read gives %v; the warnings are %q", err, check.Warnings(old.Vault))
	}
	old.reads("b", []byte("of bob"))
}
