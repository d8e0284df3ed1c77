package server_test

import (
	"bytes"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/maintenance/check"
	"graven/internal/server"
	"graven/internal/server/tenants"
)

func TestDamageIsShown(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{})
	r.put(t, "protocol", "dose: 5 mg")
	auditor := r.grant(t, server.Grant{Actor: "a", Roles: []string{"audit"}})
	alter := func(from, to string) {
		f, err := os.OpenFile(filepath.Join(r.dir, "vaults/main/blocks/open/main-00000000.blk"), os.O_RDWR, 0)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		b, _ := os.ReadFile(f.Name())
		if _, err := f.WriteAt([]byte(to), int64(bytes.Index(b, []byte(from)))); err != nil {
			t.Fatal(err)
		}
	}
	expect := func(count string, withKey bool) {
		t.Helper()
		w := httptest.NewRecorder()
		r.handler.Metrics().ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
		for _, name := range []string{"damage", "findings"} {
			if !strings.Contains(w.Body.String(), "graven_vault_"+name+`{vault="main"} `+count) {
				t.Errorf("the metric %s is not %s", name, count)
			}
		}
		_, text := r.ask(t, auditor, ledgerAPI+"GetStatus", `{"vault":"main"}`)
		if strings.Contains(text, `"findings"`) != (count != "0") || strings.Contains(text, "cHJvdG9jb2w") != withKey {
			t.Errorf("the vault's status: %s", text)
		}
	}
	alter("5 mg", "9 mg")
	r.do(t, "GET", "/values/main/protocol", nil)
	expect("1", true)
	for tries, text := 0, ""; !strings.Contains(text, "main-00000000.blk"); tries++ { // it does not wait for a slow disk
		if _, text = r.do(t, "GET", "/status", nil); tries == 30 {
			t.Fatalf("the server's status: %s", text)
		}
	}
	if _, text := r.do(t, "GET", "/status", nil, "Authorization", "Bearer "+auditor); strings.Contains(text, "damage") {
		t.Errorf("a grant in one vault shows all vaults: %s", text)
	}
	recordReads(t, r.vault, false)
	expect("1", false)
	alter("9 mg", "5 mg")
	r.do(t, "POST", "/checks/main", nil)
	expect("0", false)
}

func TestOnlyTheIsolationNotePassesInAReadLedger(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{})
	r.put(t, "k", "v")
	recordReads(t, r.vault, false)
	r.do(t, "GET", "/values/main/k", nil)
	ledger, err := r.store.Vault(t.Context(), "main.reads")
	if err != nil {
		t.Fatal(err)
	}
	if err := (tenants.Level{}).Record(t.Context(), ledger); err != nil {
		t.Fatal(err)
	}
	if _, err := ledger.View().In(record.SpaceSystem).Get([]byte("apart")); err == nil {
		t.Error("the isolation level was written into the read ledger")
	}
	const note = `{"v":1,"level":1,"lacks":["x"]}`
	for damaged, c := range []struct {
		actor string
		space byte
		keys  []string
		value string
	}{
		{"", record.SpaceSystem, []string{"apart"}, note},
		{"someone", record.SpaceSystem, []string{"apart"}, note},
		{"", record.SpaceUser, []string{"apart"}, note},
		{"", record.SpaceSystem, []string{"other"}, note},
		{"", record.SpaceSystem, []string{"apart", "other"}, note},
		{"", record.SpaceSystem, []string{"apart"}, `{"v":1,"level":1,"more":1}`},
	} {
		tx := &vault.Tx{Actor: c.actor}
		tx.In(c.space)
		for _, key := range c.keys {
			tx.Put([]byte(key), vault.Bytes([]byte(c.value)), vault.PutOptions{Type: "application/json"})
		}
		if _, err := ledger.Commit(t.Context(), tx); err != nil {
			t.Fatal(err)
		}
		_, text := r.do(t, "POST", "/checks/main", nil)
		if _, err := check.Live(t.Context(), r.vault, check.Options{}, nil); err != nil { // it does not cover the read ledger
			t.Fatal(err)
		}
		if found := r.vault.Status().Damage; len(found) != damaged {
			t.Fatalf("after %+v, the damage is %v; the check said %s", c, found, text)
		}
	}
}
