//go:build !wasip1

package signer

import (
	"encoding/hex"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/local"
)

func TestMasterKey(t *testing.T) {
	store := filepath.Join(t.TempDir(), "store")
	s, err := local.Create(t.Context(), store, base.CreateOptions{}, base.Options{})
	check(t, err)
	check(t, s.Close())
	d := newDesk(t, store, "main")
	c := NewClient(d.socket)
	if _, err := c.MasterKey(record.VaultID{1}); !errors.Is(err, retention.ErrNoKey) || !c.LacksMasterKey(t.Context()) {
		t.Errorf("a signer without a secret gives %v", err)
	}

	d.end()
	if _, err := c.MasterKey(record.VaultID{1}); !errors.Is(err, base.ErrNoSigner) || c.LacksMasterKey(t.Context()) {
		t.Errorf("a signer that is down gives %v, or counts as one without a secret", err)
	}

	check(t, os.WriteFile(filepath.Join(d.dir, masterFile), []byte(strings.Repeat("ab", 32)+"\n"), 0o600))
	d.start()
	// printf 'graven-master-key 1 %s' "$id" | openssl dgst -sha256 -mac HMAC -macopt hexkey:"$(cat master.key)"
	const want = "bbbe12a93b059661d4b7665342e48763df6af6894b6b0fd83a3535bf679137bc"
	if key, err := c.MasterKey(record.VaultID{1}); err != nil || hex.EncodeToString(key[:]) != want || c.LacksMasterKey(t.Context()) {
		t.Errorf("the master key is %x, %v; expected %s", key, err, want)
	}
	if _, _, err := c.ask("POST", "/master-key", []byte("main\n")); !errors.Is(err, base.ErrRefused) {
		t.Errorf("a request without a vault's id gives %v", err)
	}
}
