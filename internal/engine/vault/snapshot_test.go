package vault_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/snapshot"
	"graven/internal/engine/vault"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/record"
	"graven/internal/format/state"
	"graven/internal/maintenance/check"
	"graven/internal/storage/fsx"
	"graven/internal/storage/index"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

// verified verifies a snapshot, which must be good.
func verified(t testing.TB, v *vault.Vault, number uint64, replay bool) *check.SnapshotReport {
	t.Helper()
	r, err := check.VerifySnapshot(context.Background(), v, number, check.SnapshotOptions{Replay: replay})
	if err != nil {
		t.Fatal(err)
	}
	if r.Damaged() {
		t.Fatalf("snapshot %d: %v", number, r.Findings)
	}
	if r.Replayed != replay {
		t.Fatalf("snapshot %d was not replayed", number)
	}
	return r
}

func TestSnapshot(t *testing.T) {
	mem := fsx.NewMem()
	s := vaulttest.SnapStory(t, mem)
	list, err := s.Vault.Snapshots()
	if err != nil || len(list) != 3 {
		t.Fatalf("%v, %v", list, err)
	}
	verify := func() {
		t.Helper()
		for i, info := range list {
			if info.Number != uint64(i+1) || info.Size != info.Position+1 || info.Seq <= info.Position {
				t.Errorf("snapshot %d: %+v", i+1, info)
			}
			r := verified(t, s.Vault, info.Number, true)
			if !r.Paged || r.Blocks == 0 || r.Segments == 0 || len(r.Notes) > 1 {
				t.Errorf("snapshot %d: %+v", info.Number, r)
			}
		}
	}
	verify()
	m, err := vaultdir.ParseSnapshotManifest(vaulttest.ReadAll(mem, "vaults/main/snapshots/snapshot-00000003/manifest.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	// As no merge went past the border, the list has what the manifest says.
	listed := vaulttest.ReadAll(mem, "vaults/main/snapshots/snapshot-00000003/pinned-segments.txt")
	for _, name := range index.Cover(m.Runs) {
		if !strings.Contains(string(listed), "  index/keys/"+name+".seg\n") {
			t.Errorf("segment %s is not in\n%s", name, listed)
		}
	}
	s.Close()
	s.Reopen()
	verify()
	if again, err := s.Vault.Snapshots(); err != nil || !slices.EqualFunc(list, again, func(a, b vault.SnapshotInfo) bool { return a.Manifest == b.Manifest && a.Seq == b.Seq }) {
		t.Errorf("after a reopen %v, %v", again, err)
	}
	if _, err := check.VerifySnapshot(context.Background(), s.Vault, 4, check.SnapshotOptions{}); !errors.Is(err, base.ErrNotFound) {
		t.Errorf("snapshot 4: %v", err)
	}
	s.Close()
	report := vaulttest.Rebuild(t, mem)
	if report.Damaged() {
		t.Fatal(report.Findings)
	}
}

// TestSnapshotIdle: a snapshot needs nobody else who writes, and one behind the other
// is one of the same state.
func TestSnapshotIdle(t *testing.T) {
	s := vaulttest.NewScript(t, fsx.NewMem(), vaulttest.Small)
	defer s.Close()
	first, second := s.Snap(), s.Snap()
	a, b := verified(t, s.Vault, 1, true), verified(t, s.Vault, 2, true)
	if a.State != b.State || second.Position <= first.Seq {
		t.Errorf("%+v %+v", a, b)
	}
}

// TestSnapshotDrop lets go of a snapshot: its pages and lists go, and what is left is
// verified from the log.
func TestSnapshotDrop(t *testing.T) {
	mem := fsx.NewMem()
	s := vaulttest.SnapStory(t, mem)
	for i := range 12 { // so that other sets are the newest
		s.Group(vaulttest.Put("k", fmt.Sprint(i)))
		s.Snap()
	}
	if r := verified(t, s.Vault, 2, false); !r.Paged {
		t.Fatalf("the pages of one that was asked for are gone: %+v", r)
	}
	before := len(vaulttest.FilesBelow(t, mem, "vaults/main/state"))
	_, reader := vaulttest.OpenMain(t, mem, vaulttest.ReadingOptions())
	for n := range uint64(15) {
		if err := s.Vault.DropSnapshot(context.Background(), n+1); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.Vault.DropSnapshot(context.Background(), 16); !errors.Is(err, base.ErrNotFound) {
		t.Errorf("snapshot 16: %v", err)
	}
	if r := verified(t, s.Vault, 2, true); r.Paged || r.Pages || r.Blocks == 0 {
		t.Errorf("dropped: %+v", r)
	}
	s.Vault.Ledger().Pages.Guard(base.NoLimit) // as when the write-ahead log has let go of all before
	after := before
	for try := 0; after >= before && try < 1000; try++ {
		runtime.GC() // a map holds its files until its cleanup has run
		time.Sleep(time.Millisecond)
		if err := s.Vault.Ledger().Pages.Collect(); err != nil {
			t.Fatal(err)
		}
		after = len(vaulttest.FilesBelow(t, mem, "vaults/main/state"))
	}
	if after >= before {
		t.Errorf("%d files of pages, %d before", after, before)
	}
	for n := range uint64(14) { // that knew of their pages
		verified(t, reader, n+1, false)
	}
	for _, f := range vaulttest.FilesBelow(t, mem, "vaults/main/snapshots") {
		if !strings.HasSuffix(f, "/manifest.yaml") && !strings.HasSuffix(f, "/kept") {
			t.Errorf("%s is still there", f)
		}
	}
	s.Close()
}

// TestSnapshotBesideDamagedIndex makes snapshots while files of the index are damaged, or
// were removed because they were: what the lists have is right for ever.
func TestSnapshotBesideDamagedIndex(t *testing.T) {
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, vaulttest.Small)
	for i := range 26 {
		s.Group(vaulttest.Put(fmt.Sprint("k", i), fmt.Sprint("v", i)))
	}
	if err := s.Vault.Publisher().Settle(); err != nil {
		t.Fatal(err)
	}
	files, err := s.Vault.Ledger().Index.Files(base.NoLimit)
	if err != nil || len(files) < 20 {
		t.Fatal(files, err)
	}
	for i, f := range []string{files[4], files[9]} {
		vaulttest.HurtAt(t, mem, "vaults/main/"+f, 70)
		if i == 1 { // it cannot be made again
			s.Vault.Ledger().Mending.Tries[f] = ledger.MaxMends
		}
	}
	first := s.Snap()
	if got := s.Vault.Ledger().Condemned.Files; !slices.Equal(got, files[9:10]) {
		t.Errorf("condemned are %v, wanted %s", got, files[9])
	}
	if list := string(vaulttest.ReadAll(mem, "vaults/main/"+vaultdir.SnapshotFolder(first.Number)+"/"+vaultdir.PinnedSegments)); strings.Contains(list, files[9]) || !strings.Contains(list, files[4]) {
		t.Errorf("%s is condemned, %s was mended; the list has\n%s", files[9], files[4], list)
	}
	s.Group(vaulttest.Put("later", "x"))
	if err := s.Vault.Compactor().Keep(); err != nil {
		t.Fatal(err)
	}
	if vaulttest.ReadAll(mem, "vaults/main/"+files[9]) != nil {
		t.Error("it was not discarded")
	}
	s.Group(vaulttest.Put("later", "y"))
	s.Snap()
	s.Close()
	if r := vaulttest.Rebuild(t, mem); r.Damaged() {
		t.Fatal(r.Findings)
	}
	s.Reopen()
	s.Group(vaulttest.Put("later", "z"))
	last := s.Snap()
	for n := range last.Number {
		verified(t, s.Vault, n+1, false)
	}
	s.Close()
}

// TestSnapshotPolicy counts commits, and the time of the records; where nobody writes
// there is no snapshot.
func TestSnapshotPolicy(t *testing.T) {
	for _, o := range []base.Options{{SnapshotCommits: 5, SnapshotEvery: -1}, {SnapshotCommits: -1, SnapshotEvery: 20 * time.Millisecond}, {SnapshotCommits: -1, SnapshotEvery: -1}} {
		s := vaulttest.NewScript(t, fsx.NewMem(), vaulttest.Small)
		v := s.Vault
		v.Ledger().Options.SnapshotCommits, v.Ledger().Options.SnapshotEvery = o.SnapshotCommits, o.SnapshotEvery
		never := o.SnapshotCommits < 0 && o.SnapshotEvery < 0
		for i := range 40 {
			s.Group(vaulttest.Put("k", fmt.Sprint(i)))
			for range 3 {
				if err := v.SnapshotsPart().SnapshotIfDue(context.Background()); err != nil {
					t.Fatal(err)
				}
			}
			if i == 20 {
				s.Close()
				s.Reopen()
				v = s.Vault
				v.Ledger().Options.SnapshotCommits, v.Ledger().Options.SnapshotEvery = o.SnapshotCommits, o.SnapshotEvery
			}
		}
		list, err := v.Snapshots()
		if err != nil || (len(list) == 0) != never {
			t.Fatalf("%d snapshots, %v", len(list), err)
		}
		for i := range list {
			// Of the older ones only what the log has is left, and pages that are still of use.
			old := i < len(list)-2
			if r := verified(t, v, uint64(i+1), true); !r.Paged && !old || r.Segments > 0 && old {
				t.Errorf("snapshot %d of %d: %+v", i+1, len(list), r)
			}
			if i > 0 && list[i].Position-list[i-1].Position < 5 {
				t.Errorf("snapshots at %d and %d", list[i-1].Position, list[i].Position)
			}
		}
		if pins := v.Ledger().Pins.Pinned(); !never && len(pins) != 2 {
			t.Errorf("pins %v", pins)
		}
		v.Ledger().Options.SnapshotCommits, v.Ledger().Options.SnapshotEvery = 0, 0
		for range 5 { // due at once, but only if there was a transaction since
			if err := v.SnapshotsPart().SnapshotIfDue(context.Background()); err != nil {
				t.Fatal(err)
			}
		}
		if again, err := v.Snapshots(); err != nil || len(again) != len(list)+1 {
			t.Errorf("%d snapshots, %d before the last transaction, %v", len(again), len(list), err)
		}
		s.Close()
	}
}

// TestSnapshotLetsGo overwrites all keys behind a snapshot of the policy and one that
// was asked for: the first gives its pages back when they alone need much, the second
// keeps them, and the list of the first goes with its pages.
func TestSnapshotLetsGo(t *testing.T) {
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, vaulttest.Small)
	defer s.Close()
	v := s.Vault
	write := func() {
		t.Helper()
		for i := range 20 {
			s.Group(vaulttest.Wide(fmt.Sprint("w", i, " "), 10))
		}
		if err := v.Publisher().Settle(); err != nil {
			t.Fatal(err)
		}
		if err := v.Compactor().WriteStateOf(v.View()); err != nil {
			t.Fatal(err)
		}
	}
	write()
	s.Snap()
	write()
	v.Ledger().Options.SnapshotCommits = 1
	if err := v.SnapshotsPart().SnapshotIfDue(context.Background()); err != nil {
		t.Fatal(err)
	}
	v.Ledger().Options.SnapshotCommits = -1
	pages := func() (n int) {
		for _, p := range v.Ledger().Pins.Pinned() {
			if _, ok := v.Ledger().Pages.At(p.Size); ok {
				n++
			}
		}
		return n
	}
	tend := func(want int) {
		t.Helper()
		for range 3 {
			write()
		}
		if err := v.SnapshotsPart().TendSnapshots(context.Background()); err != nil {
			t.Fatal(err)
		}
		if err := v.Ledger().Pages.Collect(); err != nil {
			t.Fatal(err)
		}
		if len(v.Ledger().Pins.Pinned()) != want || pages() != want {
			t.Errorf("%d pins, %d of them with pages, wanted %d", len(v.Ledger().Pins.Pinned()), pages(), want)
		}
	}
	tend(2) // what they need is little
	v.Ledger().Options.SnapshotBytes = 1
	tend(1)
	if p := v.Ledger().Pins.Pinned(); len(p) == 1 && !p[0].Demand {
		t.Error("the snapshot that was asked for lost its pages")
	}
	if lists := len(vaulttest.FilesBelow(t, mem, "vaults/main/snapshots/snapshot-00000002")); lists != 1 {
		t.Errorf("%d files of the snapshot that gave its pages back, wanted its manifest", lists)
	}
	for number := range uint64(2) {
		verified(t, v, number+1, true)
	}
}

// TestSnapshotDamage spoils each file of a snapshot and each file that it pins.
func TestSnapshotDamage(t *testing.T) {
	mem := fsx.NewMem()
	s := vaulttest.SnapStory(t, mem)
	s.Close()
	files := vaulttest.FilesBelow(t, mem, "vaults/main/snapshots/snapshot-00000003")
	for _, list := range slices.Clone(files) {
		for line := range strings.Lines(string(vaulttest.ReadAll(mem, list))) {
			if _, name, ok := snapshot.ParseSum(strings.TrimSuffix(line, "\n")); ok {
				files = append(files, "vaults/main/"+name)
			}
		}
	}
	if len(files) < 10 {
		t.Fatal(files)
	}
	for _, f := range files {
		disk := mem.Clone()
		h, err := disk.Open(f, fsx.ReadWrite)
		if err != nil {
			t.Fatal(err)
		}
		size, _ := h.Size()
		at := size / 2
		if strings.HasSuffix(f, vaultdir.PinnedSegments) {
			at = 0 // a name that is not there is one that went
		}
		b := make([]byte, 1)
		_, _ = h.ReadAt(b, at)
		b[0] ^= 1
		if _, err := h.WriteAt(b, at); err != nil {
			t.Fatal(err)
		}
		h.Close()
		store, err := vaulttest.Open(context.Background(), vaulttest.ScriptHost(disk, 9), base.Options{ReadOnly: true})
		if err != nil {
			t.Fatal(err)
		}
		v, err := store.Vault(context.Background(), "main")
		if errors.Is(err, base.ErrDamaged) {
			continue // the block of the authority
		}
		r, err := check.VerifySnapshot(context.Background(), v, 3, check.SnapshotOptions{})
		if errors.Is(err, base.ErrDamaged) {
			continue // a file of the index that says where the record is
		}
		if err != nil || !r.Damaged() {
			t.Errorf("%s: %+v, %v", f, r, err)
		}
		if err := store.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// replaysAlike holds state(0→P) against state(S→P), for every snapshot S and every
// commit P behind it, and says how many pairs there were.
func replaysAlike(t testing.TB, v *vault.Vault) (pairs int) {
	t.Helper()
	w := v.View()
	list, err := v.Snapshots()
	if err != nil {
		t.Fatal(err)
	}
	for commit := uint64(1); commit < w.Size(); commit++ {
		if ok, err := w.IsCommit(commit); err != nil || !ok {
			continue
		}
		whole := vaulttest.StateOf(t, w, ledger.PastState{}, commit)
		for _, s := range list {
			if s.Position > commit {
				continue
			}
			from := ledger.PastState{Commit: s.Position}
			if paged, ok := w.PagedBefore(s.Position); ok && paged.Commit == s.Position {
				from = paged
			} else {
				from.State = vaulttest.StateOf(t, w, ledger.PastState{}, s.Position)
			}
			m := vaulttest.StateOf(t, w, from, commit)
			if m.Root() != whole.Root() || m.Len() != whole.Len() || m.Live() != whole.Live() {
				t.Errorf("state(0→%d) is %v, state(%d→%d) is %v", commit, whole.Root(), s.Position, commit, m.Root())
			}
			pairs++
		}
		if m, err := w.StateAt(commit); err != nil || m.Root() != whole.Root() {
			t.Errorf("stateAt(%d): %v", commit, err)
		}
	}
	return pairs
}

// listsOf is all that a vault says of its keys.
func listsOf(t testing.TB, v *vault.Vault) (all []string) {
	t.Helper()
	w := v.View()
	all = append(all, w.Head().Root.String(), w.State().Root().String())
	for e, err := range w.List(ledger.Query{Deleted: true}) {
		if err != nil {
			t.Fatal(err)
		}
		for old, err := range w.History(e.Key) {
			if err != nil {
				t.Fatal(err)
			}
			all = append(all, fmt.Sprintf("%q %d %d %v", e.Key, old.Seq, old.N, old.Value))
		}
	}
	return all
}

// TestDeterministicReplay: a vault that does anything, with snapshots that others write
// beside, has the same states from 0 and from every snapshot, with derived files
// there, absent, and rebuilt, and the same files.
func TestDeterministicReplay(t *testing.T) {
	tally.FromCI(t)
	pairs := 0
	rapid.Check(t, func(rt *rapid.T) {
		mem := fsx.NewMem()
		s := vaulttest.NewScript(t, mem, vaulttest.Small)
		var half *vault.Making // a snapshot that others write beside
		var left []func(context.Context) error
		for i := range rapid.IntRange(5, 30).Draw(rt, "steps") {
			key := fmt.Sprintf("k%d", rapid.IntRange(0, 9).Draw(rt, "key"))
			switch rapid.IntRange(0, 9).Draw(rt, "step") {
			case 0:
				s.Group(vaulttest.Wide(fmt.Sprint("w", i), rapid.IntRange(1, 7).Draw(rt, "wide")))
			case 1:
				s.Group(s.Stage("big", strings.Repeat(fmt.Sprint(i), 130)))
			case 2:
				if _, err := s.Vault.View().Get([]byte(key)); err == nil {
					s.Group(vaulttest.Del(key))
				}
			case 3:
				if err := s.Vault.Publisher().Settle(); err != nil {
					t.Fatal(err)
				}
			case 4:
				s.Snap()
				half, left = nil, nil
			case 5:
				half = &vault.Making{V: s.Vault, Demand: true}
				left = []func(context.Context) error{half.Border, half.Cover, half.Keep, half.Publish}
			case 6:
				if half != nil && len(left) == 0 {
					if _, err := half.Record(); err != nil {
						t.Fatal(err)
					}
					half = nil
				} else if half != nil {
					if err := left[0](context.Background()); err != nil {
						t.Fatal(err)
					}
					left = left[1:]
				}
			case 7:
				s.Close()
				s.Reopen()
				half, left = nil, nil
			default:
				s.Group(vaulttest.Put(key, fmt.Sprint("value ", i)), vaulttest.Put(fmt.Sprint("only", i), strings.Repeat("x", 60)))
			}
		}
		s.Snap()
		s.Close()
		_, v := vaulttest.OpenMain(t, mem.Clone(), base.Options{ReadOnly: true})
		want := listsOf(t, v)
		pairs += replaysAlike(t, v)

		bare := mem.Clone()
		for _, folder := range []string{"index", "state", "tile", "snapshots"} {
			for _, f := range vaulttest.FilesBelow(t, bare, "vaults/main/"+folder) {
				if err := bare.Remove(f); err != nil {
					t.Fatal(err)
				}
			}
		}
		_, v = vaulttest.OpenMain(t, bare.Clone(), base.Options{ReadOnly: true})
		if got := listsOf(t, v); !slices.Equal(got, want) {
			t.Errorf("without derived files it says\n%v\nwanted\n%v", got, want)
		}
		pairs += replaysAlike(t, v)

		rebuilt := mem.Clone()
		if report := vaulttest.Rebuild(t, rebuilt); report.Damaged() {
			t.Errorf("%v", report.Findings)
		}
		now := vaulttest.ContentOf(t, rebuilt)
		for f, content := range vaulttest.ContentOf(t, mem) {
			if local := strings.Contains(f, "/state/") || strings.Contains(f, "/wal/") || strings.Contains(f, "/host/") ||
				strings.HasSuffix(f, "/kept") || strings.HasSuffix(f, vaultdir.PinnedSegments); !local && now[f] != content {
				t.Errorf("rebuilt, %s has %d bytes, before %d", f, len(now[f]), len(content))
			}
		}
		_, v = vaulttest.OpenMain(t, rebuilt, base.Options{ReadOnly: true})
		pairs += replaysAlike(t, v)
		list, err := v.Snapshots()
		if err != nil {
			t.Fatal(err)
		}
		for _, info := range list {
			if r := verified(t, v, info.Number, true); !r.Paged {
				t.Errorf("snapshot %d, which was asked for, lost its pages in the rebuild", info.Number)
			}
		}
	})
	t.Logf("%d pairs", pairs)
}

// TestManifest reads back what it wrote, and nothing else.
func TestSnapshotManifest(t *testing.T) {
	mem := fsx.NewMem()
	vaulttest.SnapStory(t, mem).Close()
	text := string(vaulttest.ReadAll(mem, "vaults/main/snapshots/snapshot-00000003/manifest.yaml"))
	t.Log(text)
	m, err := vaultdir.ParseSnapshotManifest([]byte(text))
	if err != nil || string(m.Text()) != text {
		t.Fatalf("%v\n%s", err, m.Text())
	}
	if _, err := vaultdir.ParseSnapshotManifest([]byte(strings.Replace(text, "snapshot: 1", "snapshot: 2", 1))); !errors.Is(err, base.ErrUnsupported) {
		t.Errorf("version 2: %v", err)
	}
	for i := range text {
		for _, other := range []string{text[:i], text[:i] + text[i+1:], text[:i] + "\n" + text[i:], text[:i] + "9" + text[i+1:]} {
			if m, err := vaultdir.ParseSnapshotManifest([]byte(other)); err == nil && string(m.Text()) != other {
				t.Errorf("it takes %q", other)
			}
		}
	}
	if _, err := vaultdir.ParseSnapshotManifest([]byte(strings.Replace(text, "runs: ", "runs: 99999999999", 1))); err == nil {
		t.Error("it takes any number of runs")
	}
}

// TestSums writes and reads lines of sha256sum.
func TestSums(t *testing.T) {
	ids := map[string]record.ID{"index/keys/0-00000001.seg": {1}, "blocks/sealed/00/x.blk": {2}}
	got := map[string]record.ID{}
	for line := range strings.Lines(string(snapshot.SumLines(ids))) {
		id, name, ok := snapshot.ParseSum(strings.TrimSuffix(line, "\n"))
		if !ok {
			t.Error(line)
		}
		got[name] = id
	}
	if !maps.Equal(got, ids) {
		t.Errorf("%v", got)
	}
	for _, bad := range []string{"", "00  x", strings.Repeat("0", 64) + " x", strings.Repeat("0", 64) + "  ../x"} {
		if _, _, ok := snapshot.ParseSum(bad); ok {
			t.Errorf("it takes %q", bad)
		}
	}
}

// TestSnapshotKeepsItsPages writes sets of pages between the moments when a snapshot has its
// own and when its pin is on disk, or condemns files of index or state before it: it has
// its pages at once or after the next open, and keeps them.
func TestSnapshotKeepsItsPages(t *testing.T) {
	for _, what := range []string{"sets", "index", "state"} {
		mem := fsx.NewMem()
		disk := &vaulttest.Gated{Disk: mem}
		s := vaulttest.NewScript(t, disk, vaulttest.Small)
		write := func() {
			for i := range 26 {
				s.Group(vaulttest.Put(fmt.Sprint("k", i), "value"))
			}
		}
		write()
		if err := s.Vault.Publisher().Settle(); err != nil {
			t.Fatal(err)
		}
		sets := 0
		switch what {
		case "sets":
			beside := func(name string) {
				if strings.Contains(name, "/snapshots/") && sets == 0 {
					for sets = range 5 {
						write()
						if err := errors.Join(s.Vault.Publisher().Settle(), s.Vault.Compactor().WriteStateOf(s.Vault.View())); err != nil {
							t.Fatal(err)
						}
					}
				}
			}
			disk.Gate.Store(&beside)
		case "index":
			s.Vault.Ledger().Condemn(&index.DamageError{File: s.Vault.Ledger().Index.Ends()[0].File})
		case "state":
			s.Vault.Ledger().Condemn(state.ErrPage)
		}
		info := s.Snap()
		if _, there := s.Vault.Ledger().Pages.At(info.Size); there != (what == "sets") || there != (sets > 0) {
			t.Errorf("%s: pages are there: %v, %d sets were written beside it", what, there, sets)
		}
		for range 3 {
			write()
			s.Close()
			s.Reopen()
			if _, there := s.Vault.Ledger().Pages.At(info.Size); !there {
				t.Errorf("%s: its pages are not there after an open", what)
			}
		}
		s.Close()
	}
}
