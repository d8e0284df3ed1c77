package ledger_test

import (
	"fmt"
	"strings"
	"testing"

	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/vaulttest"
)

// TestCheckFindsRepeats lets a committer forget what was used: a check names what it
// wrote twice.
func TestCheckFindsRepeats(t *testing.T) {
	alice, key := vaulttest.ActorKey(t, "alice", proof.TypeEd25519)
	for what, tx := range map[string]func() *vault.Tx{
		`id "once"`:      func() *vault.Tx { tx := vaulttest.Put("k", "v"); tx.ID = "once"; return tx },
		"signed request": func() *vault.Tx { return vaulttest.Signed(vaulttest.Put("k", "v"), "alice", alice) },
	} {
		mem := fsx.NewMem()
		s := vaulttest.NewScript(t, mem, vaulttest.Small)
		if _, err := s.SetPolicy(func(p *record.Policy) {
			p.Actors = []record.PolicyActor{{Actor: "alice", Keys: []string{key}}}
		}); err != nil {
			t.Fatal(err)
		}
		s.Group(tx())
		s.Vault.Ledger().Recent = ledger.NewRecent(s.Vault.Ledger().Recent.Transactions())
		s.Group(tx())
		s.Close()
		if found := fmt.Sprint(vaulttest.CheckAll(t, mem, true).Findings); !strings.Contains(found, what) {
			t.Errorf("%s: check finds %v", what, found)
		}
	}
}
