package vault_test

import (
	"crypto/rand"
	"fmt"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/vaulttest"
)

// loadedVault opens a vault with a budget in which each large group ends a run. load commits one such group.
func loadedVault(t *testing.T) (v *vault.Vault, load func()) {
	host := base.Host{Disk: fsx.NewMem(), Now: time.Now, After: time.After, Rand: rand.Reader}
	shortRuns := func(g *record.Genesis) { g.RunOps = ledger.BulkChunk }
	store, err := vaulttest.Create(t.Context(), host, base.CreateOptions{Genesis: shortRuns}, base.Options{Memory: 64 << 20, ScrubPeriod: -1})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { store.Close() })
	if v, err = store.Vault(t.Context(), "main"); err != nil {
		t.Fatal(err)
	}
	groups := 0
	return v, func() {
		groups++
		if _, err := v.Commit(t.Context(), vaulttest.Wide(fmt.Sprint(groups, "/"), ledger.BulkChunk)); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
	}
}

func TestValueIndexWaitsForALoadWithinLimits(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2))
	synctest.Test(t, func(t *testing.T) {
		v, load := loadedVault(t)
		covered := func(groups int) uint64 {
			for range groups {
				load()
				time.Sleep(2 * time.Second)
			}
			synctest.Wait()
			return v.Ledger().Indexes.Runs()
		}
		if runs := covered(5); runs != 0 {
			t.Errorf("%d runs are covered during a short load", runs)
		}
		time.Sleep(5 * time.Second)
		if runs := covered(0); runs != 5 {
			t.Errorf("%d of 5 runs are covered after the load", runs)
		}
		if runs := covered(20); runs < 5+14 {
			t.Errorf("only %d runs are covered in a load that does not end", runs)
		}
	})
}

func TestLoadIsSettledBeforeItMustWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v, load := loadedVault(t)
		for group := range 2 * ledger.RunPressure { // no time passes, so the publisher's timer never fires
			if load(); v.Ledger().EndedRuns() >= ledger.RunPressure/2 {
				t.Fatalf("%d runs wait for their segments after group %d", v.Ledger().EndedRuns(), group)
			}
		}
	})
}
