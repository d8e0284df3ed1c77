package vault_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

// fillBlock commits small groups until a block is full. All of them stay in the WAL.
func fillBlock(t *testing.T, mem *fsx.Mem) *vaulttest.Script {
	s := vaulttest.NewScript(t, mem, func(g *record.Genesis) { g.BlockBytes = 2400 })
	for i := 0; len(s.Vault.Ledger().Blocks.FullBlocks()) == 0; i++ {
		s.Group(vaulttest.Put(fmt.Sprint("k", i), fmt.Sprint("value ", i)))
	}
	return s
}

// TestCrashesInASealAreCheap cuts the power at each step of sealing a block of which the WAL holds many groups.
// Recovery must not read or hash the block once for each of them.
func TestCrashesInASealAreCheap(t *testing.T) {
	mem := fsx.NewMem()
	mem.Record()
	s := fillBlock(t, mem)
	defer s.Close()
	mem.Mark(vaulttest.Created{})
	mem.Mark(vaulttest.Visible{Head: s.Vault.View().Head()})
	from := len(mem.Ops())
	if err := s.Vault.Publisher().Settle(); err != nil {
		t.Fatal(err)
	}
	states := mem.CrashStates(fsx.CrashOptions{MaxPerPrefix: tally.Cases(2, 3, 64), Seed: tally.Seed(1), From: from})
	vaulttest.EachCut(t, states, func(state *fsx.CrashState, _ int) error {
		return vaulttest.ExamineCost(state, false, "blocks", "wal", "log")
	})
}

// TestRecoveryStops interrupts a recovery at many points. The next one must find everything.
func TestRecoveryStops(t *testing.T) {
	mem := fsx.NewMem()
	s := fillBlock(t, mem)
	defer s.Close()
	head, errStop := s.Vault.View().Head(), errors.New("stop")
	recoverUntil := func(disk *fsx.Mem, calls int) (left []uint64, _ error) {
		o := vaulttest.ScriptOptions()
		o.Recovering = func(_ string, done, total uint64) error {
			left = append(left, total-done)
			if len(left) == calls {
				return errStop
			}
			return nil
		}
		store, err := vaulttest.Open(t.Context(), vaulttest.ScriptHost(disk, 2), o)
		if err != nil {
			t.Fatal(err)
		}
		_, err = store.Vault(t.Context(), "main")
		return left, errors.Join(err, store.Close())
	}
	all, err := recoverUntil(mem.Clone(), 0)
	slices.Reverse(all)
	if err != nil || len(all) < 40 || !slices.IsSorted(all) || all[0] != 0 || all[1] != 1 {
		t.Fatalf("steps left, from the last call back: %v; error: %v", all, err)
	}
	for calls := len(all) - 1; calls > 0; calls -= 9 {
		disk := mem.Clone()
		left, err := recoverUntil(disk, calls)
		if !errors.Is(err, errStop) || errors.Is(err, base.ErrDamaged) || len(left) != calls+1 {
			t.Fatalf("stopped at call %d: %d calls, error %v", calls, len(left), err)
		}
		examineKilled(t, disk, head)
	}
}

// examineKilled recovers and checks a vault that has signed head.
func examineKilled(t *testing.T, disk *fsx.Mem, head proof.Checkpoint) {
	t.Helper()
	known := []any{vaulttest.Created{}, vaulttest.Visible{Head: head}}
	if err := vaulttest.Examine(&fsx.CrashState{Disk: disk, Events: known}, true); err != nil {
		t.Fatal(err)
	}
}

// TestChangedBufferIsNotSealed has a caller change a value after it was hashed, in a group that is large enough for tags.
func TestChangedBufferIsNotSealed(t *testing.T) {
	s := vaulttest.NewScript(t, fsx.NewMem(), func(g *record.Genesis) { g.BlockBytes = 100 << 10 })
	defer s.Close()
	tx := &vault.Tx{}
	var value []byte
	for i := range 10 {
		value = []byte(strings.Repeat(fmt.Sprint(i), 20<<10))
		tx.Put(value[:1], vault.Bytes(value), vault.PutOptions{})
	}
	value[100] = 'x'
	s.Group(tx)
	if err := s.Vault.Publisher().Settle(); err != nil {
		t.Fatal(err)
	}
	if len(s.Vault.Status().Damage) == 0 {
		t.Error("the seal reported no damage")
	}
}
