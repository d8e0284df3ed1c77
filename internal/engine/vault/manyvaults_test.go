package vault_test

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/budget"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/maintenance/check"
	"graven/internal/storage/fsx"
	"graven/internal/storage/fsx/osfs"
	"graven/internal/testkit/heaptest"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

// withVaults returns n vaults of a store with a budget. Any warning in its log fails the test.
func withVaults(t *testing.T, b *budget.Budget, n int, genesis func(*record.Genesis)) (vaults []*vault.Vault, checkAll func()) {
	disk, err := osfs.Open(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	var log bytes.Buffer
	o := base.Options{Memory: b.Bytes(), Budget: b, SharedCache: true, ScrubPeriod: -1, PublishEvery: 20 * time.Millisecond, Logger: slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))}
	store, err := vaulttest.Create(t.Context(), base.Host{Disk: disk, Now: time.Now, After: time.After, Rand: rand.Reader}, base.CreateOptions{}, o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := store.Close(); err != nil || log.Len() > 0 {
			t.Errorf("%v\n%s", err, &log)
		}
	})
	for i := range n {
		v, err := store.CreateVault(t.Context(), base.CreateOptions{Vault: fmt.Sprint("v", i), Genesis: genesis})
		if err != nil {
			t.Fatal(err)
		}
		vaults = append(vaults, v)
	}
	return vaults, func() {
		for _, v := range vaults {
			if report, err := check.Run(t.Context(), store, v.Name(), check.Options{}); err != nil || len(report.Findings) > 0 {
				t.Errorf("%+v, %v", report, err)
			}
		}
	}
}

// An idle vault keeps no buffer of the size of its last group.
func TestIdleVaultsAreSmall(t *testing.T) {
	tally.FromCI(t)
	vaults, _ := withVaults(t, budget.New(budget.Least), 8, nil)
	before := heaptest.Live()
	for _, v := range vaults {
		tx := &vault.Tx{Actor: "script"}
		for i := range 8 * ledger.BulkChunk {
			tx.Put(fmt.Append(nil, i), vault.Bytes(fmt.Appendf(nil, "%400d", i)), vault.PutOptions{})
		}
		if _, err := v.Commit(t.Context(), tx); err != nil {
			t.Fatal(err)
		}
		if err := v.Publish(); err != nil {
			t.Fatal(err)
		}
		v.Compactor().HoldStill(t)
	}
	other := heaptest.Live() - before
	for _, v := range vaults {
		other -= v.Ledger().RunWeight() + v.View().State().Weight()
	}
	if other /= int64(len(vaults)); other > 100<<10 {
		t.Errorf("each vault holds %d bytes that the budget does not count", other)
	}
}

// Nor does a vault keep the group that startup has read from the WAL.
func TestOpenedVaultIsSmall(t *testing.T) {
	mem := fsx.NewMem()
	o := base.Options{Scripted: true, Queue: 16}
	store, err := vaulttest.Create(t.Context(), vaulttest.ScriptHost(mem, 1), base.CreateOptions{}, o)
	if err != nil {
		t.Fatal(err)
	}
	v, err := store.Vault(t.Context(), "main")
	if err != nil {
		t.Fatal(err)
	}
	tx := &vault.Tx{Actor: "script"}
	for i := range 10 {
		tx.Put(fmt.Append(nil, i), vault.Bytes(fmt.Appendf(nil, "%200000d", i)), vault.PutOptions{})
	}
	if _, err := vaulttest.CommitGroup(v, tx); err != nil {
		t.Fatal(err)
	}
	if err := store.Close(); err != nil {
		t.Fatal(err)
	}
	before := heaptest.Live()
	store, _ = vaulttest.OpenMain(t, mem, o)
	defer store.Close()
	if held := heaptest.Live() - before; held > 1<<20 {
		t.Errorf("the vault holds %d bytes", held)
	}
}

// Beside many others that fill the room, vaults spill while they are written and read, and while their runs and blocks end.
func TestManyVaultsSpill(t *testing.T) {
	tally.FromCI(t)
	const groups, keys = 30, 200
	b := budget.New(budget.Least)
	for range 300 {
		b.Join(func() {}).HoldRun(250 << 10)
	}
	vaults, checkAll := withVaults(t, b, 3, func(g *record.Genesis) { g.RunOps, g.BlockBytes = 13*keys, 100<<10 })
	key := func(i int) []byte { return fmt.Appendf(nil, "%100d", i*7919%10007) }
	var writers sync.WaitGroup
	for _, v := range vaults {
		writers.Go(func() {
			for group := range groups {
				tx := &vault.Tx{Actor: "script"}
				for i := group * keys; i < (group+1)*keys; i++ {
					tx.Put(key(i), vault.Bytes(fmt.Append(nil, i)), vault.PutOptions{})
				}
				if _, err := v.Commit(t.Context(), tx); err != nil {
					t.Error(err)
				}
				if values := vaulttest.ValuesOf(t, v); len(values) != (group+1)*keys || values[string(key(group))] != fmt.Sprint(group) {
					t.Errorf("%d values after group %d", len(values), group)
				}
				if group != 11 { // the run has taken 700 KiB by now
					continue
				}
				if err := errors.Join(v.Publish(), v.Compactor().Keep()); err != nil || v.Ledger().RunWeight() > 256<<10 {
					t.Errorf("the vault holds %d bytes for its run: %v", v.Ledger().RunWeight(), err)
				}
			}
		})
	}
	writers.Wait()
	checkAll()
}

// An idle vault spills when others grow, and that adds nothing to its log, although a snapshot is due.
func TestIdleVaultMakesRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem, b := fsx.NewMem(), budget.New(budget.Least)
		s := vaulttest.NewScript(t, mem, nil)
		s.Group(vaulttest.Wide("k", 4000))
		s.Close()
		store, err := vaulttest.Open(t.Context(), vaulttest.LiveHost(mem, 9), base.Options{Memory: b.Bytes(), Budget: b, WALBytes: 4096, SnapshotCommits: 1, ScrubPeriod: -1})
		if err != nil {
			t.Fatal(err)
		}
		defer store.Close()
		v, err := store.Vault(t.Context(), "main")
		if err != nil {
			t.Fatal(err)
		}
		size, held := v.View().Size(), v.Ledger().RunWeight()
		for range 200 {
			b.Join(func() {}).HoldRun(200 << 10)
		}
		time.Sleep(5 * time.Second)
		synctest.Wait()
		if now := v.Ledger().RunWeight(); held < 256<<10 || now > 2000 || v.View().Size() != size {
			t.Errorf("the vault held %d bytes and holds %d; its %d records became %d", held, now, size, v.View().Size())
		}
	})
}
