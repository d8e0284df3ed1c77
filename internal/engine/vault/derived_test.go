package vault_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"graven/internal/copy/backup"
	"graven/internal/engine/base"
	"graven/internal/engine/prove"
	"graven/internal/engine/vault"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/record"
	"graven/internal/maintenance/check"
	"graven/internal/maintenance/scrub"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

// TestOpenFromABorder opens a vault with segments and pages, and shows that it reads
// the tail of the log only and says the same as one that read everything.
func TestOpenFromABorder(t *testing.T) {
	mem := fsx.NewMem()
	vaulttest.DerivedStory(t, mem)
	index, pages := vaulttest.FilesBelow(t, mem, "vaults/main/index"), vaulttest.FilesBelow(t, mem, "vaults/main/state")
	if !slices.ContainsFunc(index, func(f string) bool { return strings.Contains(f, "keys/1-") }) || len(pages) == 0 {
		t.Fatalf("the story makes no segment of level 1, or no pages: %v %v", index, pages)
	}
	for _, o := range []base.Options{{ReadOnly: true}, vaulttest.ScriptOptions()} {
		store, v := vaulttest.OpenMain(t, mem.Clone(), o)
		if v.Ledger().Startup.Entry.Size == 0 || v.View().Size()-v.Ledger().Startup.Entry.Size > 40 {
			t.Errorf("read-only %v: it began at %d of %d records", o.ReadOnly, v.Ledger().Startup.Entry.Size, v.View().Size())
		}
		if len(v.Ledger().Notes.Found) > 0 || len(v.Ledger().Notes.Recovered) > 0 {
			t.Errorf("read-only %v: the open says %v %v", o.ReadOnly, v.Ledger().Notes.Found, v.Ledger().Notes.Recovered)
		}
		got := vaulttest.SaysOf(t, v)
		if err := store.Close(); err != nil {
			t.Fatal(err)
		}
		bare := mem.Clone()
		for _, f := range slices.Concat(index, pages) {
			if err := bare.Remove(f); err != nil {
				t.Fatal(err)
			}
		}
		store, v = vaulttest.OpenMain(t, bare, o)
		if want := vaulttest.SaysOf(t, v); !slices.Equal(got, want) {
			t.Errorf("read-only %v: from a border it says\n%v\nfrom the log\n%v", o.ReadOnly, got, want)
		}
		if err := store.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// TestDerivedFilesLost removes each derived file, each folder of them, and all
// together: the vault opens, and a rebuild gives the same bytes, of the state the same
// root.
func TestDerivedFilesLost(t *testing.T) {
	tally.FromCI(t)
	mem := fsx.NewMem()
	vaulttest.DerivedStory(t, mem)
	whole := vaulttest.ContentOf(t, mem)
	_, v := vaulttest.OpenMain(t, mem.Clone(), base.Options{ReadOnly: true})
	want := vaulttest.SaysOf(t, v)
	var lost [][]string
	folders := map[string][]string{}
	for _, root := range []string{"index", "state", "tile", "checkpoint", "meta/keys/pub", "log/current"} {
		files := vaulttest.FilesBelow(t, mem, "vaults/main/"+root)
		if len(files) == 0 { // it is a file
			files = []string{"vaults/main/" + root}
		}
		for _, f := range files {
			lost = append(lost, []string{f})
			folders[path.Dir(f)] = append(folders[path.Dir(f)], f)
			folders["all"] = append(folders["all"], f)
		}
	}
	for _, folder := range slices.Sorted(maps.Keys(folders)) {
		lost = append(lost, folders[folder])
	}
	ways := 0
	for i := 0; i < len(lost); i += tally.Cases(4, 1, 1) {
		files := lost[i]
		ways++
		disk := mem.Clone()
		for _, f := range files {
			if err := disk.Remove(f); err != nil {
				t.Fatal(f, err)
			}
		}
		store, v := vaulttest.OpenMain(t, disk, vaulttest.ScriptOptions())
		if got := vaulttest.SaysOf(t, v); !slices.Equal(got, want) {
			t.Errorf("without %v it says\n%v\nwanted\n%v", files, got, want)
		}
		if err := store.Close(); err != nil {
			t.Fatal(err)
		}
		if report := vaulttest.Rebuild(t, disk); report.Damaged() {
			t.Errorf("without %v: %v", files, report.Findings)
		}
		now := vaulttest.ContentOf(t, disk)
		for f, bytes := range whole {
			local := strings.Contains(f, "/state/") || strings.Contains(f, "/wal/") || strings.Contains(f, "/host/")
			if again := now[f]; again != bytes && !local {
				t.Errorf("without %v: %s has %d bytes, before %d", files, f, len(again), len(bytes))
			}
		}
	}
	t.Logf("%d ways to lose derived files", ways)
}

// TestShortLives opens, writes little and closes, again and again: what the next open
// has to replay stays little.
func TestShortLives(t *testing.T) {
	mem := fsx.NewMem()
	vaulttest.NewScript(t, mem, nil).Close()
	o := vaulttest.ScriptOptions()
	o.StateBytes, o.ClosePuts = 1<<30, 10
	for life := range 12 {
		store, v := vaulttest.OpenMain(t, mem, o)
		if puts := v.Ledger().Tip.State.Puts(); puts >= o.ClosePuts {
			t.Errorf("life %d: the open put %d leaves again", life, puts)
		}
		for i := range 4 {
			if _, err := vaulttest.CommitGroup(v, vaulttest.Put(fmt.Sprint(life, i), "value")); err != nil {
				t.Fatal(err)
			}
		}
		if err := store.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// TestPagesAreWrittenOnce settles while the committer has taken a new ground and what
// readers see stands on the old one: its nodes are on pages already. A second set comes
// only when there is something to write, and holds what is new and no more.
func TestPagesAreWrittenOnce(t *testing.T) {
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, nil)
	defer s.Close()
	v := s.Vault
	v.Ledger().Options.StateBytes = 1 << 15
	sets := func() int { return len(vaulttest.FilesBelow(t, mem, "vaults/main/state")) }
	newest := func() uint32 { all := v.Ledger().Pages.Sets(); return all[len(all)-1].Number }
	var txs []*vault.Tx
	for i := range 400 {
		txs = append(txs, vaulttest.Put(fmt.Sprintf("key %03d", i), "value"))
	}
	s.Group(txs...)
	if err := v.Publisher().Settle(); err != nil || sets() == 0 {
		t.Fatal("no pages were written", err)
	}
	first := newest()
	g := v.Committer().NewGroup() // here the committer goes over
	if !v.Compactor().StandsOnPages(v.Ledger().Tip.State) || v.Ledger().Tip.State.Weight() != 0 {
		t.Errorf("the committer's state holds %d bytes beside the pages", v.Ledger().Tip.State.Weight())
	}
	if err := v.Publisher().Settle(); err != nil || newest() != first {
		t.Errorf("pages were written again: set %d behind %d, %v", newest(), first, err)
	}
	v.Committer().Reply(g, v.View())
	if v.Compactor().Ground().Load() == nil {
		t.Error("the ground is gone, but no durable group stands on it")
	}
	s.Group(vaulttest.Put("key 000", "another value"))
	if err := v.Publisher().Settle(); err != nil || newest() != first {
		t.Errorf("pages were written for one put: set %d behind %d, %v", newest(), first, err)
	}
	if v.Compactor().Ground().Load() != nil || v.Ledger().Tip.State.Puts() != 1 {
		t.Errorf("the ground is still there, or %d puts are on no page, wanted 1", v.Ledger().Tip.State.Puts())
	}
}

// TestGroundWithoutRefusedGroups writes pages of a state behind which a group was
// refused and others were not: the committer goes over to that ground, so nothing of the
// refused group was put into it.
func TestGroundWithoutRefusedGroups(t *testing.T) {
	s := vaulttest.NewScript(t, fsx.NewMem(), nil)
	defer s.Close()
	v := s.Vault
	v.Ledger().Options.StateBytes = 1 << 30
	s.Group(vaulttest.Put("a", "1"), vaulttest.Put("b", "1"))
	if err := v.Publisher().Settle(); err != nil {
		t.Fatal(err)
	}
	then := v.View()
	r, err := v.Encode(vaulttest.Put("refused", "1"))
	if err != nil {
		t.Fatal(err)
	}
	g := v.Committer().NewGroup()
	v.Committer().Take(g, r)
	v.Committer().Persisted(g, nil, base.ErrFull)
	s.Group(vaulttest.Put("c", "1"))
	if err := v.Compactor().WriteStateOf(then); err != nil {
		t.Fatal(err)
	}
	s.Group(vaulttest.Put("d", "1"))
	if v.Compactor().Paged().Load() == nil || !v.Compactor().StandsOnPages(v.Ledger().Tip.State) || v.Ledger().Tip.State.Puts() != 2 {
		t.Errorf("the committer did not go over to the pages: %d puts are on none, wanted 2", v.Ledger().Tip.State.Puts())
	}
	// A group on the new ground is refused, and so is the one before it, which was begun
	// on the old one: the committer goes back there, and over again.
	one := v.Committer().NewGroup()
	if err := v.Compactor().WriteStateOf(v.View()); err != nil {
		t.Fatal(err)
	}
	r, err = v.Encode(vaulttest.Put("refused too", "1"))
	if err != nil {
		t.Fatal(err)
	}
	v.Committer().Take(one, r)
	other := v.Committer().NewGroup()
	if !v.Compactor().StandsOnPages(v.Ledger().Tip.State) {
		t.Error("the committer did not go over to the pages")
	}
	v.Committer().Persisted(one, other, base.ErrFull)
	if v.Compactor().StandsOnPages(v.Ledger().Tip.State) {
		t.Error("the refused group left the committer on the new ground")
	}
	s.Group(vaulttest.Put("e", "1"))
	if !v.Compactor().StandsOnPages(v.Ledger().Tip.State) || v.Ledger().Tip.State.Puts() != 1 {
		t.Errorf("the committer did not go over to the pages again: %d puts are on none, wanted 1", v.Ledger().Tip.State.Puts())
	}
	if _, err := prove.Key(v.View(), []byte("d")); err != nil {
		t.Error(err)
	}
}

// TestFoldersInTheWayOfFiles: a folder that holds something stands where a file of the
// state or of the host belongs. Derived files are done without; else the message says
// what to do, and nothing is poisoned.
func TestFoldersInTheWayOfFiles(t *testing.T) {
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, vaulttest.Small)
	s.Grow(1)
	s.Close()
	for name, refused := range map[string]bool{
		"state/00000001.pages": false, "state/00000077.pages": false, "index/keys/0-00000000.seg": false,
		scrub.ScrubFile: false, vaultdir.CleanFile: true,
	} {
		d := mem.Clone()
		path := "vaults/main/" + name
		_ = d.Remove(path)
		if err := errors.Join(d.Mkdir(path, false), d.Link("vaults/main/README.txt", path+"/x")); err != nil {
			t.Fatal(err)
		}
		store, err := vaulttest.Open(context.Background(), vaulttest.ScriptHost(d, 3), vaulttest.ScriptOptions())
		if err != nil {
			t.Fatal(err)
		}
		v, err := store.Vault(context.Background(), "main")
		if refused {
			if !errors.Is(err, fsx.ErrFolder) || !strings.Contains(err.Error(), name) || errors.Is(err, base.ErrPoisoned) {
				t.Errorf("%s: %v", name, err)
			}
		} else if err != nil {
			t.Errorf("%s: %v", name, err)
		} else if _, err := vaulttest.CommitGroup(v, vaulttest.Put("x", "y")); err != nil {
			t.Errorf("%s: %v", name, err)
		} else if notes := fmt.Sprint(v.Status().Notes); strings.HasPrefix(name, "state/") && !strings.Contains(notes, name+": found a directory") {
			t.Errorf("%s: the notes are %s", name, notes)
		}
		if err := store.Close(); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
	d := mem.Clone()
	path := "vaults/main/" + check.CheckFile
	if err := errors.Join(d.Mkdir(path, false), d.Link("vaults/main/README.txt", path+"/x")); err != nil {
		t.Fatal(err)
	}
	s = &vaulttest.Script{T: t, Host: vaulttest.ScriptHost(d, 3)}
	s.Reopen()
	defer s.Close()
	if _, err := check.Run(context.Background(), s.Store, "main", check.Options{}); !errors.Is(err, fsx.ErrFolder) || !strings.Contains(err.Error(), check.CheckFile) {
		t.Error(err)
	}
}

// TestReplayLeavesTheRest: an open for writing waits for no segment and no pages but those
// for which writers would wait too. The keeper makes them behind it.
func TestReplayLeavesTheRest(t *testing.T) {
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, vaulttest.Small)
	for i := range 20 {
		s.Group(vaulttest.Put(fmt.Sprintf("k%02d", i%7), fmt.Sprintf("value %d", i)))
	}
	if err := s.Vault.Publisher().Settle(); err != nil {
		t.Fatal(err)
	}
	for i := range 8 {
		s.Group(vaulttest.Put(fmt.Sprint("later", i), "value"))
	}
	want := vaulttest.SaysOf(t, s.Vault)
	mem.Kill()

	goOn := make(chan struct{})
	disk := &vaulttest.Gated{Disk: mem}
	stop := func(name string) {
		if strings.HasPrefix(name, "vaults/main/index/") || strings.HasPrefix(name, "vaults/main/state/") {
			<-goOn
		}
	}
	disk.Gate.Store(&stop)
	opened := make(chan struct{})
	go func() {
		select {
		case <-opened:
		case <-time.After(2 * time.Minute):
			t.Error("the open waits for segments or pages")
		}
		close(goOn)
	}()
	store, v := vaulttest.OpenMain(t, disk, base.Options{WALBytes: 4096, SnapshotCommits: -1, SnapshotEvery: -1})
	if got := vaulttest.SaysOf(t, v); !slices.Equal(got, want) {
		t.Errorf("it says\n%v\nwanted\n%v", got, want)
	}
	if v.Ledger().EndedRuns() == 0 {
		t.Error("no run is left for the keeper: this test tests nothing")
	}
	close(opened)
	for tries := 0; v.Ledger().EndedRuns() > 0; tries++ {
		if tries > 12_000 {
			t.Fatal("the keeper leaves runs without segments")
		}
		time.Sleep(10 * time.Millisecond)
	}
	if err := store.Close(); err != nil {
		t.Fatal(err)
	}
	if r := vaulttest.CheckAll(t, mem, false); r.Damaged() {
		t.Error(r.Findings)
	}
}

// TestRebuildOfALiveVault: a rebuild holds the files that were there against all that it
// makes, though an open leaves some of them to the keeper.
func TestRebuildOfALiveVault(t *testing.T) {
	tally.FromCI(t)
	mem := fsx.NewMem()
	vaulttest.DerivedStory(t, mem)
	disk := &vaulttest.Gated{Disk: mem}
	slow := func(name string) {
		if strings.HasPrefix(name, "vaults/main/index/") {
			time.Sleep(time.Millisecond)
		}
	}
	disk.Gate.Store(&slow)
	options := base.Options{WALBytes: 4096, SnapshotCommits: -1, SnapshotEvery: -1}
	ctx := context.Background()
	for i := range 3 {
		store, v := vaulttest.OpenMain(t, disk, options)
		for range 3 { // so that another number of runs is left each time
			if _, err := v.Commit(ctx, vaulttest.Put(fmt.Sprint("more", i), "value")); err != nil {
				t.Fatal(err)
			}
		}
		if err := store.Close(); err != nil {
			t.Fatal(err)
		}
		store, err := vaulttest.Open(ctx, vaulttest.ScriptHost(disk, 9), options)
		if err != nil {
			t.Fatal(err)
		}
		report, err := check.Run(ctx, store, "main", check.Options{Rebuild: true})
		if err != nil || len(report.Findings) > 0 {
			t.Errorf("a rebuild of what is whole finds %v, %v", report.Findings, err)
		}
		if err := store.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// TestIndexOfAnotherHistory: a vault was lost after a backup, restored and written again, and
// then gets the index of the lost one, whose runs end at the same records. What that one tells
// of is not there: neither the order that the lost vault took, nor is the new key missing.
func TestIndexOfAnotherHistory(t *testing.T) {
	ctx := context.Background()
	order := func() *vault.Tx {
		tx := vaulttest.Put("order", "1") // a value that both histories have
		tx.Actor, tx.ID = "shop", "order-7"
		return tx
	}
	lost, saved, disk := fsx.NewMem(), fsx.NewMem(), fsx.NewMem()
	s := vaulttest.NewScript(t, lost, func(g *record.Genesis) { g.RunRecords = 6 })
	s.Group(vaulttest.Put("a", "1"))
	if _, err := backup.Run(ctx, s.Store, "main", saved, backup.Options{WithKeys: true}); err != nil {
		t.Fatal(err)
	}
	s.Group(vaulttest.Put("b", "1"), order())
	s.Settle()
	s.Close()

	s = &vaulttest.Script{T: t, Host: vaulttest.ScriptHost(disk, 5)}
	var err error
	if s.Store, err = vaulttest.OpenForRestore(ctx, s.Host, vaulttest.ScriptOptions()); err != nil {
		t.Fatal(err)
	}
	if _, err := backup.Restore(ctx, s.Store, backup.In(saved), backup.RestoreOptions{}); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Store.Adopt(ctx, "main", vault.AdoptOptions{NothingNewer: true}); err != nil {
		t.Fatal(err)
	}
	s.Vault = s.Main()
	s.Group(vaulttest.Put("c", "1"))
	s.Settle()
	s.Close()

	const folder = "vaults/main/index"
	if own, other := vaulttest.FilesBelow(t, disk, folder), vaulttest.FilesBelow(t, lost, folder); len(own) == 0 || !slices.Equal(own, other) {
		t.Fatalf("the files of one index are %q, of the other %q: wanted the same", own, other)
	}
	for _, name := range vaulttest.FilesBelow(t, disk, folder) {
		if err := disk.Remove(name); err != nil {
			t.Fatal(err)
		}
		f, err := disk.Open(name, fsx.Create)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := f.WriteAt(vaulttest.ReadAll(lost, name), 0); err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(f.Sync(), f.Close()); err != nil {
			t.Fatal(err)
		}
	}
	s.Reopen()
	if r := s.Group(order())[0]; r.Replayed {
		t.Error("the order is answered with a receipt of the lost vault")
	}
	if _, err := s.Vault.View().Get([]byte("c")); err != nil {
		t.Errorf("a key that was acknowledged: %v", err)
	}
	tx := vaulttest.Put("d", "1")
	tx.RequireUnchanged([]byte("c"), []byte("d"), 3)
	if _, err := vaulttest.CommitGroup(s.Vault, tx); !errors.Is(err, base.ErrConflict) {
		t.Errorf("on condition that a key has not changed, which has: %v", err)
	}
	s.Close()
	if r := vaulttest.CheckAll(t, disk, false); r.Damaged() {
		t.Errorf("after that a check finds %v", r.Findings)
	}
}

// TestFolderRemovedInUse: somebody removes a folder of derived files under a running store. It
// is made again: nothing is refused, and memory does not grow.
func TestFolderRemovedInUse(t *testing.T) {
	tally.FromCI(t)
	for _, folder := range []string{"tile", "index", "state"} {
		t.Run(folder, func(t *testing.T) {
			s := vaulttest.NewScript(t, fsx.NewMem(), vaulttest.Small)
			write := func(n int) {
				for i := range n {
					s.Group(vaulttest.Put(fmt.Sprint(folder, i), "value"))
					s.Settle()
				}
			}
			write(300)
			lost := vaulttest.FilesBelow(t, s.Host.Disk, "vaults/main/"+folder)
			removeFolder(t, s.Host.Disk, "vaults/main/"+folder)
			write(300)
			if n := s.Vault.Ledger().EndedRuns(); n > 1 {
				t.Errorf("%d runs wait for their segments", n)
			}
			if len(lost) == 0 || len(vaulttest.FilesBelow(t, s.Host.Disk, "vaults/main/"+folder)) == 0 {
				t.Errorf("%d files were there before, none are now", len(lost))
			}
			s.Close()
			s.Reopen()
			if _, err := s.Vault.View().Get([]byte(folder + "0")); err != nil {
				t.Error(err)
			}
			s.Close()
		})
	}
}

// removeFolder removes a folder with all that is in it.
func removeFolder(t *testing.T, d fsx.Disk, name string) {
	t.Helper()
	entries, err := d.ReadDir(name)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		if child := path.Join(name, e.Name); e.Dir {
			removeFolder(t, d, child)
		} else if err := d.Remove(child); err != nil {
			t.Fatal(err)
		}
	}
	if err := d.Remove(name); err != nil {
		t.Fatal(err)
	}
}
