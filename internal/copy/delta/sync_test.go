package delta_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"graven/internal/copy/delta"
	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/prove"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/record"
	"graven/internal/maintenance/check"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

// sourceAlone is the whole source story.
func sourceAlone(t testing.TB) *fsx.Mem {
	t.Helper()
	mem := fsx.NewMem()
	for _, part := range vaulttest.SourceStory(t, mem) {
		part()
	}
	return mem
}

// TestSyncMakesEqualBytes follows a vault through its life, and compares files,
// answers and proofs after each sync.
func TestSyncMakesEqualBytes(t *testing.T) {
	from, to, second := fsx.NewMem(), fsx.NewMem(), fsx.NewMem()
	size := uint64(0)
	for i, part := range vaulttest.SourceStory(t, from) {
		part()
		r := vaulttest.MustSync(t, from, to)
		if r.Created != (i == 0) || r.From != size || r.Size <= size || r.Records != r.Size-r.From || r.Artifacts == 0 || r.Bytes == 0 {
			t.Errorf("part %d: %+v, the mirror had %d records", i, r, size)
		}
		size = r.Size
		vaulttest.SameLedger(t, from, to)
		sameProofs(t, from, to)
		if r := vaulttest.MustSync(t, from, to); r.Records != 0 || r.Bytes != 0 || r.Size != size {
			t.Errorf("part %d again: %+v", i, r)
		}
	}
	// At once, from the mirror.
	if r := vaulttest.MustSync(t, to, second); r.Size != size || r.Records != size {
		t.Errorf("a mirror of the mirror: %+v", r)
	}
	vaulttest.SameLedger(t, from, second)
	sameProofs(t, from, second)
	index := vaulttest.FilesBelow(t, second, "vaults/main/index")
	if !slices.ContainsFunc(index, func(f string) bool { return strings.Contains(f, "keys/1-") }) || len(vaulttest.FilesBelow(t, second, "vaults/main/blocks/sealed")) < 6 || len(vaulttest.FilesBelow(t, second, "vaults/main/log")) < 4 {
		t.Errorf("the story is too short to show anything: %v", index)
	}
	for _, d := range []fsx.Disk{to, second} {
		mirrorStands(t, d)
	}
}

// mirrorStands checks a mirror, and that nobody can write it.
func mirrorStands(t testing.TB, d fsx.Disk) {
	t.Helper()
	store, v := vaulttest.OpenMain(t, d, vaulttest.ScriptOptions())
	defer store.Close()
	if _, err := v.Commit(context.Background(), vaulttest.Put("a", "b")); !errors.Is(err, base.ErrReadOnly) || !strings.Contains(err.Error(), "mirror of graven.local/") {
		t.Errorf("a commit to a mirror: %v", err)
	}
	if _, err := v.SetPolicy(context.Background(), record.Policy{}, 0); !errors.Is(err, base.ErrReadOnly) {
		t.Errorf("a policy for a mirror: %v", err)
	}
	if st := v.Status(); !strings.HasPrefix(st.Mirror, v.Origin()+", from a test") || st.Writable {
		t.Errorf("status of a mirror: %+v", st)
	}
	for _, o := range []check.Options{{}, {Rebuild: true}} {
		report, err := check.Run(context.Background(), store, "main", o)
		if err != nil || len(report.Findings) > 0 || report.Size != v.View().Size() {
			t.Errorf("check of a mirror: %v %+v", err, report)
		}
	}
	readsAll(t, v.View(), v.Published())
}

// readsAll reads every value of a view of this size.
func readsAll(t testing.TB, w *ledger.View, size uint64) {
	t.Helper()
	if w.Size() != size {
		t.Errorf("a reader sees size %d, published is %d", w.Size(), size)
	}
	for e, err := range w.List(ledger.Query{}) {
		var b bytes.Buffer
		value, readErr := w.Value(e)
		if err = errors.Join(err, readErr); err == nil {
			_, err = value.WriteTo(&b)
		}
		if err != nil || uint64(b.Len()) != e.Size {
			t.Errorf("value of %q: %d bytes, %v", e.Key, b.Len(), err)
		}
	}
}

// proofsOf are proofs of every kind, at the published checkpoint.
func proofsOf(t testing.TB, d fsx.Disk) [][]byte {
	t.Helper()
	store, v := vaulttest.OpenMain(t, d, vaulttest.ReadingOptions())
	defer store.Close()
	var all [][]byte
	add := func(b []byte, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, b)
	}
	w, err := v.View().Cosigned()
	if err != nil {
		t.Fatal(err)
	}
	all = append(all, w.Checkpoint(), []byte(w.State().Root().String()))
	for _, w := range []*ledger.View{v.View(), w} {
		for seq := uint64(0); seq < w.Size(); seq += 7 {
			add(prove.Record(w, seq))
		}
		for _, key := range []string{"a", "b", "big", "w3", "nothing"} {
			add(prove.Key(w, []byte(key)))
		}
		add(prove.List(w, ledger.Query{Prefix: []byte("w")}))
		add(prove.History(w, []byte("a")))
		add(prove.Consistency(w, 2))
	}
	return all
}

func sameProofs(t testing.TB, from, to fsx.Disk) {
	t.Helper()
	want, got := proofsOf(t, from), proofsOf(t, to)
	for i := range want {
		if !bytes.Equal(want[i], got[i]) {
			t.Errorf("proof %d differs:\n%s\nthe mirror's:\n%s", i, want[i], got[i])
		}
	}
}

// TestSyncGoesOn cuts a sync off behind each of its groups, lets readers look, and
// goes on.
func TestSyncGoesOn(t *testing.T) {
	tally.FromCI(t)
	from, to := fsx.NewMem(), fsx.NewMem()
	parts := vaulttest.SourceStory(t, from)
	parts[0]()
	old := vaulttest.MustSync(t, from, to).Size
	parts[1]()
	parts[2]()
	ctx, rounds := context.Background(), 0
	for stop := 3; ; stop += 3 {
		rounds++
		ctx, cancel := context.WithCancel(ctx)
		groups := 0
		_, err := vaulttest.SyncWith(ctx, from, to, delta.Options{Progress: func(int64, int64) {
			store, v := vaulttest.OpenMain(t, to, vaulttest.ReadingOptions()) // beside the sync
			readsAll(t, v.View(), old)
			if err := store.Close(); err != nil {
				t.Fatal(err)
			}
			if groups++; groups == stop {
				cancel()
			}
		}})
		cancel()
		if err == nil {
			break
		}
		if !errors.Is(err, context.Canceled) {
			t.Fatal(err)
		}
		if groups != stop {
			t.Fatalf("%d groups, wanted %d", groups, stop)
		}
		for _, o := range []base.Options{vaulttest.ReadingOptions(), vaulttest.ScriptOptions()} {
			store, v := vaulttest.OpenMain(t, to, o)
			readsAll(t, v.View(), old)
			if err := store.Close(); err != nil {
				t.Fatal(err)
			}
		}
	}
	if rounds < 4 {
		t.Errorf("only %d rounds", rounds)
	}
	vaulttest.SameLedger(t, from, to)
	sameProofs(t, from, to)
}

// TestNewMirrorIsUnfinished: until its first sync is done there is nothing to read.
func TestNewMirrorIsUnfinished(t *testing.T) {
	from, to := sourceAlone(t), fsx.NewMem()
	ctx, cancel := context.WithCancel(context.Background())
	_, err := vaulttest.SyncWith(ctx, from, to, delta.Options{Progress: func(int64, int64) { cancel() }})
	if !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
	for _, o := range []base.Options{vaulttest.ReadingOptions(), vaulttest.ScriptOptions()} {
		store, err := vaulttest.Open(context.Background(), vaulttest.ScriptHost(to, 9), o)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := store.Vault(context.Background(), "main"); !errors.Is(err, base.ErrUnfinished) {
			t.Errorf("read-only %v: %v", o.ReadOnly, err)
		}
		if err := store.Close(); err != nil {
			t.Fatal(err)
		}
	}
	if r := vaulttest.MustSync(t, from, to); r.Created || r.From == 0 {
		t.Errorf("%+v", r)
	}
	vaulttest.SameLedger(t, from, to)
}

// TestMirrorAhead: a source that has less than its mirror was put back to an older state,
// or is another mirror that is behind. That is an error, and changes neither.
func TestMirrorAhead(t *testing.T) {
	from, to := fsx.NewMem(), fsx.NewMem()
	parts := vaulttest.SourceStory(t, from)
	parts[0]()
	older := from.Clone()
	parts[1]()
	middle := from.Clone()
	parts[2]()
	vaulttest.MustSync(t, from, to)
	refused := func(source *fsx.Mem) {
		t.Helper()
		before, theirs := vaulttest.ContentOf(t, to), vaulttest.ContentOf(t, source)
		if _, err := vaulttest.SyncDisks(source, to, delta.Options{}); !errors.Is(err, base.ErrLost) {
			t.Errorf("a source that is behind: %v", err)
		}
		sameContent(t, before, vaulttest.ContentOf(t, to))
		sameContent(t, theirs, vaulttest.ContentOf(t, source))
	}
	refused(older)
	refused(middle)

	// Also if the mirror shows less than it has, since a sync was cut off.
	to = fsx.NewMem()
	vaulttest.MustSync(t, older, to)
	ctx, cancel := context.WithCancel(context.Background())
	groups := 0
	_, err := vaulttest.SyncWith(ctx, from, to, delta.Options{Progress: func(int64, int64) {
		if groups++; groups == 40 {
			cancel()
		}
	}})
	if !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
	if _, err := vaulttest.SyncDisks(middle, to, delta.Options{}); !errors.Is(err, base.ErrLost) {
		t.Errorf("a source behind a sync that was cut off: %v", err)
	}
	vaulttest.MustSync(t, from, to)
	vaulttest.SameLedger(t, from, to)
}

// sameContent compares the files of one vault. An open that changes nothing may turn
// to a new file of the write-ahead log, and write pages of the state.
func sameContent(t testing.TB, want, got map[string]string) {
	t.Helper()
	passed := func(name string) bool {
		return strings.HasPrefix(name, "vaults/main/wal/") || strings.HasPrefix(name, "vaults/main/state/")
	}
	for name := range want {
		if got[name] != want[name] && !passed(name) {
			t.Errorf("%s has changed", name)
		}
	}
	for name := range got {
		if _, ok := want[name]; !ok && !passed(name) {
			t.Errorf("%s is new", name)
		}
	}
}

// TestFork: of two histories under one key the second is refused, and both
// checkpoints are kept, once.
func TestFork(t *testing.T) {
	from, to := fsx.NewMem(), fsx.NewMem()
	parts := vaulttest.SourceStory(t, from)
	parts[0]()
	vaulttest.MustSync(t, from, to)
	early := to.Clone()
	other := from.Clone()
	parts[1]()
	vaulttest.MustSync(t, from, to)
	store, v := vaulttest.OpenMain(t, other, vaulttest.ScriptOptions())
	for i := range 30 {
		if _, err := vaulttest.CommitGroup(v, vaulttest.Put("another", fmt.Sprint("history ", i))); err != nil {
			t.Fatal(err)
		}
		if i == 1 || i == 29 {
			if err := v.Publisher().Settle(); err != nil {
				t.Fatal(err)
			}
		}
	}
	if err := store.Close(); err != nil {
		t.Fatal(err)
	}
	before := vaulttest.ContentOf(t, to)
	for range 2 {
		_, err := vaulttest.SyncDisks(other, to, delta.Options{})
		var fork *base.ForkError
		if !errors.As(err, &fork) || !errors.Is(err, base.ErrFork) {
			t.Fatalf("a fork: %v", err)
		}
		kept := vaulttest.ContentOf(t, to)
		text := kept["vaults/main/"+fork.File]
		mine, theirs := string(vaulttest.ReadAll(to, "vaults/main/checkpoint")), string(vaulttest.ReadAll(other, "vaults/main/checkpoint"))
		if !strings.Contains(text, mine) || !strings.Contains(text, theirs) || string(fork.Mirror) != mine || string(fork.Source) != theirs {
			t.Errorf("kept is\n%s", text)
		}
		delete(kept, "vaults/main/"+fork.File)
		sameContent(t, before, kept)
	}
	// A source that goes on with its own history has new checkpoints without end.
	first := vaulttest.FilesBelow(t, to, "vaults/main/"+vaultdir.ForkFolder)
	for i := range 4 {
		store, v := vaulttest.OpenMain(t, other, vaulttest.ScriptOptions())
		if _, err := vaulttest.CommitGroup(v, vaulttest.Put("another", fmt.Sprint("more ", i))); err != nil {
			t.Fatal(err)
		}
		if err := store.Close(); err != nil {
			t.Fatal(err)
		}
		for range 2 {
			_, err := vaulttest.SyncDisks(other, to, delta.Options{})
			var fork *base.ForkError
			if !errors.As(err, &fork) || !strings.Contains(string(vaulttest.ReadAll(to, "vaults/main/"+fork.File)), string(vaulttest.ReadAll(other, "vaults/main/checkpoint"))) {
				t.Errorf("the newest fork is not kept: %v", err)
			}
		}
	}
	if kept := vaulttest.FilesBelow(t, to, "vaults/main/"+vaultdir.ForkFolder); len(kept) != 2 || kept[0] != first[0] {
		t.Errorf("kept are %v, the first was %v", kept, first)
	}
	// Ahead of the published checkpoint: the one that the sync went to is the evidence.
	ctx, cancel := context.WithCancel(context.Background())
	if _, err := vaulttest.SyncWith(ctx, from, early, delta.Options{Progress: func(int64, int64) { cancel() }}); !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
	_, err := vaulttest.SyncDisks(other, early, delta.Options{})
	var fork *base.ForkError
	if !errors.As(err, &fork) || string(fork.Mirror) != string(vaulttest.ReadAll(from, "vaults/main/checkpoint")) {
		t.Errorf("a fork behind the published checkpoint: %v", err)
	}
}

// TestSyncRefuses: what cannot be synced is told apart, and the target is as it was.
func TestSyncRefuses(t *testing.T) {
	from := fsx.NewMem()
	parts := vaulttest.SourceStory(t, from)
	parts[0]()
	to := fsx.NewMem()
	vaulttest.MustSync(t, from, to)
	alone := fsx.NewMem() // another vault of that name
	s := &vaulttest.Script{T: t, Host: vaulttest.ScriptHost(alone, 77)}
	var err error
	if s.Store, err = vaulttest.Create(context.Background(), s.Host, base.CreateOptions{Genesis: vaulttest.Small}, vaulttest.ScriptOptions()); err != nil {
		t.Fatal(err)
	}
	s.Vault = s.Main()
	s.Group(vaulttest.Put("other", "vault"))
	s.Close()
	mirrorOfOther := fsx.NewMem()
	vaulttest.MustSync(t, alone, mirrorOfOther)
	vkey := string(bytes.TrimSpace(vaulttest.ReadAll(alone, "vaults/main/"+vaultdir.LogPub)))
	for _, c := range []struct {
		name     string
		from, to *fsx.Mem
		o        delta.Options
		want     error
	}{
		{"the target is written itself", from, alone, delta.Options{}, base.ErrVaultExists},
		{"the source itself", alone, alone.Clone(), delta.Options{}, base.ErrVaultExists},
		{"another vault's mirror", from, mirrorOfOther, delta.Options{}, base.ErrConflict},
		{"another key than the one given", from, to, delta.Options{VKey: vkey}, base.ErrOtherKey},
	} {
		before := vaulttest.ContentOf(t, c.to)
		if _, err := vaulttest.SyncDisks(c.from, c.to, c.o); !errors.Is(err, c.want) {
			t.Errorf("%s: %v", c.name, err)
		}
		sameContent(t, before, vaulttest.ContentOf(t, c.to))
	}
	empty := fsx.NewMem()
	if _, err := vaulttest.SyncDisks(from, empty, delta.Options{VKey: vkey}); !errors.Is(err, base.ErrOtherKey) || len(vaulttest.FilesBelow(t, empty, "vaults")) > 0 {
		t.Errorf("a new mirror with another key: %v", err)
	}
}

// TestMirrorMendsWhatAMergeNeeds cuts a sync off in a merge, and one of the segments
// that were to be merged rots: the next sync makes it again.
func TestMirrorMendsWhatAMergeNeeds(t *testing.T) {
	tally.FromCI(t)
	source, mem := fsx.NewMem(), fsx.NewMem()
	s := vaulttest.NewScript(t, source, vaulttest.Small)
	for i := range 29 {
		s.Group(vaulttest.Put(fmt.Sprint("k", i%7), fmt.Sprint(i)))
	}
	s.Close()
	vaulttest.MustSync(t, source, mem)
	s.Reopen()
	for i := range 40 {
		s.Group(vaulttest.Put(fmt.Sprint("k", i%7), fmt.Sprint("later", i)))
	}
	s.Close()
	cut := fsx.Fault(mem, func(c fsx.Call) error {
		if c.Op == "link" && strings.Contains(fmt.Sprint(c), "/1-0000000") {
			return fsx.ErrIO // a kill there leaves the same
		}
		return nil
	})
	if _, err := vaulttest.SyncDisks(source, cut, delta.Options{}); !errors.Is(err, fsx.ErrIO) {
		t.Fatal(err)
	}
	mem.Kill()
	for _, file := range vaulttest.FilesBelow(t, mem, "vaults/main/index/keys") {
		disk := mem.Clone()
		vaulttest.HurtAt(t, disk, file, 70)
		vaulttest.MustSync(t, source, disk)
		if r := vaulttest.CheckAll(t, disk, false); r.Damaged() {
			t.Errorf("%s: %v", file, r.Findings)
		}
		if n := len(vaulttest.FilesBelow(t, disk, "vaults/main/index/keys")); n > 15 {
			t.Errorf("%s: %d segments: none were merged", file, n)
		}
	}
}

// TestMirrorMakesDerivedFilesAgain: an open of a mirror's store for writing makes its
// derived files again, to the same bytes.
func TestMirrorMakesDerivedFilesAgain(t *testing.T) {
	tally.FromCI(t)
	from, to := sourceAlone(t), fsx.NewMem()
	vaulttest.MustSync(t, from, to)
	for _, kind := range []string{"tile/", "index/", "state/", "meta/keys/pub/", "meta/policy/", "checkpoint"} {
		bare := to.Clone()
		for _, file := range vaulttest.FilesBelow(t, bare, "vaults/main") {
			if strings.HasPrefix(file, "vaults/main/"+kind) {
				if err := bare.Remove(file); err != nil {
					t.Fatal(err)
				}
			}
		}
		report, err := recheck(bare)
		if err != nil || report.Damaged() {
			t.Errorf("without %s: %v %+v", kind, err, report)
		}
		vaulttest.SameLedger(t, from, bare)
		mirrorStands(t, bare)
	}
}

// TestMirrorMendsItsTexts: copies of documents come again in a mirror as in its source, and
// with a rebuild what is written into each vault.
func TestMirrorMendsItsTexts(t *testing.T) {
	tally.FromCI(t)
	from, to := sourceAlone(t), fsx.NewMem()
	vaulttest.MustSync(t, from, to)
	for _, name := range []string{vaultdir.AuthorityFile, vaultdir.PolicyFile, "README.txt", "rescue.sh"} {
		for _, lost := range []bool{true, false} {
			disk, file := to.Clone(), "vaults/main/"+name
			want := vaulttest.ReadAll(disk, file)
			vaulttest.SetFile(t, disk, file, []byte("something else\n"))
			if lost {
				if err := disk.Remove(file); err != nil {
					t.Fatal(err)
				}
			}
			r := vaulttest.Rebuild(t, disk)
			if r.Damaged() || len(r.Findings) != 1 || r.Findings[0].File != name || !bytes.Equal(vaulttest.ReadAll(disk, file), want) {
				t.Errorf("%s, lost %v: %v", name, lost, r.Findings)
			}
			if r := vaulttest.CheckAll(t, disk, false); len(r.Findings) > 0 {
				t.Errorf("%s, lost %v: then %v", name, lost, r.Findings)
			}
			mirrorStands(t, disk)
		}
	}
}

// recheck rebuilds what can be of a vault that opens.
func recheck(d fsx.Disk) (*check.Report, error) {
	ctx := context.Background()
	store, err := vaulttest.Open(ctx, vaulttest.ScriptHost(d, 9), vaulttest.ScriptOptions())
	if err != nil {
		return nil, err
	}
	_, err = store.Vault(ctx, "main")
	report, checkErr := check.Run(ctx, store, "main", check.Options{Rebuild: true})
	return report, errors.Join(err, checkErr, store.Close())
}

// TestSyncOfRandomLives: vaults of other limits and histories, whose shapes nobody chose.
func TestSyncOfRandomLives(t *testing.T) {
	lives := uint64(60)
	if testing.Short() {
		lives = 10
	}
	for seed := range lives {
		from, _ := vaulttest.RandomLife(t, seed)
		to := fsx.NewMem()
		vaulttest.MustSync(t, from, to)
		vaulttest.SameLedger(t, from, to)
		if t.Failed() {
			t.Fatalf("seed %d", seed)
		}
	}
}

// TestSyncOfSnapshots syncs a source that makes snapshots, which end blocks before they
// are full, while it goes on: the mirror's log and blocks have equal bytes.
func TestSyncOfSnapshots(t *testing.T) {
	source, mirror := fsx.NewMem(), fsx.NewMem()
	s := vaulttest.NewScript(t, source, vaulttest.Small)
	for i := range 12 {
		s.Group(vaulttest.Put(fmt.Sprint("a", i), fmt.Sprint("value ", i)), vaulttest.Put(fmt.Sprint("b", i), "x"))
		if i%3 == 1 {
			s.Snap()
		}
		if i%4 == 3 {
			if err := s.Vault.Publisher().Settle(); err != nil {
				t.Fatal(err)
			}
			vaulttest.MustSync(t, source, mirror)
		}
	}
	s.Snap()
	s.Close()
	vaulttest.MustSync(t, source, mirror)
	want, got := vaulttest.ContentOf(t, source), vaulttest.ContentOf(t, mirror)
	compared := 0
	for name, bytes := range want {
		if strings.Contains(name, "/log/log-") || strings.Contains(name, "/blocks/") || strings.Contains(name, "/tile/") {
			if compared++; got[name] != bytes {
				t.Errorf("%s: %d bytes in the mirror, %d in the source", name, len(got[name]), len(bytes))
			}
		}
	}
	if compared < 8 {
		t.Errorf("only %d files were compared", compared)
	}
	if r := vaulttest.CheckAll(t, mirror, false); r.Damaged() {
		t.Error(r.Findings)
	}
}
