package e2e_test

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record/retention"
	"graven/internal/local"
	"graven/internal/maintenance/check"
	"graven/internal/maintenance/retentionadmin"
)

// A check that was given the passphrase unwraps the data keys, and so finds one that is damaged.
func TestCheckOpensAKeyringWithItsPassphrase(t *testing.T) {
	const head = "-----BEGIN AGE ENCRYPTED FILE-----\n"
	o := base.Options{
		SealKey: func(text []byte) ([]byte, error) { return fmt.Appendf(nil, "%s%x", head, text), nil },
		OpenKey: func(_ string, file []byte) ([]byte, error) {
			return hex.DecodeString(string(bytes.TrimSpace(bytes.TrimPrefix(file, []byte(head)))))
		},
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx, dir := t.Context(), filepath.Join(t.TempDir(), "store")
	s, err := local.Create(ctx, dir, base.CreateOptions{Vault: "main"}, o)
	must(err)
	v, err := s.Vault(ctx, "main")
	must(err)
	keep, err := retention.ParsePeriod("none")
	must(err)
	_, err = retentionadmin.New(v).SetClass(ctx, retention.Class{Name: "people", Keep: keep, Mode: retention.Compliance, Encrypt: true}, retention.Change{Actor: "officer"})
	must(err)
	tx := &vault.Tx{Actor: "clerk", Class: "people"}
	tx.Put([]byte("name"), vault.Bytes([]byte("Ann")), vault.PutOptions{})
	_, err = v.Commit(ctx, tx)
	must(err)
	must(s.Close())

	names, err := filepath.Glob(filepath.Join(dir, "vaults/main/meta/keys/data/*/*.keys"))
	must(err)
	text, err := os.ReadFile(names[0])
	must(err)
	lines := strings.Split(string(text), "\n")
	id, wrapped, _ := strings.Cut(lines[1], " ")
	lines[1] = id + " " + strings.Repeat("0", len(wrapped))
	must(os.WriteFile(names[0], []byte(strings.Join(lines, "\n")), 0o600))

	o.ReadOnly = true
	s, err = local.Open(ctx, dir, o)
	must(err)
	defer s.Close()
	report, err := check.Run(ctx, s, "main", check.Options{})
	must(err)
	if len(report.Findings) != 1 || !strings.HasSuffix(report.Findings[0].File, ".keys") {
		t.Errorf("the check finds %+v, and notes %q", report.Findings, report.Notes)
	}
}
