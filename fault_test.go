package graven

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"sync/atomic"
	"testing"

	"graven/internal/fsx"
	"graven/internal/tally"
	"graven/merkle"
	"graven/proof"
)

// typed are the kinds of error that a caller may meet when the disk fails.
var typed = []error{ErrFull, ErrPoisoned, ErrDamaged, ErrReadOnly, fsx.ErrIO, fsx.ErrNoSpace, fsx.ErrTooManyFiles, fsx.ErrShort, fs.ErrNotExist}

func isTyped(err error) bool {
	for _, t := range typed {
		if errors.Is(err, t) {
			return true
		}
	}
	return false
}

// live is a short life of a vault on a disk whose calls may fail: it commits
// as long as it is let, and returns what was acknowledged and the errors met.
func live(d fsx.Disk) (acks []any, errs []error) {
	ctx := context.Background()
	value := strings.Repeat("v", 50)
	store, err := Create(ctx, scriptHost(d, 1), CreateOptions{genesis: small}, scriptOptions())
	if err != nil {
		return nil, []error{err}
	}
	v, err := store.Vault(ctx, "main")
	if err != nil {
		return nil, []error{err, store.Close()}
	}
	step := func(tx func() (*Tx, error)) {
		t, err := tx()
		var receipts []*Receipt
		if err == nil {
			receipts, err = commitGroup(v, t)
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
		acks = append(acks, acknowledged{r.Seq, merkle.LeafHash(line), proof.Checkpoint{Size: r.Size, Root: r.Root}})
	}
	plain := func(tx *Tx) func() (*Tx, error) { return func() (*Tx, error) { return tx, nil } }
	step(plain(put("a", "first")))
	step(plain(wide("w", 6)))
	errs = append(errs, v.publisher.settle())
	for _, value := range []string{"0123456789", "9876543210"} {
		before := len(errs)
		var c Content
		step(func() (tx *Tx, err error) {
			c, err = v.Stage(ctx, strings.NewReader(strings.Repeat(value, 25)))
			tx = &Tx{}
			tx.Put([]byte("big"), c, PutOptions{})
			return tx, err
		})
		if len(errs) > before {
			c.Discard() // as callers do
		}
	}
	for i := range 8 {
		step(plain(put(fmt.Sprint("fill", i), value+fmt.Sprint(i))))
	}
	errs = append(errs, v.publisher.settle())
	step(plain(put("z", "last")))
	// Whatever happened, what can be seen is whole, and can be read.
	err = remembers(v, acks)
	if errors.Is(err, ErrPoisoned) {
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
	ways := tally.Cases(1, 4, 8)
	var cuts atomic.Int64
	eachCall(t, 0, counting.Calls(), ways, 17, func(f failure) error {
		mem := fsx.NewMem()
		mem.Record()
		acks, errs := live(f.on(mem))
		for _, err := range errs {
			if err != nil && !isTyped(err) {
				t.Errorf("%v: %v is of no kind that a caller can tell", f, err)
			}
		}
		for state := range mem.CrashStates(fsx.CrashOptions{From: len(mem.Ops()), MaxPerPrefix: 2, Seed: uint64(f.call)}) {
			cuts.Add(1)
			if err := rises(state.Disk, acks); err != nil {
				t.Errorf("%v, then a power cut (%s): %v", f, state.Desc, err)
			}
		}
		mem.Kill()
		if err := rises(mem, acks); err != nil {
			t.Errorf("%v: %v", f, err)
		} else if len(acks) > 0 && f.call%4 == 0 {
			if r := checkAll(t, mem, false); len(r.Findings) > 0 {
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
	mem := fsx.NewMem()
	acks, _ := live(mem)
	s := &script{t: t, host: scriptHost(mem, 5)}
	s.reopen()
	r := s.group(put("only", "in the WAL"))[0]
	acks = append(acks, visible{proof.Checkpoint{Size: r.Size, Root: r.Root}})
	mem.Kill()
	open := func(d fsx.Disk) error {
		store, err := Open(context.Background(), scriptHost(d, 6), scriptOptions())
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
	eachCall(t, 0, counting.Calls(), 2, 5, func(f failure) error {
		disk := mem.Clone()
		disk.Record()
		failed := open(f.on(disk))
		for state := range disk.CrashStates(fsx.CrashOptions{From: len(disk.Ops()), MaxPerPrefix: 2, Seed: uint64(f.call)}) {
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
	store, err := Open(ctx, scriptHost(mem, 2), scriptOptions())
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
	return errors.Join(remembers(v, acks), store.Close())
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
	s := newScript(t, disk, nil)
	s.group(put("a", "1"))
	none = true
	if err := s.vault.publisher.settle(); !errors.Is(err, ErrBusy) || errors.Is(err, ErrPoisoned) {
		t.Fatalf("no more files: %v", err)
	}
	s.group(put("b", "2"))
	none = false
	s.group(put("c", "3"))
	if err := s.vault.publisher.settle(); err != nil {
		t.Fatal(err)
	}
	if s.vault.published() != s.vault.View().Size() {
		t.Errorf("published are %d records of %d", s.vault.published(), s.vault.View().Size())
	}
	s.close()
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
	s := newScript(t, disk, nil)
	s.group(put("a", "1"))
	full = true
	value := strings.Repeat("x", 2<<20/16)
	refused := 0
	for i := range 64 { // until what was reserved is used up
		if _, err := commitGroup(s.vault, put(fmt.Sprint("b", i), value+fmt.Sprint(i))); err != nil {
			if !errors.Is(err, ErrFull) || errors.Is(err, ErrPoisoned) {
				t.Fatalf("a full disk gives %v", err)
			}
			refused++
		}
	}
	if refused == 0 {
		t.Fatal("the full disk refused nothing")
	}
	before := s.vault.View().Size()
	full = false
	s.group(put("c", "3", "b63", "which was refused"))
	if got := s.vault.View().Size(); got != before+2 {
		t.Fatalf("size %d after %d and one more transaction", got, before)
	}
	if _, err := s.vault.View().Get([]byte("a")); err != nil {
		t.Fatal(err)
	}
	s.close()
	s.reopen()
	if _, err := s.vault.View().Get([]byte("c")); err != nil {
		t.Fatal(err)
	}
	s.close()
}
