package vault_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/prove"
	"graven/internal/format/notice"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

// TestScrubMendsTheIndex lets a scrubber find each damaged file of the index, two at a
// time: both have their bytes again.
func TestScrubMendsTheIndex(t *testing.T) {
	tally.FromCI(t)
	mem := fsx.NewMem()
	vaulttest.DerivedStory(t, mem)
	files := vaulttest.FilesBelow(t, mem, "vaults/main/index")
	for i, file := range files {
		disk := mem.Clone()
		store, v := vaulttest.OpenScrubbed(t, disk, vaulttest.NewScriptClock(), vaulttest.ScriptOptions())
		both := []string{file, files[(i*7+3)%len(files)]}
		for _, f := range both {
			content := vaulttest.ReadAll(disk, f)
			if strings.HasSuffix(f, "3.seg") && f == file {
				if err := disk.Remove(f); err != nil {
					t.Fatal(err)
				}
				continue
			}
			vaulttest.Overwrite(t, disk, f, int64(len(content)/2), []byte{content[len(content)/2] ^ 4})
		}
		found := vaulttest.ScrubOnce(t, v)
		for _, f := range both {
			if !bytes.Equal(vaulttest.ReadAll(disk, f), vaulttest.ReadAll(mem, f)) {
				t.Errorf("%v: %s is not what it was: %v", both, f, found)
			}
		}
		if i := slices.IndexFunc(found, func(f base.Finding) bool { return !f.Mended }); i >= 0 {
			t.Errorf("%v: not mended: %v", both, found[i])
		}
		if err := store.Close(); err != nil {
			t.Fatal(err)
		}
		if r := vaulttest.CheckAll(t, disk, false); len(r.Findings) > 0 {
			t.Errorf("%v: check finds %v", both, r.Findings)
		}
	}
}

// TestMendUnderWrites writes and reads in a vault of its own goroutines while files of
// its index rot: nobody sees an error.
func TestMendUnderWrites(t *testing.T) {
	mem := fsx.NewMem()
	vaulttest.DerivedStory(t, mem)
	o := vaulttest.ScriptOptions()
	o.Scripted = false
	store, v := vaulttest.OpenMain(t, mem, o)
	var wg sync.WaitGroup
	for g := range 2 {
		wg.Go(func() {
			for i := range 40 {
				if _, err := v.Commit(context.Background(), vaulttest.Put(fmt.Sprintf("k%02d", i%23), fmt.Sprint("new ", g, " ", i))); err != nil {
					t.Error(err)
				}
				if e, err := v.View().Get([]byte(fmt.Sprintf("only%d", (i*g)%80))); err != nil || e.N != 1 {
					t.Error(e, err)
				}
			}
		})
	}
	for _, file := range vaulttest.FilesBelow(t, mem, "vaults/main/index/keys") {
		content := vaulttest.ReadAll(mem, file)
		if f, err := mem.Open(file, fsx.ReadWrite); err == nil { // it may be merged by now
			_, _ = f.WriteAt([]byte{content[len(content)/3] ^ 8}, int64(len(content)/3))
			_ = f.Close()
		}
	}
	wg.Wait()
	if err := store.Close(); err != nil {
		t.Fatal(err)
	}
	if r := vaulttest.CheckAll(t, mem, false); r.Damaged() {
		t.Error(r.Findings)
	}
}

// TestOpenThroughDamage opens a vault, one file of whose index or state is damaged: it
// says what it said, and readers say the same or that derived data is damaged.
func TestOpenThroughDamage(t *testing.T) {
	tally.FromCI(t)
	mem := fsx.NewMem()
	vaulttest.DerivedStory(t, mem)
	_, v := vaulttest.OpenMain(t, mem.Clone(), base.Options{ReadOnly: true})
	want := fmt.Sprint(v.View().Head(), v.View().State().Root())
	files := vaulttest.FilesBelow(t, mem, "vaults/main/index")
	damaged := 0
	for _, folder := range []string{"index", "state"} {
		for _, file := range vaulttest.FilesBelow(t, mem, "vaults/main/"+folder) {
			size := int64(len(vaulttest.ReadAll(mem, file)))
			for _, off := range []int64{size / 11, size / 3, size / 2, size - 40} {
				disk := mem.Clone()
				vaulttest.HurtAt(t, disk, file, off)
				_, v := vaulttest.OpenMain(t, disk.Clone(), vaulttest.ReadingOptions())
				if got := fmt.Sprint(v.View().Head(), v.View().State().Root()); got != want {
					t.Errorf("%s, byte %d: a reader says %v, wanted %v", file, off, got, want)
				}
				store, v := vaulttest.OpenMain(t, disk, vaulttest.ScriptOptions())
				if got := fmt.Sprint(v.View().Head(), v.View().State().Root()); got != want {
					t.Errorf("%s, byte %d: it says %v, wanted %v", file, off, got, want)
				}
				if err := store.Close(); err != nil {
					t.Errorf("%s, byte %d: %v", file, off, err)
				}
				if got := vaulttest.FilesBelow(t, disk, "vaults/main/index"); !slices.Equal(got, files) {
					t.Errorf("%s, byte %d: the index has %v, wanted %v", file, off, got, files)
				}
				if damaged%10 == 0 && vaulttest.Rebuild(t, disk).Damaged() {
					t.Errorf("%s, byte %d: a rebuild leaves damage", file, off)
				}
				damaged++
			}
		}
	}
	if damaged < 40 {
		t.Errorf("only %d damages", damaged)
	}
}

// TestMergeMendsAll damages several of the segments that a merge is about to read.
func TestMergeMendsAll(t *testing.T) {
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, vaulttest.Small)
	var hurt []string
	for i := 0; len(hurt) < 3; i++ {
		s.Group(vaulttest.Put(fmt.Sprint("k", i%7), fmt.Sprint(i)))
		if err := s.Vault.Publisher().Settle(); err != nil {
			t.Fatal(err)
		}
		if files := vaulttest.FilesBelow(t, mem, "vaults/main/index/keys"); len(files) == 15 {
			for _, f := range files[3:6] {
				vaulttest.HurtAt(t, mem, f, 70)
				hurt = append(hurt, f)
			}
		}
	}
	for i := 0; len(vaulttest.FilesBelow(t, mem, "vaults/main/index/keys")) > 14; i++ {
		s.Group(vaulttest.Put(fmt.Sprint("k", i%7), fmt.Sprint("more", i)))
		if err := s.Vault.Publisher().Settle(); err != nil {
			t.Fatal(err)
		}
		if i > 20 {
			t.Fatalf("no merge with %v damaged", hurt)
		}
	}
	if len(s.Vault.Ledger().Condemned.Files) > 0 {
		t.Errorf("condemned are %v", s.Vault.Ledger().Condemned.Files)
	}
	s.Close()
	if r := vaulttest.CheckAll(t, mem, false); len(r.Findings) > 0 {
		t.Error(r.Findings)
	}
}

// TestMendNeedsTruth damages a segment and the log below it: reads that need both are
// refused as damaged, nothing is made from what rotted, and the rest goes on.
func TestMendNeedsTruth(t *testing.T) {
	mem := fsx.NewMem()
	vaulttest.DerivedStory(t, mem)
	store, v := vaulttest.OpenMain(t, mem, vaulttest.ScriptOptions())
	file := "vaults/main/index/keys/1-00000000.seg" // it begins where the log does
	content := vaulttest.ReadAll(mem, file)
	vaulttest.Overwrite(t, mem, file, 300, []byte{content[300] ^ 1})
	log := "vaults/main/log/log-0000000000000000.jsonl"
	vaulttest.Overwrite(t, mem, log, 3000, []byte{vaulttest.ReadAll(mem, log)[3000] ^ 1})
	errs := 0
	for i := range 80 {
		for _, err := range v.View().History([]byte(fmt.Sprintf("only%d", i))) {
			if err != nil {
				errs++
				if !errors.Is(err, base.ErrDamaged) {
					t.Errorf("only%d: %v", i, err)
				}
			}
		}
	}
	if errs == 0 || errs == 80 {
		t.Errorf("%d of 80 keys cannot be read", errs)
	}
	if bytes.Equal(vaulttest.ReadAll(mem, file), content) {
		t.Error("a segment was made from a rotten log")
	}
	_ = store.Close()
}

// TestReaderWithoutIndex damages every page of keys and of places of records under a
// reader: the newest version of a key is found and proven all the same, and what is
// refused says what makes the index again.
func TestReaderWithoutIndex(t *testing.T) {
	mem := fsx.NewMem()
	vaulttest.DerivedStory(t, mem)
	_, v := vaulttest.OpenMain(t, mem.Clone(), base.Options{ReadOnly: true})
	var want []ledger.Entry
	for e, err := range v.View().List(ledger.Query{}) {
		if err != nil {
			t.Fatal(err)
		}
		e.Key = bytes.Clone(e.Key)
		want = append(want, e)
	}
	_, v = vaulttest.OpenMain(t, mem, base.Options{ReadOnly: true})
	for _, file := range vaulttest.FilesBelow(t, mem, "vaults/main/index") {
		if content := vaulttest.ReadAll(mem, file); strings.Contains(file, "/keys/") || strings.Contains(file, "/log/") {
			for off := 100; off < len(content)-80; off += 8 {
				vaulttest.Overwrite(t, mem, file, int64(off), []byte{content[off] ^ 1})
			}
		}
	}
	w := v.View()
	for _, e := range want {
		if got, err := w.Get(e.Key); err != nil || got.Seq != e.Seq || got.N != e.N || got.Value != e.Value {
			t.Errorf("%q: %+v %v, wanted %+v", e.Key, got, err, e)
		}
		if _, err := prove.Key(w, e.Key); err != nil {
			t.Errorf("%q: %v", e.Key, err)
		}
	}
	if _, err := w.Get([]byte("nobody")); !errors.Is(err, base.ErrNotFound) {
		t.Error(err)
	}
	refused := false
	for _, err := range w.History([]byte("k01")) {
		refused = refused || errors.Is(err, base.ErrDamaged) && strings.Contains(err.Error(), "graven rebuild")
	}
	if !refused || len(want) < 50 {
		t.Errorf("a history was made of damaged pages, or there are too few keys: %d", len(want))
	}
}

// TestDamagedStateRefuses damages every page of the state under a writer: what needs
// one is refused with the way out, nothing is poisoned, and the next open is whole.
func TestDamagedStateRefuses(t *testing.T) {
	mem := fsx.NewMem()
	vaulttest.DerivedStory(t, mem)
	store, v := vaulttest.OpenMain(t, mem, vaulttest.ScriptOptions())
	for _, file := range vaulttest.FilesBelow(t, mem, "vaults/main/state") {
		content := vaulttest.ReadAll(mem, file)
		for off := 60; off < len(content)-400; off += 16 {
			vaulttest.Overwrite(t, mem, file, int64(off), []byte{content[off] ^ 1})
		}
	}
	for range 2 {
		if _, err := vaulttest.CommitGroup(v, vaulttest.Put("k01", "new")); !errors.Is(err, base.ErrDamaged) || !strings.Contains(err.Error(), "the state is rebuilt") {
			t.Fatalf("got %v", err)
		}
	}
	if st := v.Status(); !st.Writable {
		t.Errorf("it is poisoned: %s", st.Why)
	}
	if _, err := v.View().Get([]byte("k01")); err != nil {
		t.Errorf("a read that needs no page: %v", err)
	}
	if err := store.Close(); err != nil {
		t.Fatal(err)
	}
	store, v = vaulttest.OpenMain(t, mem, vaulttest.ScriptOptions())
	if _, err := vaulttest.CommitGroup(v, vaulttest.Put("k01", "new")); err != nil {
		t.Error(err)
	}
	if err := store.Close(); err != nil {
		t.Fatal(err)
	}
}

// noMerges is a disk that has no room for merged segments.
type noMerges struct{ fsx.Disk }

func (d noMerges) Link(from, to string) error {
	if strings.Contains(to, "/index/") && strings.Contains(to, "/1-") {
		return fsx.ErrNoSpace
	}
	return d.Disk.Link(from, to)
}

// TestStartOverOnce damages the index so that an open has to start over, by a process that
// comes to no merge: the next open must not meet the same damage.
func TestStartOverOnce(t *testing.T) {
	tally.FromCI(t)
	mem := fsx.NewMem()
	vaulttest.DerivedStory(t, mem)
	overs := 0
	for _, file := range vaulttest.FilesBelow(t, mem, "vaults/main/index") {
		size := int64(len(vaulttest.ReadAll(mem, file)))
		for _, off := range []int64{size / 11, size / 3, size / 2} {
			disk := mem.Clone()
			vaulttest.HurtAt(t, disk, file, off)
			var notes [2]string
			for i := range notes {
				store, err := vaulttest.Open(context.Background(), vaulttest.LiveHost(noMerges{disk}, 9), base.Options{WALBytes: 4096, ClosePuts: 1, SnapshotCommits: -1, SnapshotEvery: -1})
				if err != nil {
					t.Fatal(err)
				}
				v, err := store.Vault(context.Background(), "main")
				if err != nil {
					t.Fatal(err)
				}
				notes[i] = strings.Join(notice.Texts(v.Ledger().Notes.Found), "; ")
				if err := store.Close(); err != nil {
					t.Fatal(err)
				}
			}
			if strings.Contains(notes[0], "rebuilding the index and state from the log") {
				overs++
				if notes[1] != "" {
					t.Errorf("%s, byte %d: %s\nand the next open: %s", file, off, notes[0], notes[1])
				}
			}
		}
	}
	if overs == 0 {
		t.Error("no open has started over: this test tests nothing")
	}
}

// TestDocumentsThroughDamage damages the table of an index that says where snapshots,
// policies and every 256th record are, under an open vault with the smallest cache (one page per shard).
func TestDocumentsThroughDamage(t *testing.T) {
	mem := fsx.NewMem()
	vaulttest.SnapStory(t, mem).Close()
	options := vaulttest.ScriptOptions()
	options.CacheBytes = 2
	mended := 0
	for _, file := range vaulttest.FilesBelow(t, mem, "vaults/main/index/log") {
		content := vaulttest.ReadAll(mem, file)
		for off := 70; off < len(content); off += 97 {
			disk := mem.Clone()
			store, v := vaulttest.OpenMain(t, disk, options)
			vaulttest.Overwrite(t, disk, file, int64(off), []byte{content[off] ^ 4})
			if list, err := v.Snapshots(); err != nil || len(list) != 3 || list[0].Number != 1 {
				t.Errorf("%s, byte %d: %v, %v", file, off, list, err)
			}
			if line, err := v.View().Record(3); err != nil || len(line) == 0 {
				t.Errorf("%s, byte %d: %v", file, off, err)
			}
			if bytes.Equal(vaulttest.ReadAll(disk, file), content) {
				mended++
			}
			if err := store.Close(); err != nil {
				t.Errorf("%s, byte %d: %v", file, off, err)
			}
		}
	}
	if mended < 5 {
		t.Errorf("only %d were met and mended", mended)
	}
}
