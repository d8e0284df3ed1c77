package ledger_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

// TestReaderAfterAnyOperation reads beside a process that stands still after any operation,
// and what a power cut there would leave. Every acknowledged record below the published
// checkpoint is there, with its values.
func TestReaderAfterAnyOperation(t *testing.T) {
	tally.FromCI(t)
	mem, every := callers(t), tally.RareCases(7, 3, 1, 1)
	vaulttest.EachCut(t, vaulttest.Some(every, mem.CrashStates(fsx.CrashOptions{MaxPerPrefix: 2, Seed: 3}), func(state *fsx.CrashState) bool {
		return slices.Contains(state.Events, any(vaulttest.Created{}))
	}), func(state *fsx.CrashState, _ int) error {
		if _, err := state.Disk.Lock(vaultdir.LockFile, "a process that stands still"); err != nil {
			return err
		}
		o := vaulttest.ScriptOptions()
		o.ReadOnly = true
		store, err := vaulttest.Open(context.Background(), vaulttest.ScriptHost(state.Disk, 3), o)
		if err != nil {
			return err
		}
		v, err := store.Vault(context.Background(), "main")
		if err != nil {
			return errors.Join(err, store.Close())
		}
		shown := slices.DeleteFunc(slices.Clone(state.Events), func(e any) bool {
			a, ok := e.(vaulttest.Acknowledged)
			return !ok || a.Head.Size > v.View().Size()
		})
		return errors.Join(vaulttest.Remembers(v, shown), store.Close())
	})
}

// unhurried is a disk whose syncs take a moment, in which callers can run.
type unhurried struct{ fsx.Disk }

func (u unhurried) Open(name string, mode fsx.Mode) (fsx.File, error) {
	f, err := u.Disk.Open(name, mode)
	if err != nil {
		return nil, err
	}
	return unhurriedFile{f}, nil
}

type unhurriedFile struct{ fsx.File }

func (f unhurriedFile) Sync() error {
	err := f.File.Sync()
	time.Sleep(300 * time.Microsecond) // what is written in it is not synced
	return err
}

// callers is a life in which several commit at once, and groups, settling and keeping overlap
// as they do in a real process. A receipt counts from the moment that its caller has it.
func callers(t testing.TB) *fsx.Mem {
	ctx := context.Background()
	mem := fsx.NewMem()
	mem.Record()
	host := vaulttest.ScriptHost(unhurried{mem}, 9)
	host.After = time.After
	store, err := vaulttest.Create(ctx, host, base.CreateOptions{Genesis: vaulttest.Small}, base.Options{
		PublishEvery: time.Millisecond, ScrubPeriod: -1, BatchOps: 3, SnapshotCommits: 10, SnapshotKeep: 1,
		WALBytes: 4096, StateBytes: 4096, SnapshotBytes: 1,
	})
	if err != nil {
		t.Fatal(err)
	}
	v, err := store.Vault(ctx, "main")
	if err != nil {
		t.Fatal(err)
	}
	mem.Mark(vaulttest.Created{})
	var all sync.WaitGroup
	for c := range 4 {
		all.Go(func() {
			for i := range 12 {
				r, err := v.Commit(ctx, vaulttest.Put(fmt.Sprint(c, "-", i), strings.Repeat("v", 40)+fmt.Sprint(c, i), "hot", fmt.Sprint(c, i)))
				if err != nil {
					t.Error(err)
					return
				}
				head := proof.Checkpoint{Size: r.Size, Root: r.Root}
				mem.Mark(vaulttest.Visible{Head: head})
				line, err := v.View().Record(r.Seq)
				if err != nil {
					t.Error(err)
					return
				}
				mem.Mark(vaulttest.Acknowledged{Seq: r.Seq, Leaf: merkle.LeafHash(line), Head: head})
			}
		})
	}
	all.Wait()
	if err := store.Close(); err != nil {
		t.Fatal(err)
	}
	return mem
}

// TestCrashesBesideCallers cuts the power while several callers commit.
func TestCrashesBesideCallers(t *testing.T) {
	tally.FromCI(t)
	mem, o := callers(t), fsx.CrashOptions{MaxPerPrefix: 4, Seed: 1}
	every := max(1, mem.CountCrashStates(o).States/tally.Cases(300, 1_000, 10_000))
	vaulttest.EachCut(t, vaulttest.Some(every, mem.CrashStates(o), func(*fsx.CrashState) bool { return true }), func(state *fsx.CrashState, n int) error {
		return vaulttest.Examine(state, n%64 == 0)
	})
}
