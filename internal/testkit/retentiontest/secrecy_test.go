package retentiontest

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"strings"
	"testing"

	"graven/internal/copy/backup"
	"graven/internal/copy/delta"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/maintenance/scrub"
	"graven/internal/storage/fsx"
)

// on returns a fixture with the same clock on an empty disk, whose store is yet to be opened.
func (f *Fixture) on(o base.Options) *Fixture {
	other := &Fixture{T: f.T, Disk: fsx.NewMem(), Clock: f.Clock, Options: o}
	f.T.Cleanup(func() {
		if other.Store != nil {
			_ = other.Store.Close()
		}
	})
	return other
}

// restored returns a new store with the ledger of a backup.
func (f *Fixture) restored(saved fsx.Disk) *Fixture {
	other := f.on(f.Options)
	s, err := store.OpenForRestore(f.T.Context(), other.Host(), other.Options, scrub.New)
	f.Must(err)
	_, err = backup.Restore(f.T.Context(), s, backup.In(saved), backup.RestoreOptions{})
	other.use(s, err)
	return other
}

func (f *Fixture) dataKeyOf(key string) *encryption.DataKey {
	f.T.Helper()
	versions, err := retentionadmin.New(f.Vault).Show(f.T.Context(), []byte(key))
	f.Must(err)
	id, err := encryption.ParseKeyID(versions[0].DataKey)
	f.Must(err)
	data, err := f.Vault.Ledger().DataKeys.Key(id)
	f.Must(err)
	return data
}

// requireAbsent searches bytes for a secret, also in hex and base64.
func requireAbsent(t *testing.T, where string, text []byte, secrets ...[]byte) {
	t.Helper()
	for _, secret := range secrets {
		for _, form := range []string{string(secret), hex.EncodeToString(secret), base64.RawStdEncoding.EncodeToString(secret[:len(secret)/3*3])} {
			if bytes.Contains(text, []byte(form)) {
				t.Errorf("%s contains %.40q", where, form)
			}
		}
	}
}

// TestNoPlaintextOnAnyDisk searches every byte that was ever written to the store, its mirror and its backup. That covers
// the WAL and temporary files, also those that are gone again.
func TestNoPlaintextOnAnyDisk(t *testing.T) {
	t.Parallel()
	ctx, f := t.Context(), New(t, base.Options{})
	mirror, backup := f.on(base.Options{}), fsx.NewMem()
	disks := map[string]*fsx.Mem{"store": f.Disk.(*fsx.Mem), "mirror": mirror.Disk.(*fsx.Mem), "backup": backup}
	for _, disk := range disks {
		disk.Record()
	}
	const subject = "customer-4711"
	secret := []byte("the diagnosis is confidential")
	f.Class("people", "none", retention.Governance, true)
	f.Put("open", []byte("this value is in clear text"), "", "")
	f.Put("small", secret, "people", subject)
	f.Put("large", bytes.Repeat(secret, 20_000), "people", subject)
	f.Put("border", bytes.Repeat(secret, 10_000)[:256<<10], "people", subject)
	wide := &vault.Tx{Class: "people", DataSubject: subject}
	for range 100 {
		wide.Append(vault.Bytes(secret), "")
	}
	_, err := f.Vault.Commit(ctx, wide)
	f.Must(err)
	f.Put("other", []byte("another person"), "people", "somebody else")
	keys := []*encryption.DataKey{f.dataKeyOf("small"), f.dataKeyOf("large")}

	mirror.Store, err = store.OpenForSync(ctx, mirror.Host(), base.Options{}, scrub.New)
	f.Must(err)
	sync := func() {
		f.Must(f.Vault.Publish())
		_, err := delta.Sync(ctx, delta.SourceOf(f.Vault), delta.NewMirror(mirror.Store, "main", delta.Options{}))
		f.Must(err)
	}
	sync()
	err = BackupWithKeys(ctx, f.Store, backup)
	f.Must(err)
	seq := f.shreds(subject, 2)
	sync()

	for name, disk := range disks {
		var all []byte
		for _, op := range disk.Ops() {
			all = append(all, op.Data...)
		}
		if !bytes.Contains(all, []byte("this value is in clear text")) {
			t.Fatalf("the search does not see what is written to the %s", name)
		}
		requireAbsent(t, "what was written to the "+name, all, secret, []byte(subject), keys[0].Secret[:], keys[1].Secret[:])
		if name != "store" && bytes.Contains(all, []byte("graven-keyring")) {
			t.Errorf("the %s has a keyring", name)
		}
	}
	for _, key := range keys {
		if name := fileWithKey(t, f.Disk, key.ID.String()); name != "" {
			t.Errorf("%s still has the shredded data key %v", name, key.ID)
		}
	}

	// The older backup of the ledger, alone and with the present keyring, does not bring the value back.
	old, keyring := f.restored(backup), fsx.NewMem()
	if _, err := Get(old.Vault.View(), "small"); !errors.Is(err, retention.ErrNoKey) {
		t.Errorf("a restored backup gives %v", err)
	}
	_, err = CopyKeyring(ctx, f.Vault, keyring, "safe")
	f.Must(err)
	_, err = old.Vault.Keyring().Restore(ctx, keyring, "safe")
	f.Must(err)
	old.erased("small", seq)
	old.erased("large", seq)
	old.reads("other", []byte("another person"))

	mirror.Reopen()
	mirror.erased("small", seq)
	if _, err := Get(mirror.Vault.View(), "other"); !errors.Is(err, retention.ErrNoKey) {
		t.Errorf("a mirror gives %v", err)
	}
}

// A read would decrypt ciphertext wherever it is stored, so whoever has only the blocks must not be able to put it back.
func TestCiphertextIsNoPlainValue(t *testing.T) {
	t.Parallel()
	f := New(t, base.Options{})
	f.Class("people", "none", retention.Governance, true)
	for key, size := range map[string]int{"small": 1, "large": 100_000} {
		f.Put(key, bytes.Repeat([]byte("secret"), size), "people", "")
		f.Reopen()
		e, err := f.Vault.View().Get([]byte(key))
		f.Must(err)
		v, err := f.Vault.View().StoredValue(e)
		f.Must(err)
		stored, err := v.Bytes()
		f.Must(err)
		if _, err := f.TryPut("copy", stored, "main", ""); !errors.Is(err, base.ErrInvalid) || !strings.Contains(err.Error(), "ciphertext") {
			t.Errorf("storing the ciphertext of a %s value gives %v", key, err)
		}
		f.Put("copy", stored, "people", "")
		f.reads("copy", stored)

		elsewhere := New(t, base.Options{})
		elsewhere.Class("people", "none", retention.Governance, true)
		elsewhere.Put("foreign", stored, "", "")
		elsewhere.reads("foreign", stored)
	}
}
