package vault_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"graven/internal/engine/base"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

// TestOpenAddsNothing: an open for writing that nobody writes through leaves the log as it
// was, also if a snapshot is due.
func TestOpenAddsNothing(t *testing.T) { synctest.Test(t, testOpenAddsNothing) }

func testOpenAddsNothing(t *testing.T) {
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, vaulttest.Small)
	s.Vault.Ledger().Options.SnapshotCommits, s.Vault.Ledger().Options.SnapshotEvery = -1, -1
	for range 12 {
		s.Group(vaulttest.Put("a", "b"))
	}
	s.Close()
	for i := range 3 {
		store, err := vaulttest.Open(context.Background(), vaulttest.LiveHost(mem, 9), base.Options{WALBytes: 4096, SnapshotCommits: 5, SnapshotEvery: -1})
		if err != nil {
			t.Fatal(err)
		}
		v, err := store.Vault(context.Background(), "main")
		if err != nil {
			t.Fatal(err)
		}
		before := v.View().Size()
		time.Sleep(200 * time.Millisecond)
		if after := v.View().Size(); after != before {
			t.Errorf("open %d: %d records became %d although nobody wrote", i, before, after)
		}
		if err := store.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// TestStartOverWritesPagesAgain: an open that met damaged pages and built the state from
// the log writes pages of it, and the next open begins there.
func TestStartOverWritesPagesAgain(t *testing.T) {
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, vaulttest.Small)
	for i := range 40 {
		s.Group(vaulttest.Put(fmt.Sprintf("k%02d", i%23), fmt.Sprintf("value %d", i)))
		if i%10 == 9 && i < 35 {
			if err := s.Vault.Publisher().Settle(); err != nil {
				t.Fatal(err)
			}
		}
	}
	mem.Kill()
	for _, f := range vaulttest.FilesBelow(t, mem, "vaults/main/state") {
		size := int64(len(vaulttest.ReadAll(mem, f)))
		for off := int64(60); off < size-200 && off < 2800; off += 7 {
			vaulttest.Overwrite(t, mem, f, off, []byte{0xff})
		}
	}
	options := base.Options{WALBytes: 4096, StateBytes: 4096, ClosePuts: 1, SnapshotCommits: -1, SnapshotEvery: -1, PublishEvery: time.Millisecond}
	for open := range 3 {
		store, err := vaulttest.Open(context.Background(), vaulttest.LiveHost(mem, 9), options)
		if err != nil {
			t.Fatal(err)
		}
		v, err := store.Vault(context.Background(), "main")
		if err != nil {
			t.Fatal(err)
		}
		began := v.Ledger().Startup.Entry.Size
		for i := range 60 {
			if _, err := v.Commit(context.Background(), vaulttest.Put(fmt.Sprintf("n%02d", i), "x")); err != nil {
				t.Fatal(err)
			}
		}
		switch {
		case open == 0 && (began != 0 || len(v.Ledger().Notes.Found) == 0):
			t.Errorf("the open begins at %d and notes %q: no damage was met", began, v.Ledger().Notes.Found)
		case open == 0 && v.Ledger().StateCondemned():
			t.Error("the open built the state again, and still no pages may be written")
		case open > 0 && began == 0:
			t.Errorf("open %d reads the whole log once more", open)
		}
		if err := store.Close(); err != nil {
			t.Fatal(err)
		}
	}
	if r := vaulttest.CheckAll(t, mem, false); r.Damaged() {
		t.Error(r.Findings)
	}
}

// noPages is a disk that is full for state pages while it is told to be.
type noPages struct {
	fsx.Disk
	full  atomic.Bool
	tries atomic.Int64
}

func (d *noPages) Link(from, to string) error {
	if d.full.Load() && strings.Contains(to, "/state/") {
		d.tries.Add(1)
		return fsx.ErrNoSpace
	}
	return d.Disk.Link(from, to)
}

func (d *noPages) Rename(from, to string) error {
	if d.full.Load() && strings.Contains(to, "/state/") {
		d.tries.Add(1)
		return fsx.ErrNoSpace
	}
	return d.Disk.Rename(from, to)
}

// TestKeeperDoesNotSpin: a set of pages that cannot be written is tried again, and not
// without a pause.
func TestKeeperDoesNotSpin(t *testing.T) { synctest.Test(t, testKeeperDoesNotSpin) }

func testKeeperDoesNotSpin(t *testing.T) {
	d := &noPages{Disk: fsx.NewMem()}
	store, v := vaulttest.LiveVault(t, d, base.Options{PublishEvery: 10 * time.Millisecond, SnapshotCommits: -1, SnapshotEvery: -1, StateBytes: 1024, WALBytes: 4096})
	d.full.Store(true)
	for i := range 30 {
		if _, err := v.Commit(context.Background(), vaulttest.Put(fmt.Sprint("key", i), "value")); err != nil {
			t.Fatal(err)
		}
	}
	time.Sleep(50 * time.Millisecond)
	before := d.tries.Load()
	time.Sleep(500 * time.Millisecond)
	if n := d.tries.Load() - before; n > 20 {
		t.Errorf("%d tries in half a second in which nobody wrote", n)
	}
	d.full.Store(false)
	if before == 0 {
		t.Error("no page was ever due: this test tests nothing")
	}
	for tries := 0; len(v.Ledger().Pages.Sets()) == 0; tries++ {
		if tries > 1000 {
			t.Fatal("there is room again, and still no pages")
		}
		time.Sleep(10 * time.Millisecond)
	}
	if err := store.Close(); err != nil {
		t.Fatal(err)
	}
}

// TestShortLivesMerge opens a vault for each single write, as commands do: the index must
// not fall apart into ever more segments because no process lasts, and no group may be
// written for the sake of merges.
func TestShortLivesMerge(t *testing.T) {
	tally.FromCI(t)
	mem := fsx.NewMem()
	vaulttest.NewScript(t, mem, vaulttest.Small).Close()
	const lives = 120
	for i := range lives {
		store, err := vaulttest.Open(context.Background(), vaulttest.LiveHost(mem, 9), base.Options{ClosePuts: 1, SnapshotCommits: -1, SnapshotEvery: -1})
		if err != nil {
			t.Fatal(err)
		}
		v, err := store.Vault(context.Background(), "main")
		if err != nil {
			t.Fatal(err)
		}
		if _, err := v.Commit(context.Background(), vaulttest.Put("key", fmt.Sprint(i))); err != nil {
			t.Fatal(err)
		}
		if err := store.Close(); err != nil {
			t.Fatal(err)
		}
	}
	store, v := vaulttest.OpenMain(t, mem, base.Options{ReadOnly: true})
	if v.Ledger().Startup.Runs < 50 || v.View().Height() > 2+lives {
		t.Errorf("%d runs, %d groups: this test tests nothing, or there are groups that nobody wrote", v.Ledger().Startup.Runs, v.View().Height())
	}
	if segments := len(v.Ledger().Index.Ends()); segments > 15+15 {
		t.Errorf("%d segments after %d short lives", segments, lives)
	}
	if err := store.Close(); err != nil {
		t.Fatal(err)
	}
}

// TestEndWaitsForMerges: an end waits for merges the longer the more runs wait for one, so
// that they come to their end on any machine, and not at all if no run has ended.
func TestEndWaitsForMerges(t *testing.T) {
	s := vaulttest.NewScript(t, fsx.NewMem(), vaulttest.Small)
	v := s.Vault
	var waits []time.Duration
	v.Ledger().Host.After = func(d time.Duration) <-chan time.Time {
		waits = append(waits, d)
		return nil
	}
	if err := v.Compactor().MergeAtEnd(); err != nil || len(waits) > 0 {
		t.Fatalf("no run has ended, and an end waits for %v, %v", waits, err)
	}
	run := func() {
		s.Group(vaulttest.Put("a", "b"), vaulttest.Put("c", "d"))
	}
	for ends := v.Ledger().Index.Ends(); len(ends) < 1+15 || ends[0].Runs != 16; ends = v.Ledger().Index.Ends() { // a wide one, and 15 runs
		run()
		if err := v.Publisher().Settle(); err != nil {
			t.Fatal(err)
		}
	}
	run()
	if err := v.Ledger().SealRuns(v.View().Size()); err != nil { // without a settle, which would merge
		t.Fatal(err)
	}
	runs := time.Duration(len(v.Ledger().Index.Ends()) - 1)
	if err := v.Compactor().MergeAtEnd(); err != nil || runs < 16 || len(waits) != 1 || waits[0] != runs*125*time.Millisecond {
		t.Errorf("for %d runs an end waits for %v, %v", runs, waits, err)
	}
	if n := len(v.Ledger().Index.Ends()); n != 2 {
		t.Errorf("%d segments at the end", n)
	}
	s.Close()
}

// TestNoCrashLeadsBackToTheBeginning: the write-ahead log still holds groups from before
// the newest pages and merges. An open after a crash begins before them, and finds pages
// and segments there, also at the first group behind a clean end.
func TestNoCrashLeadsBackToTheBeginning(t *testing.T) {
	tally.FromCI(t)
	o := vaulttest.ScriptOptions()
	o.WALBytes = 48 << 10 // as many groups as several merges need
	mem := fsx.NewMem()
	host := vaulttest.ScriptHost(mem, 3)
	store, err := vaulttest.Create(context.Background(), host, base.CreateOptions{Genesis: vaulttest.Small}, o)
	if err != nil {
		t.Fatal(err)
	}
	often := o
	often.StateBytes = 500 // so that a replay writes pages several times
	begins := func(d *fsx.Mem) (at, size uint64) {
		t.Helper()
		at = base.NoLimit
		for range 3 { // it crashes again behind the recovery
			d.Kill()
			store, err := vaulttest.Open(context.Background(), vaulttest.ScriptHost(d, 5), often)
			if err != nil {
				t.Fatal(err)
			}
			v, err := store.Vault(context.Background(), "main")
			if err != nil {
				t.Fatal(err)
			}
			at, size = min(at, v.Ledger().Startup.Entry.Size), v.View().Size()
		}
		return at, size
	}
	const firstPages = 60 // records, and many runs
	began := 0
	for life := range 2 {
		v, err := store.Vault(context.Background(), "main")
		if err != nil {
			t.Fatal(err)
		}
		if life == 1 {
			mem.Record()
		}
		for i := range 300 {
			if _, err := vaulttest.CommitGroup(v, vaulttest.Put(fmt.Sprintf("key %d", i*7%97), fmt.Sprint("value ", life, i))); err != nil {
				t.Fatal(err)
			}
			if i%4 == 3 {
				if err := v.Publisher().Settle(); err != nil {
					t.Fatal(err)
				}
			}
			if life == 1 && i == 0 {
				for state := range mem.CrashStates(fsx.CrashOptions{MaxPerPrefix: 2, Seed: 1}) {
					if at, size := begins(state.Disk); at == 0 {
						t.Fatalf("%s: the open begins at record 0 of %d", state.Desc, size)
					}
				}
			}
			if i%30 != 29 {
				continue
			}
			if at, size := begins(mem.Clone()); at == 0 && v.Committer().Wal().Oldest() > firstPages {
				t.Fatalf("life %d, group %d: the open begins at record 0 of %d", life, i, size)
			} else if at > 0 {
				began++
			}
		}
		if err := store.Close(); err != nil {
			t.Fatal(err)
		}
		if store, err = vaulttest.Open(context.Background(), host, o); err != nil {
			t.Fatal(err)
		}
	}
	if began < 12 {
		t.Errorf("only %d opens began behind record 0", began)
	}
}
