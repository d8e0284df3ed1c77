package cluster

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"testing"
	"testing/synctest"

	"graven/internal/engine/base"
	"graven/internal/format/record"
)

// TestWaitingKeysAreSealed: the keys of a vault that is being founded are encrypted as those of
// others are.
func TestWaitingKeysAreSealed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const head = "-----BEGIN AGE ENCRYPTED FILE-----\n"
		l := begin(t, 11, func(_ *Options, v *base.Options) {
			v.SealKey = func(text []byte) ([]byte, error) { return fmt.Appendf(nil, "%s%x", head, text), nil }
			v.OpenKey = func(_ string, file []byte) ([]byte, error) {
				return hex.DecodeString(string(bytes.TrimSpace(bytes.TrimPrefix(file, []byte(head)))))
			}
		}, "", "", "")
		n, id, keys := l.node(0), record.VaultID{7}, `{"Log":{"SKey":"PRIVATE+KEY+x"}}`
		if err := n.keepKeys(id, []byte(keys)); err != nil {
			t.Fatal(err)
		}
		if file, err := n.dir.ReadFile("keys/"+id.String(), 1<<10); err != nil || bytes.Contains(file, []byte("PRIVATE+KEY")) {
			t.Errorf("on the disk is %q, %v", file, err)
		}
		if got, err := n.keysOf(id); err != nil || string(got) != keys {
			t.Errorf("they are %q, %v", got, err)
		}
		if err := n.CreateVault(t.Context(), base.CreateOptions{Vault: "second"}); err != nil {
			t.Fatal(err)
		}
		l.put(n, "second", "key", "v")
		l.stop()
	})
}
