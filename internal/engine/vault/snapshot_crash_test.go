package vault_test

import (
	"context"
	"fmt"
	"path"
	"strings"
	"testing"

	"graven/internal/engine/vault"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/maintenance/check"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

// snapped is known at a crash when Snapshot returned.
type snapped struct{ info vault.SnapshotInfo }

// snapCrashStory is a life with snapshots, on demand and by policy, while others
// write between any two of their steps, with one dropped and a second life.
func snapCrashStory(t testing.TB, mem *fsx.Mem) {
	s := vaulttest.NewScript(t, &vaulttest.Watched{Disk: mem, Mem: mem}, vaulttest.Small)
	mem.Record()
	mem.Mark(vaulttest.Created{})
	commit := func(tx *vault.Tx) {
		t.Helper()
		r := s.Group(tx)[0]
		line, err := s.Vault.View().Record(r.Seq)
		if err != nil {
			t.Fatal(err)
		}
		mem.Mark(vaulttest.Acknowledged{Seq: r.Seq, Leaf: merkle.LeafHash(line), Head: proof.Checkpoint{Origin: s.Vault.Origin(), Size: r.Size, Root: r.Root}})
	}
	commit(vaulttest.Put("a", "first"))
	commit(vaulttest.Put("b", strings.Repeat("v", 50)))
	mem.Mark(snapped{s.Snap()})
	m := &vault.Making{V: s.Vault, Demand: true}
	for i, step := range []func(context.Context) error{m.Border, m.Cover, m.Keep, m.Publish} {
		if err := step(context.Background()); err != nil {
			t.Fatal(err)
		}
		commit(vaulttest.Put("a", fmt.Sprint("between", i), fmt.Sprint("new", i), strings.Repeat("n", 40+i)))
	}
	seq, err := m.Record()
	if err != nil {
		t.Fatal(err)
	}
	info, err := s.Vault.SnapshotsPart().SnapshotAt(s.Vault.View(), seq)
	if err != nil {
		t.Fatal(err)
	}
	mem.Mark(snapped{info})
	commit(s.Stage("big", strings.Repeat("0123456789", 25)))
	s.Vault.Ledger().Options.SnapshotKeep = 1
	for i := range 2 {
		commit(vaulttest.Wide("w", 6+i))
		s.Vault.Ledger().Options.SnapshotCommits = 1
		if err := s.Vault.SnapshotsPart().SnapshotIfDue(context.Background()); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.Vault.DropSnapshot(context.Background(), 1); err != nil {
		t.Fatal(err)
	}
	s.Close()
	s.Reopen()
	commit(vaulttest.Put("a", "second life"))
	mem.Mark(snapped{s.Snap()})
	s.Close()
}

// examineSnapshots opens what a crash left: nothing that was told is lost, every
// snapshot that the log records is good, the next one can be made, and then nothing
// is there that no record or pin explains.
func examineSnapshots(at *fsx.CrashState, deep bool) error {
	ctx := context.Background()
	var knows []any
	var snaps []vault.SnapshotInfo
	for _, e := range at.Events {
		switch e := e.(type) {
		case vaulttest.Created:
		case snapped:
			snaps = append(snaps, e.info)
		default:
			knows = append(knows, e)
		}
	}
	store, err := vaulttest.Open(ctx, vaulttest.ScriptHost(at.Disk, 3), vaulttest.ScriptOptions())
	if err != nil {
		return err
	}
	v, err := store.Vault(ctx, "main")
	if err != nil {
		return fmt.Errorf("does not open: %w", err)
	}
	if err := vaulttest.Remembers(v, knows); err != nil {
		return err
	}
	list, err := v.Snapshots()
	if err != nil {
		return err
	}
	for _, s := range snaps {
		if uint64(len(list)) < s.Number || list[s.Number-1].Manifest != s.Manifest || list[s.Number-1].Seq != s.Seq {
			return fmt.Errorf("snapshot %+v is lost, there are %v", s, list)
		}
	}
	next, err := v.Snapshot(ctx)
	if err != nil {
		return fmt.Errorf("the next snapshot: %w", err)
	}
	if next.Number != uint64(len(list)+1) {
		return fmt.Errorf("the next snapshot has number %d, %d before it", next.Number, len(list))
	}
	for n := range next.Number {
		r, err := check.VerifySnapshot(ctx, v, n+1, check.SnapshotOptions{Replay: true})
		if err != nil || r.Damaged() {
			return fmt.Errorf("snapshot %d: %v, %w", n+1, r, err)
		}
	}
	if err := explained(v, at.Disk, next); err != nil {
		return err
	}
	if err := store.Close(); err != nil || !deep {
		return err
	}
	if store, err = vaulttest.Open(ctx, vaulttest.ScriptHost(at.Disk, 3), vaulttest.ScriptOptions()); err != nil {
		return err
	}
	report, err := check.Run(ctx, store, "main", check.Options{})
	if err == nil && len(report.Findings) > 0 {
		err = fmt.Errorf("check finds %v", report.Findings)
	}
	if err != nil {
		return err
	}
	return store.Close()
}

// explained says whether all that snapshots leave on a disk is of use.
func explained(v *vault.Vault, d fsx.Disk, newest vault.SnapshotInfo) error {
	const folder = "vaults/main/" + vaultdir.SnapshotsName
	entries, err := d.ReadDir(folder)
	if err != nil {
		return err
	}
	if want := int(newest.Number) + 1; len(entries) != want { // and the pins
		return fmt.Errorf("%d entries in %s, wanted %d", len(entries), folder, want)
	}
	pinned := map[uint64]bool{}
	for _, p := range v.Ledger().Pins.Pinned() {
		pinned[p.Number] = true
	}
	for n := range newest.Number {
		files, err := d.ReadDir(path.Join("vaults/main", vaultdir.SnapshotFolder(n+1)))
		if err != nil {
			return err
		}
		// A drop that was cut off has removed lists that still have a pin.
		if most := map[bool]int{true: 3, false: 1}[pinned[n+1]]; len(files) > most {
			return fmt.Errorf("%d files in snapshot %d, wanted at most %d", len(files), n+1, most)
		}
	}
	m, err := vaultdir.ParseSnapshotManifest(vaulttest.ReadAll(d, path.Join("vaults/main", vaultdir.SnapshotFolder(newest.Number), vaultdir.ManifestName)))
	if err != nil {
		return err
	}
	sealed := 0
	folders, err := d.ReadDir("vaults/main/blocks/sealed")
	if err != nil {
		return err
	}
	for _, f := range folders {
		files, err := d.ReadDir("vaults/main/blocks/sealed/" + f.Name)
		if err != nil {
			return err
		}
		sealed += len(files)
	}
	if uint64(sealed) != m.Blocks {
		return fmt.Errorf("%d sealed blocks, %d are recorded", sealed, m.Blocks)
	}
	return nil
}

// TestSnapshotCrashStates cuts the power after every disk operation of a life with
// snapshots.
func TestSnapshotCrashStates(t *testing.T) {
	tally.FromCI(t)
	perPrefix, least := tally.RareCases(1, 2, 8, 1500), tally.RareCases(100, 300, 1_200, 15_000)
	every := tally.Cases(3, 1, 1)
	mem := fsx.NewMem()
	snapCrashStory(t, mem)
	told := func(state *fsx.CrashState) bool { return len(state.Events) > 0 }
	n := vaulttest.EachCut(t, vaulttest.Some(every, mem.CrashStates(fsx.CrashOptions{MaxPerPrefix: perPrefix, Seed: tally.Seed(5)}), told), func(state *fsx.CrashState, n int) error {
		return examineSnapshots(state, n%64 == 0)
	})
	if n < least {
		t.Errorf("%d states are too few; wanted %d", n, least)
	}
}
