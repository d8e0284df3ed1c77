package vault_test

import (
	"crypto/rand"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/fsx"
	"graven/internal/testkit/vaulttest"
)

// TestLoadWithinABudget: a load postpones its pages for as long as it continues. When it pauses they are written, and
// the vault lets go of their memory without another write. A vault at rest makes room for those that are opened later.
func TestLoadWithinABudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		host := base.Host{Disk: fsx.NewMem(), Now: time.Now, After: time.After, Rand: rand.Reader}
		store, err := vaulttest.Create(t.Context(), host, base.CreateOptions{}, base.Options{Memory: 32 << 20, StatePuts: 2000, ScrubPeriod: -1})
		if err != nil {
			t.Fatal(err)
		}
		defer store.Close()
		v, err := store.Vault(t.Context(), "main")
		if err != nil {
			t.Fatal(err)
		}
		load := func(prefix string, groups int) {
			for i := range groups {
				if _, err := v.Commit(t.Context(), vaulttest.Wide(fmt.Sprint(prefix, i, "/"), ledger.BulkChunk)); err != nil {
					t.Fatal(err)
				}
				time.Sleep(700 * time.Millisecond)
			}
		}
		rest := func() {
			time.Sleep(5 * time.Second)
			synctest.Wait()
		}
		load("a", 20)
		root := v.View().State().Root()
		if sets := len(v.Ledger().Pages.Sets()); sets != 0 {
			t.Errorf("%d sets of pages were written during the load", sets)
		}
		rest()
		if m := v.View().State(); len(v.Ledger().Pages.Sets()) != 1 || m.Puts() != 0 || m.Weight() > 1000 || m.Root() != root {
			t.Errorf("after the load: %d sets, and %d puts in %d bytes", len(v.Ledger().Pages.Sets()), m.Puts(), m.Weight())
		}
		if n, err := v.View().Estimate(ledger.Query{Prefix: []byte("a1")}); n != 11*ledger.BulkChunk || err != nil {
			t.Errorf("%d keys begin with a1: %v", n, err)
		}

		load("b", 3)
		rest()
		held := v.View().State().Weight()
		var others []*vault.Vault
		for int64(len(others))*held < 4<<20 {
			other, err := store.CreateVault(t.Context(), base.CreateOptions{Vault: fmt.Sprint("v", len(others))})
			if others = append(others, other); err != nil {
				t.Fatal(err)
			}
		}
		rest()
		if now := v.View().State().Weight(); held < 100_000 || now > 1000 {
			t.Errorf("the vault held %d bytes alone, and holds %d beside %d others", held, now, len(others))
		}
	})
}
