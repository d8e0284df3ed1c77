package vault_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

// live is a short life of a vault on a disk whose calls may fail: it commits
// as long as it is let, and returns what was acknowledged and the errors met.
func live(d fsx.Disk) (acks []any, errs []error) {
	ctx := context.Background()
	value := strings.Repeat("v", 50)
	store, err := vaulttest.Create(ctx, vaulttest.ScriptHost(d, 1), base.CreateOptions{Genesis: vaulttest.Small}, vaulttest.ScriptOptions())
	if err != nil {
		return nil, []error{err}
	}
	v, err := store.Vault(ctx, "main")
	if err != nil {
		return nil, []error{err, store.Close()}
	}
	step := func(tx func() (*vault.Tx, error)) {
		t, err := tx()
		var receipts []*vault.Receipt
		if err == nil {
			receipts, err = vaulttest.CommitGroup(v, t)
		}
		if err != nil {
			errs = append(errs, err)
			return
		}
		r := receipts[0]
		line, err := v.View().Record(r.Seq)
		if err != nil {
			errs = append(errs, err)
			return
		}
		acks = append(acks, vaulttest.Acknowledged{Seq: r.Seq, Leaf: merkle.LeafHash(line), Head: proof.Checkpoint{Size: r.Size, Root: r.Root}})
	}
	plain := func(tx *vault.Tx) func() (*vault.Tx, error) { return func() (*vault.Tx, error) { return tx, nil } }
	step(plain(vaulttest.Put("a", "first")))
	step(plain(vaulttest.Wide("w", 6)))
	errs = append(errs, v.Publisher().Settle())
	for _, value := range []string{"0123456789", "9876543210"} {
		before := len(errs)
		var c vault.Content
		step(func() (tx *vault.Tx, err error) {
			c, err = v.Stage(ctx, strings.NewReader(strings.Repeat(value, 25)))
			tx = &vault.Tx{}
			tx.Put([]byte("big"), c, vault.PutOptions{})
			return tx, err
		})
		if len(errs) > before {
			c.Discard() // as callers do
		}
	}
	for i := range 8 {
		step(plain(vaulttest.Put(fmt.Sprint("fill", i), value+fmt.Sprint(i))))
	}
	errs = append(errs, v.Publisher().Settle())
	step(plain(vaulttest.Put("z", "last")))
	// Whatever happened, what can be seen is whole, and can be read.
	err = vaulttest.Remembers(v, acks)
	if errors.Is(err, base.ErrPoisoned) {
		err = fmt.Errorf("reads do not go on: %v", err) // of no kind
	}
	errs = append(errs, err)
	return acks, append(errs, store.Close())
}

// TestEveryCallFails lets each call of the disk fail, once and from then on. The errors are
// typed, reads go on, and after a restart on a sound disk, also one that lost power,
// everything acknowledged is there.
func TestEveryCallFails(t *testing.T) {
	counting := fsx.Fault(fsx.NewMem(), func(fsx.Call) error { return nil })
	acks, errs := live(counting)
	if err := errors.Join(errs...); err != nil || len(acks) < 10 {
		t.Fatalf("without faults: %d acknowledged, %v", len(acks), err)
	}
	ways := tally.RareCases(1, 1, 4, 8)
	var cuts atomic.Int64
	vaulttest.EachCall(t, 0, counting.Calls(), ways, tally.Cases(17, 1, 1), func(f vaulttest.Failure) error {
		mem := fsx.NewMem()
		mem.Record()
		acks, errs := live(f.On(mem))
		for _, err := range errs {
			if err != nil && !vaulttest.IsTyped(err) {
				t.Errorf("%v: %v is of no kind that a caller can tell", f, err)
			}
		}
		for state := range mem.CrashStates(fsx.CrashOptions{From: len(mem.Ops()), MaxPerPrefix: 2, Seed: uint64(f.Call)}) {
			cuts.Add(1)
			if err := rises(state.Disk, acks); err != nil {
				t.Errorf("%v, then a power cut (%s): %v", f, state.Desc, err)
			}
		}
		mem.Kill()
		if err := rises(mem, acks); err != nil {
			t.Errorf("%v: %v", f, err)
		} else if len(acks) > 0 && f.Call%4 == 0 {
			if r := vaulttest.CheckAll(t, mem, false); len(r.Findings) > 0 {
				t.Errorf("%v: check finds %v", f, r.Findings)
			}
		}
		return errors.Join(errs...)
	})
	tally.Add(t, tally.CrashStates, int(cuts.Load()))
}

// TestEveryCallOfARecoveryFails lets each call of the open after a kill fail, in a vault
// whose last group only the WAL holds. The next open has it, also if the power fails first.
func TestEveryCallOfARecoveryFails(t *testing.T) {
	tally.FromCI(t)
	mem := fsx.NewMem()
	acks, _ := live(mem)
	s := &vaulttest.Script{T: t, Host: vaulttest.ScriptHost(mem, 5)}
	s.Reopen()
	r := s.Group(vaulttest.Put("only", "in the WAL"))[0]
	acks = append(acks, vaulttest.Visible{Head: proof.Checkpoint{Size: r.Size, Root: r.Root}})
	mem.Kill()
	open := func(d fsx.Disk) error {
		store, err := vaulttest.Open(context.Background(), vaulttest.ScriptHost(d, 6), vaulttest.ScriptOptions())
		if err != nil {
			return err
		}
		_, err = store.Vault(context.Background(), "main")
		return errors.Join(err, store.Close())
	}
	counting := fsx.Fault(mem.Clone(), func(fsx.Call) error { return nil })
	if err := open(counting); err != nil {
		t.Fatal(err)
	}
	var cuts atomic.Int64
	vaulttest.EachCall(t, 0, counting.Calls(), tally.RareCases(2, 1, 2, 2), tally.Cases(5, 1, 1), func(f vaulttest.Failure) error {
		disk := mem.Clone()
		disk.Record()
		failed := open(f.On(disk))
		for state := range disk.CrashStates(fsx.CrashOptions{From: len(disk.Ops()), MaxPerPrefix: 2, Seed: uint64(f.Call)}) {
			cuts.Add(1)
			if err := rises(state.Disk, acks); err != nil {
				t.Errorf("%v, then a power cut (%s): %v", f, state.Desc, err)
			}
		}
		disk.Kill()
		if err := rises(disk, acks); err != nil {
			t.Errorf("%v: %v", f, err)
		}
		return failed
	})
	tally.Add(t, tally.CrashStates, int(cuts.Load()))
}

// rises opens what a process left and looks for what it acknowledged.
func rises(mem *fsx.Mem, acks []any) error {
	ctx := context.Background()
	store, err := vaulttest.Open(ctx, vaulttest.ScriptHost(mem, 2), vaulttest.ScriptOptions())
	if err != nil && len(acks) == 0 {
		return nil
	}
	if err != nil {
		return err
	}
	v, err := store.Vault(ctx, "main")
	if err != nil {
		if len(acks) == 0 {
			return store.Close()
		}
		return errors.Join(err, store.Close())
	}
	return errors.Join(vaulttest.Remembers(v, acks), store.Close())
}

// TestFullDiskLifts fills the disk, sees transactions refused whole, frees
// room, and goes on with the same vault.
// TestTooManyFilesLifts: a process that may open no more files for a while, for which others may
// have seen to, loses nothing by it.
func TestTooManyFilesLifts(t *testing.T) {
	none := false
	disk := fsx.Fault(fsx.NewMem(), func(c fsx.Call) error {
		if none && (c.Op == "create" || c.Op == "open") {
			return fsx.ErrTooManyFiles
		}
		return nil
	})
	s := vaulttest.NewScript(t, disk, nil)
	s.Group(vaulttest.Put("a", "1"))
	none = true
	if err := s.Vault.Publisher().Settle(); !errors.Is(err, base.ErrBusy) || errors.Is(err, base.ErrPoisoned) {
		t.Fatalf("no more files: %v", err)
	}
	s.Group(vaulttest.Put("b", "2"))
	none = false
	s.Group(vaulttest.Put("c", "3"))
	if err := s.Vault.Publisher().Settle(); err != nil {
		t.Fatal(err)
	}
	if s.Vault.Published() != s.Vault.View().Size() {
		t.Errorf("published are %d records of %d", s.Vault.Published(), s.Vault.View().Size())
	}
	s.Close()
}

func TestFullDiskLifts(t *testing.T) {
	full := false
	mem := fsx.NewMem()
	disk := fsx.Fault(mem, func(c fsx.Call) error {
		if full && (c.Op == "reserve" || c.Op == "write" || c.Op == "create") {
			return fsx.ErrNoSpace
		}
		return nil
	})
	s := vaulttest.NewScript(t, disk, nil)
	s.Group(vaulttest.Put("a", "1"))
	full = true
	value := strings.Repeat("x", 2<<20/16)
	refused := 0
	for i := range 64 { // until what was reserved is used up
		if _, err := vaulttest.CommitGroup(s.Vault, vaulttest.Put(fmt.Sprint("b", i), value+fmt.Sprint(i))); err != nil {
			if !errors.Is(err, base.ErrFull) || errors.Is(err, base.ErrPoisoned) {
				t.Fatalf("a full disk gives %v", err)
			}
			refused++
		}
	}
	if refused == 0 {
		t.Fatal("the full disk refused nothing")
	}
	before := s.Vault.View().Size()
	full = false
	s.Group(vaulttest.Put("c", "3", "b63", "which was refused"))
	if got := s.Vault.View().Size(); got != before+2 {
		t.Fatalf("size %d after %d and one more transaction", got, before)
	}
	if _, err := s.Vault.View().Get([]byte("a")); err != nil {
		t.Fatal(err)
	}
	s.Close()
	s.Reopen()
	if _, err := s.Vault.View().Get([]byte("c")); err != nil {
		t.Fatal(err)
	}
	s.Close()
}
