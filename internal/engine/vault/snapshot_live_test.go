package vault_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/maintenance/check"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

// TestSnapshotBesideWriters makes snapshots, by policy and on demand, while others
// write, read the past and drop snapshots; all are good at the end.
func TestSnapshotBesideWriters(t *testing.T) {
	tally.FromCI(t)
	mem := fsx.NewMem()
	store, v := vaulttest.LiveVault(t, mem, base.Options{PublishEvery: time.Millisecond, SnapshotCommits: 25, SnapshotKeep: 3, StateBytes: 4096, BatchOps: 4})
	ctx := context.Background()
	var all sync.WaitGroup
	for writer := range 4 {
		all.Go(func() {
			for i := range 60 {
				tx := vaulttest.Put(fmt.Sprint("k", writer, "/", i%9), fmt.Sprint("value ", i), fmt.Sprint("only", writer, "/", i), strings.Repeat("y", 50))
				if _, err := v.Commit(ctx, tx); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	all.Go(func() {
		for range 5 {
			info, err := v.Snapshot(ctx)
			if err != nil {
				t.Error(err)
				return
			}
			if r, err := check.VerifySnapshot(ctx, v, info.Number, check.SnapshotOptions{}); err != nil || r.Damaged() {
				t.Errorf("%+v, %v", r, err)
			}
			if err := v.DropSnapshot(ctx, info.Number); err != nil {
				t.Error(err)
			}
		}
	})
	all.Wait()
	if _, err := v.Snapshot(ctx); err != nil {
		t.Fatal(err)
	}
	list, err := v.Snapshots()
	if err != nil || len(list) < 6 {
		t.Fatalf("%d snapshots, %v", len(list), err)
	}
	for i, info := range list {
		if i > 0 && info.Position <= list[i-1].Position {
			t.Errorf("snapshot %d stands at %d, the one before at %d", info.Number, info.Position, list[i-1].Position)
		}
		verified(t, v, info.Number, true)
	}
	if err := store.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := v.Snapshot(ctx); !errors.Is(err, base.ErrClosed) {
		t.Errorf("a snapshot of a closed vault: %v", err)
	}
	if err := v.DropSnapshot(ctx, 1); !errors.Is(err, base.ErrClosed) {
		t.Errorf("dropped in a closed vault: %v", err)
	}
	if report := vaulttest.Rebuild(t, mem); report.Damaged() {
		t.Error(report.Findings)
	}
}

// TestSnapshotHoldsNobodyUp stops the disk wherever only a snapshot writes, and
// commits meanwhile.
func TestSnapshotHoldsNobodyUp(t *testing.T) {
	for _, place := range []string{"blocks/sealed/", "state/", "snapshots/"} {
		reached, goOn := make(chan struct{}), make(chan struct{})
		disk := &vaulttest.Gated{Disk: fsx.NewMem()}
		store, v := vaulttest.LiveVault(t, disk, base.Options{PublishEvery: time.Hour, SnapshotCommits: -1, SnapshotEvery: -1})
		ctx := context.Background()
		if _, err := v.Commit(ctx, vaulttest.Put("a", "1")); err != nil {
			t.Fatal(err)
		}
		var once sync.Once
		stop := func(name string) {
			if strings.HasPrefix(name, "vaults/main/"+place) {
				once.Do(func() { close(reached); <-goOn })
			}
		}
		disk.Gate.Store(&stop)
		done := make(chan error, 1)
		go func() {
			_, err := v.Snapshot(ctx)
			done <- err
		}()
		<-reached
		for i := range 10 {
			if _, err := v.Commit(ctx, vaulttest.Put(fmt.Sprint("b", i), "2")); err != nil {
				t.Errorf("%s: %v", place, err)
			}
		}
		close(goOn)
		if err := <-done; err != nil {
			t.Errorf("%s: %v", place, err)
		}
		if r := verified(t, v, 1, true); r.Position > 8 {
			t.Errorf("%s: the snapshot stands at %d, behind what was written beside it", place, r.Position)
		}
		if err := store.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// TestSnapshotDuringAMerge stops the disk in a merge and asks for a snapshot: it waits for
// no merge, and writers go on until more runs have ended than may wait.
func TestSnapshotDuringAMerge(t *testing.T) {
	reached, goOn := make(chan struct{}), make(chan struct{})
	disk := &vaulttest.Gated{Disk: fsx.NewMem()}
	store, v := vaulttest.LiveVault(t, disk, base.Options{PublishEvery: time.Millisecond, SnapshotCommits: -1, SnapshotEvery: -1, WALBytes: 4096})
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	var once sync.Once
	stop := func(name string) {
		if strings.HasPrefix(name, "vaults/main/index/") && strings.Contains(name, "/1-") {
			once.Do(func() { close(reached) })
			<-goOn
		}
	}
	disk.Gate.Store(&stop)
	write := func() {
		t.Helper()
		if _, err := v.Commit(ctx, vaulttest.Put("k", "1")); err != nil {
			t.Fatal(err)
		}
	}
	for merging := false; !merging; {
		write()
		select {
		case <-reached:
			merging = true
		default:
		}
	}
	before := v.View().Size()
	done := make(chan error, 1)
	go func() {
		_, err := v.Snapshot(ctx)
		done <- err
	}()
	for v.View().Size() < before+300 { // 100 runs
		write()
	}
	if err := <-done; err != nil {
		t.Error(err)
	}
	close(goOn)
	verified(t, v, 1, true)
	if err := store.Close(); err != nil {
		t.Fatal(err)
	}
}

// TestSnapshotEveryCallFails lets each call of the disk that a snapshot makes fail.
// The error has a kind, and on a sound disk the vault has all that was acknowledged
// and makes the next snapshot.
func TestSnapshotEveryCallFails(t *testing.T) {
	tally.FromCI(t)
	life := func(d fsx.Disk) (acks []any, err error) {
		acks, errs := live(d)
		if errors.Join(errs...) != nil {
			return acks, errors.Join(errs...)
		}
		store, err := vaulttest.Open(context.Background(), vaulttest.ScriptHost(d, 2), vaulttest.ScriptOptions())
		if err != nil {
			return acks, err
		}
		v, err := store.Vault(context.Background(), "main")
		if err == nil {
			_, err = v.Snapshot(context.Background())
		}
		if err == nil {
			_, err = vaulttest.CommitGroup(v, vaulttest.Put("after", "all"))
		}
		return acks, errors.Join(err, store.Close())
	}
	before := fsx.Fault(fsx.NewMem(), func(fsx.Call) error { return nil })
	live(before)
	whole := fsx.Fault(fsx.NewMem(), func(fsx.Call) error { return nil })
	if _, err := life(whole); err != nil {
		t.Fatal(err)
	}
	vaulttest.EachCall(t, before.Calls(), whole.Calls(), 1, tally.RareCases(23, 5, 1, 1), func(f vaulttest.Failure) error {
		mem := fsx.NewMem()
		acks, failed := life(f.On(mem))
		mem.Kill()
		if err := examineSnapshots(&fsx.CrashState{Disk: mem, Events: acks}, false); err != nil {
			t.Errorf("%v: %v", f, err)
		}
		return failed
	})
}

// TestSnapshotWaitsWithinItsContext: another one may be under way for long.
func TestSnapshotWaitsWithinItsContext(t *testing.T) {
	s := vaulttest.NewScript(t, fsx.NewMem(), vaulttest.Small)
	s.Group(vaulttest.Put("a", "first"))
	s.Vault.SnapshotsPart().Snapping().Lock()
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	if _, err := s.Vault.Snapshot(ctx); !errors.Is(err, context.Canceled) || s.Vault.SnapshotsPart().Snapping().TryLock() {
		t.Error(err)
	}
	s.Vault.SnapshotsPart().Snapping().Unlock()
	s.Snap()
	s.Close()
}

// TestSnapshotEndsWithItsVault closes a vault while a snapshot is on its way, whose caller
// is patient: what is left of it may take long, and nobody waits for that.
func TestSnapshotEndsWithItsVault(t *testing.T) {
	reached := make(chan struct{})
	disk := &vaulttest.Gated{Disk: fsx.NewMem()}
	store, v := vaulttest.LiveVault(t, disk, base.Options{PublishEvery: time.Hour, SnapshotCommits: -1, SnapshotEvery: -1})
	if _, err := v.Commit(context.Background(), vaulttest.Put("a", "1")); err != nil {
		t.Fatal(err)
	}
	var once sync.Once
	stop := func(name string) {
		if strings.HasPrefix(name, "vaults/main/state/") {
			once.Do(func() { close(reached); <-v.Ledger().Mending.Ctx.Done() })
		}
	}
	disk.Gate.Store(&stop)
	done := make(chan error, 1)
	go func() {
		_, err := v.Snapshot(context.Background())
		done <- err
	}()
	<-reached
	if err := store.Close(); err != nil {
		t.Error(err)
	}
	if err := <-done; !errors.Is(err, base.ErrClosed) {
		t.Errorf("the snapshot ended with %v", err)
	}
	if files := vaulttest.FilesBelow(t, disk, "vaults/main/snapshots"); len(files) > 0 {
		t.Errorf("it went on and left %v", files)
	}
}
