package vault_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"graven/internal/format/proof"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

// TestCrashStates cuts the power after every disk operation of the story, in
// every way that the crash model of package fsx knows.
func TestCrashStates(t *testing.T) {
	tally.FromCI(t)
	perPrefix, least := tally.RareCases(1, 8, 60, 1000), tally.RareCases(500, 3_000, 8_000, 50_000)
	mem := fsx.NewMem()
	vaulttest.Story(t, mem)
	n := vaulttest.EachCut(t, mem.CrashStates(fsx.CrashOptions{MaxPerPrefix: perPrefix, Seed: tally.Seed(1)}), func(state *fsx.CrashState, n int) error {
		// Not the log: looking up one old record reads up to 256 lines, which is more than these files have.
		return vaulttest.ExamineCost(state, n%64 == 0, "blocks", "wal")
	})
	files := vaulttest.FilesBelow(t, mem, "vaults/main")
	for _, made := range []string{"/index/keys/0-", "/index/keys/1-", "/state/", "/blocks/sealed/"} {
		if !slices.ContainsFunc(files, func(f string) bool { return strings.Contains(f, made) }) {
			t.Errorf("the story makes no %s", made)
		}
	}
	if n < least {
		t.Errorf("%d states are too few to prove anything; wanted %d", n, least)
	}
}

// TestCrashesInRecovery cuts the power again while what the first cut left is
// being recovered.
func TestCrashesInRecovery(t *testing.T) {
	tally.FromCI(t)
	every := tally.RareCases(7001, 3001, 1009, 53) // of the first crashes
	perPrefix, least := tally.Cases(2, 6, 6), tally.RareCases(100, 1_000, 3_000, 50_000)
	mem := fsx.NewMem()
	vaulttest.Story(t, mem)
	born := func(state *fsx.CrashState) bool { return slices.Contains(state.Events, any(vaulttest.Created{})) }
	n := vaulttest.EachCut(t, func(yield func(*fsx.CrashState) bool) {
		for state := range vaulttest.Some(every, mem.CrashStates(fsx.CrashOptions{MaxPerPrefix: 64, Seed: 2}), born) {
			disk := state.Disk
			disk.Record()
			for _, e := range state.Events {
				disk.Mark(e)
			}
			if err := vaulttest.Examine(&fsx.CrashState{Events: state.Events, Disk: disk}, false); err != nil {
				t.Fatalf("the first crash, after operation %d (%s): %v", state.Prefix, state.Desc, err)
			}
			for again := range disk.CrashStates(fsx.CrashOptions{MaxPerPrefix: perPrefix, Seed: tally.Seed(1)}) {
				if len(again.Events) < len(state.Events) {
					continue // before the marks were set
				}
				again.Desc = fmt.Sprintf("%s, in the recovery from operation %d (%s)", again.Desc, state.Prefix, state.Desc)
				if !yield(again) {
					return
				}
			}
		}
	}, func(state *fsx.CrashState, _ int) error { return vaulttest.Examine(state, false) })
	if n < least {
		t.Errorf("%d states are too few; wanted %d", n, least)
	}
}

// process is a disk below one on which a process is killed: a sync that it does not come
// to has not failed, and a later one counts.
type process struct{ fsx.Disk }

func (p process) Open(name string, mode fsx.Mode) (fsx.File, error) {
	f, err := p.Disk.Open(name, mode)
	if err != nil {
		return nil, err
	}
	return struct{ fsx.File }{f}, nil // no fsx.SyncFailer
}

// TestKillsThenPowerCuts kills the process at every call that changes something,
// lets a second one recover and commit, and cuts the power at every moment of
// that: what the second reads may be what the first had not synced.
func TestKillsThenPowerCuts(t *testing.T) {
	tally.FromCI(t)
	count := fsx.Fault(fsx.NewMem(), func(fsx.Call) error { return nil })
	live(count)
	perPrefix, stride := tally.Cases(1, 2, 3), tally.RareCases(83, 37, 9, 1) // of all calls every so many
	kills := 0
	states := vaulttest.EachCut(t, func(yield func(*fsx.CrashState) bool) {
		for n := range tally.Every(stride, count.Calls()) {
			mem := fsx.NewMem()
			mem.Record()
			changes, dead := false, false
			acks, _ := live(fsx.Fault(process{mem}, func(c fsx.Call) error {
				if c.N == n {
					changes, dead = c.Mutates() || c.Op == "sync" || c.Op == "syncdir", true
				}
				if dead {
					return fsx.ErrIO
				}
				return nil
			}))
			mem.Kill()
			if !changes || len(acks) == 0 {
				continue
			}
			kills++
			from := len(mem.Ops())
			if err := secondLife(mem); err != nil {
				t.Fatalf("killed at call %d: %v", n, err)
			}
			for state := range mem.CrashStates(fsx.CrashOptions{MaxPerPrefix: perPrefix, Seed: tally.Seed(uint64(n)), From: from}) {
				state.Events = slices.Concat(acks, state.Events)
				state.Desc = fmt.Sprintf("%s, killed at call %d before", state.Desc, n)
				if !yield(state) {
					return
				}
			}
		}
	}, func(state *fsx.CrashState, _ int) error { return rises(state.Disk, state.Events) })
	if kills < 280/stride || states < 3000/stride {
		t.Errorf("only %d kills and %d power cuts", kills, states)
	}
}

// secondLife opens what another process left, commits, settles, and commits again.
func secondLife(mem *fsx.Mem) error {
	store, err := vaulttest.Open(context.Background(), vaulttest.ScriptHost(mem, 7), vaulttest.ScriptOptions())
	if err != nil {
		return err
	}
	v, err := store.Vault(context.Background(), "main")
	if err != nil {
		return err
	}
	for i := range 3 {
		receipts, err := vaulttest.CommitGroup(v, vaulttest.Put("second", fmt.Sprint("life", i)))
		if err != nil {
			return err
		}
		mem.Mark(vaulttest.Visible{Head: proof.Checkpoint{Size: receipts[0].Size, Root: receipts[0].Root}})
		if i == 1 {
			if err := v.Publisher().Settle(); err != nil {
				return err
			}
		}
	}
	return nil
}
