package vault_test

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/vaulttest"
)

// TestGuessedLinksChangeNothing commits large transactions, of which some have one old key, to a vault whose callers
// hash ahead and to a scripted one. The state root covers every op line with its links.
func TestGuessedLinksChangeNothing(t *testing.T) {
	genesis := func(g *record.Genesis) { g.OpLines = 7000 } // about half are wide
	plain := vaulttest.NewScript(t, fsx.NewMem(), genesis)
	defer plain.Close()
	store, err := vaulttest.Create(t.Context(), vaulttest.ScriptHost(fsx.NewMem(), 1), base.CreateOptions{Genesis: genesis}, base.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	v, err := store.Vault(t.Context(), "main")
	if err != nil {
		t.Fatal(err)
	}
	random := rand.New(rand.NewPCG(1, 2))
	for i := range 30 {
		tx := vaulttest.Wide(fmt.Sprint(i, "/"), ledger.MinBulk+random.IntN(32))
		switch old := fmt.Append(nil, i-1, "/0"); random.IntN(6) {
		case 0:
			tx.Put(old, vault.Bytes(old), vault.PutOptions{})
		case 1:
			tx.Delete(old, vault.DeleteOptions{AllowAbsent: true})
		case 2:
			tx.Append(vault.Bytes(old), "")
		}
		plain.Group(tx)
		if _, err := v.Commit(t.Context(), tx); err != nil {
			t.Fatal(err)
		}
		if got, want := v.View().State().Root(), plain.Vault.View().State().Root(); got != want {
			t.Fatalf("transaction %d: the state root is %v, expected %v", i, got, want)
		}
	}
}
