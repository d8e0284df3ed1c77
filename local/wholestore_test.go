package local_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"graven"
	"graven/internal/service/keybackup"
	"graven/internal/service/restoring"
	"graven/internal/testkit/retentiontest"
	"graven/local"
	"graven/record/retention"
)

func TestAStoreIsRestoredWithItsKeys(t *testing.T) {
	t.Parallel()
	ctx, dir := t.Context(), t.TempDir()
	in := func(name string) string { return filepath.Join(dir, name) }
	expect := func(want error, _ any, err error) {
		t.Helper()
		if !errors.Is(err, want) {
			t.Fatalf("got %v, expected %v", err, want)
		}
	}
	must := func(_ any, err error) {
		t.Helper()
		expect(nil, nil, err)
	}
	backUp := func(want error, s *graven.Store, to string, o local.BackupStoreOptions) {
		t.Helper()
		_, err := local.BackupStore(ctx, s, in(to), o)
		expect(want, nil, err)
	}
	put := func(v *graven.Vault) {
		t.Helper()
		tx := &graven.Tx{}
		tx.Put([]byte("name"), graven.Bytes([]byte("Ann")), graven.PutOptions{})
		must(v.Commit(ctx, tx))
	}
	private, public, err := local.NewRecoveryKey()
	must(nil, err)
	otherPrivate, otherPublic, err := local.NewRecoveryKey()
	must(nil, err)
	live, err := local.Create(ctx, in("live"), graven.CreateOptions{}, graven.Options{})
	must(nil, err)
	defer live.Close()
	v, err := live.Vault(ctx, "main")
	must(nil, err)
	must(v.Retention().SetClass(ctx, retention.Class{Name: "main", Mode: retention.Governance, Encrypt: true}, retention.Change{Actor: "me", Reason: "test"}))
	put(v)
	must(live.CreateVault(ctx, graven.CreateOptions{Vault: "second"}))

	r, err := local.Backup(ctx, live, "main", in("ledger"), graven.BackupOptions{})
	if expect(graven.ErrKeysNotSaved, r, err); r.Files == 0 {
		t.Errorf("the ledger was not copied: %+v", r)
	}
	must(local.Backup(ctx, live, "main", in("ledger"), graven.BackupOptions{LedgerOnly: true}))
	backUp(graven.ErrKeysNotSaved, live, "safe", local.BackupStoreOptions{})
	backUp(graven.ErrInvalid, live, "safe", local.BackupStoreOptions{RecoveryKey: private})
	backUp(graven.ErrInvalid, live, "live/inside", local.BackupStoreOptions{RecoveryKey: public})
	backUp(nil, live, "safe", local.BackupStoreOptions{RecoveryKey: public})
	backUp(keybackup.ErrDropsKey, live, "safe", local.BackupStoreOptions{RecoveryKey: otherPublic})
	backUp(nil, live, "safe", local.BackupStoreOptions{})

	reports, err := local.RestoreStore(ctx, in("safe"), in("copy"), otherPrivate, graven.Options{})
	expect(keybackup.ErrWrongKey, reports, err)
	for range 2 { // it can be repeated
		if reports, err = local.RestoreStore(ctx, in("safe"), in("copy"), private, graven.Options{}); err != nil || len(reports) != 2 {
			t.Fatalf("the restore gives %v, %v", reports, err)
		}
	}
	restored, err := local.Open(ctx, in("copy"), graven.Options{})
	must(nil, err)
	defer restored.Close()
	must(restored.Adopt(ctx, "main", graven.AdoptOptions{NothingNewer: true}))
	v, err = restored.Vault(ctx, "main")
	must(nil, err)
	if value, err := retentiontest.Get(v.View(), "name"); string(value) != "Ann" {
		t.Errorf("the value reads as %q, %v", value, err)
	}
	put(v)
	backUp(keybackup.ErrTestCopy, restored, "safe", local.BackupStoreOptions{})
	backUp(nil, restored, "own", local.BackupStoreOptions{})

	must(nil, errors.Join(os.Rename(in("own"), in("away")), os.Mkdir(in("own"), 0o700)))
	backUp(graven.ErrUnavailable, restored, "own", local.BackupStoreOptions{})
	backUp(keybackup.ErrInPlace, restored, "safe", local.BackupStoreOptions{TakeOver: true})
	must(nil, errors.Join(live.Close(), os.Rename(in("live"), in("former"))))
	backUp(nil, restored, "safe", local.BackupStoreOptions{TakeOver: true})
	must(nil, os.Rename(in("former"), in("live")))

	keys, _ := filepath.Glob(in("away/keys/*/data"))
	must(nil, os.RemoveAll(keys[0]))
	if _, err := local.RestoreStore(ctx, in("away"), in("keyless"), private, graven.Options{}); !errors.Is(err, restoring.ErrLoss) {
		t.Errorf("without the data keys, the restore gives %v", err)
	}

	must(nil, os.RemoveAll(in("live/vaults/second")))
	reader, err := local.Open(ctx, in("live"), graven.Options{ReadOnly: true})
	must(nil, err)
	defer reader.Close()
	backUp(graven.ErrDamaged, reader, "new", local.BackupStoreOptions{})
	backUp(nil, reader, "new", local.BackupStoreOptions{TakeOver: true})
}
