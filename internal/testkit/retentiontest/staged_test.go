package retentiontest

import (
	"bytes"
	"fmt"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record/retention"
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

			staged, err := f.Vault.StageBytes(t.Context(), value, c.named)
			f.Must(err)
			defer staged.Discard()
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
