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
	"graven/internal/format/state"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/vaulttest"
)

// stateAfterKill returns the state of a recovered vault.
func stateAfterKill(t *testing.T, disk fsx.Disk) state.Map {
	store, err := vaulttest.Open(t.Context(), vaulttest.ScriptHost(disk, 2), base.Options{Scripted: true})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	v, err := store.Vault(t.Context(), "main")
	if err != nil {
		t.Fatal(err)
	}
	return v.View().State()
}

// TestLoadWithinABudget: a load keeps its changes in memory for as long as it continues, and yet a restart repeats few
// of them. When it pauses, the vault lets go of their memory without another write. A vault at rest makes room for those
// that are opened later.
func TestLoadWithinABudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := fsx.NewMem()
		host := base.Host{Disk: mem, Now: time.Now, After: time.After, Rand: rand.Reader}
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
		if puts := v.View().State().Puts(); puts != 20*ledger.BulkChunk {
			t.Errorf("only %d puts of the load are in memory", puts)
		}
		synctest.Wait()
		if m := stateAfterKill(t, mem.Clone()); m.Root() != root || m.Puts() > 4000 {
			t.Errorf("a restart repeated %d puts, and has the root %v instead of %v", m.Puts(), m.Root(), root)
		}
		rest()
		_, written := v.Ledger().Pages.At(v.View().Size())
		if m := v.View().State(); !written || m.Puts() != 0 || m.Weight() > 1000 || m.Root() != root {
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

// TestInterimSetWaitsForNoTimer: the clock stands still, as it nearly does for a very fast load. The set is written with
// the group that makes it due, and not before.
func TestInterimSetWaitsForNoTimer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := fsx.NewMem()
		host := base.Host{Disk: mem, Now: time.Now, After: time.After, Rand: rand.Reader}
		store, err := vaulttest.Create(t.Context(), host, base.CreateOptions{}, base.Options{Memory: 32 << 20, StatePuts: 3 * ledger.BulkChunk, ScrubPeriod: -1})
		if err != nil {
			t.Fatal(err)
		}
		defer store.Close()
		v, err := store.Vault(t.Context(), "main")
		if err != nil {
			t.Fatal(err)
		}
		for groups := 1; groups <= 7; groups++ {
			if _, err := v.Commit(t.Context(), vaulttest.Wide(fmt.Sprint(groups, "/"), ledger.BulkChunk)); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
			m, want := stateAfterKill(t, mem.Clone()), groups%3*ledger.BulkChunk
			if m.Puts() != want || m.Root() != v.View().State().Root() {
				t.Errorf("after %d groups, a restart repeats %d puts instead of %d, or has another root", groups, m.Puts(), want)
			}
		}
	})
}
