package retentiontest

import (
	"bytes"
	"errors"
	"fmt"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/storage/fsx"
)

// A value that is staged before its key is known must not reach the disk in clear text if that key may inherit encryption.
func TestStagedValueMayInheritEncryption(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		encrypts               bool // the class "people"
		named, key             string
		clearStaged, clearKept bool
	}{
		{encrypts: true, key: "old"},
		{encrypts: true, key: "new", clearKept: true},
		{encrypts: true, named: "main", key: "old", clearStaged: true, clearKept: true},
		{key: "old", clearStaged: true, clearKept: true},
	} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			f := New(t, base.Options{})
			f.Class("people", "1y", retention.Governance, c.encrypts)
			f.Put("old", []byte("first"), "people", "")
			value := bytes.Repeat([]byte("a secret "), valueLimit/8)
			isOnDisk := func() bool {
				for _, content := range Files(t, f.Disk) {
					if bytes.Contains(content, value[:90]) {
						return true
					}
				}
				return false
			}

			f.Reopen() // forgets the unused data keys
			before, err := f.Vault.Keyring().Describe()
			f.Must(err)
			staged, err := f.Vault.StageBytes(t.Context(), value, c.named)
			f.Must(err)
			defer staged.Discard()
			if ring, err := f.Vault.Keyring().Describe(); err != nil || ring.Files != before.Files {
				t.Errorf("after staging, the keyring has %d files instead of %d (%v)", ring.Files, before.Files, err)
			}
			if got := isOnDisk(); got != c.clearStaged {
				t.Errorf("the staged value is on the disk in clear text: %v", got)
			}
			tx := &vault.Tx{Class: c.named}
			tx.Put([]byte(c.key), staged, vault.PutOptions{})
			_, err = f.Vault.Commit(t.Context(), tx)
			f.Must(err)
			f.reads(c.key, value)
			if got := isOnDisk(); got != c.clearKept {
				t.Errorf("the committed value is on the disk in clear text: %v", got)
			}
		})
	}
}

func TestStagingNeedsNoKeyringForAValueInClearText(t *testing.T) {
	t.Parallel()
	f, backup := New(t, base.Options{}), fsx.NewMem()
	f.Class("people", "1y", retention.Governance, true)
	f.Put("old", []byte("first"), "people", "")
	_, err := retentionadmin.New(f.Vault).Bind(t.Context(), retention.Binding{Scope: retention.Scope{Kind: retention.OfPrefix, Value: "staff/"}, Class: "people"}, By)
	f.Must(err)
	f.backUpKeyring(backup, "safe")
	f.changeKeyring(func(name string, text []byte) []byte { return map[bool][]byte{false: text}[name == "master"] })
	value := bytes.Repeat([]byte("a secret "), valueLimit/8)
	commit := func(key string, c vault.Content) error {
		tx := &vault.Tx{}
		tx.Put([]byte(key), c, vault.PutOptions{})
		_, err := f.Vault.Commit(t.Context(), tx)
		return err
	}

	if _, err := f.Vault.StageBytes(t.Context(), value, "people"); !errors.Is(err, retention.ErrNoKey) {
		t.Fatalf("staging for the encrypted class gives %v", err)
	}
	staged, err := f.Vault.StageBytes(t.Context(), value, "")
	f.Must(err)
	defer staged.Discard()
	if err := commit("old", staged); !errors.Is(err, retention.ErrNoKey) {
		t.Fatalf("a commit that inherits encryption gives %v", err)
	}
	var exported bytes.Buffer // as a node of a cluster hands the value to another
	f.Must(staged.Export(&exported))
	imported, err := f.Vault.ImportStaged(t.Context(), &exported)
	f.Must(err)
	defer imported.Discard()
	for name, content := range Files(t, f.Disk) {
		if bytes.Contains(content, value[:90]) {
			t.Errorf("%s has the staged value in clear text", name)
		}
	}
	f.Must(commit("new", staged))
	f.reads("new", value)

	_, err = f.Vault.Keyring().Restore(t.Context(), backup, "safe")
	f.Must(err)
	f.Must(commit("old", imported))
	f.Reopen()
	f.reads("old", value)
	if id := f.dataKeyOf("old").ID; id == (encryption.KeyID{}) {
		t.Error("the record uses the temporary key")
	}
}

// A client that may not read cannot verify its receipt if the commit replaces the key that it was told.
func TestAValueKeepsItsKeyWhereAVerifiedWriteCanInherit(t *testing.T) {
	t.Parallel()
	f := New(t, base.Options{})
	f.Class("people", "1y", retention.Governance, true)
	f.Class("plain", "1y", retention.Governance, false)
	f.Put("old", []byte("first"), "people", "")
	_, err := retentionadmin.New(f.Vault).Bind(t.Context(), retention.Binding{Scope: retention.Scope{Kind: retention.OfPrefix, Value: "other/"}, Class: "plain"}, By)
	f.Must(err)
	staged, err := f.Vault.StageBytes(t.Context(), bytes.Repeat([]byte("a secret "), valueLimit/8), "")
	f.Must(err)
	defer staged.Discard()
	told := staged.ProvisionalKey()
	tx := &vault.Tx{FixedClass: true}
	tx.Put([]byte("old"), staged, vault.PutOptions{})
	_, err = f.Vault.Commit(t.Context(), tx)
	f.Must(err)
	if told == nil || told.KeyID != f.dataKeyOf("old").ID {
		t.Error("the record has another key than the staged value had")
	}
}
