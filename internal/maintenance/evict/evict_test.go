package evict_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"graven/internal/copy/backup"
	"graven/internal/copy/delta"
	"graven/internal/copy/repair"
	"graven/internal/engine/base"
	"graven/internal/engine/prove"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/check"
	"graven/internal/maintenance/disposal"
	"graven/internal/maintenance/evict"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/maintenance/scrub"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/retentiontest"
	"graven/internal/testkit/vaulttest"
)

func TestEvictAndRecall(t *testing.T) {
	f := filled(t)
	before := f.files("blocks/")
	all, err := f.run(evict.Options{Above: 1 << 40})
	f.Must(err)
	first, err := f.run(evict.Options{Above: all.Local - 1})
	if f.Must(err); all.Evicted != 0 || first.Evicted != 1 || f.onDisk("<large 0>") != "" || f.onDisk("<small0 0>") == "" {
		t.Fatalf("under the limit: %+v; just over it: %+v; expected that only the block with the oldest record goes", all, first)
	}
	rest, err := f.run(evict.Options{})
	if f.Must(err); rest.Local != 0 || rest.Freed <= 0 || f.onDisk("<small") != "" || f.onDisk("<large") != "" {
		t.Fatalf("%+v; expected that no value is left", rest)
	}
	f.Must(f.unsound())
	f.reopen()
	f.Must(f.unsound())

	blocks, size, err := evict.Recall(ctx, f.Vault)
	if f.Must(err); blocks != 1+rest.Evicted || size != all.Local {
		t.Errorf("%d blocks with %d bytes came back, expected %d with %d", blocks, size, 1+rest.Evicted, all.Local)
	}
	if after := f.files("blocks/"); fmt.Sprint(after) != fmt.Sprint(before) {
		t.Errorf("the files are %v, expected %v", after, before)
	}
	f.archive.down = true
	f.Must(f.unsound())
}

func TestWhatIsNotEvicted(t *testing.T) {
	f := filled(t)
	f.archive.until = f.Clock.Now().Add(-time.Second)
	if r, err := f.run(evict.Options{}); err != nil || r.Unlocked == 0 || r.Evicted > 0 {
		t.Errorf("with expired locks: %+v, %v", r, err)
	}
	waived := evict.Options{AllowUnlocked: true}
	f.archive.down = true
	_, err := f.run(waived)
	if wantOutage(t, "an eviction", err); len(f.files(".stub")) > 0 {
		t.Errorf("blocks were evicted without being read back")
	}
	f.archive.down = false

	for i := range 3 {
		f.putSystem(fmt.Sprint("system", i), text(fmt.Sprint("system", i), 2000))
	}
	f.upload("main")
	f.put("unarchived", 5000, "")
	f.Must(f.Vault.Publish())
	f.archive.flip("<small0 0>")
	r, err := f.run(waived)
	if !errors.Is(err, base.ErrDamaged) || r.Unarchived != 1 || r.Staying != 1 || f.onDisk("<small0 0>") == "" || f.onDisk("<large 0>") != "" {
		t.Errorf("%+v, %v; expected that the damaged, the unarchived and the system's block stay, and no others", r, err)
	}
	f.Must(f.unsound())
}

// During an outage, only reads of users' evicted values fail.
func TestOutage(t *testing.T) {
	f := filled(t)
	f.putSystem("twin", f.values["small1"]) // this value is in an earlier block
	f.Must(f.Vault.Publish())
	f.evict()
	f.archive.down, f.archive.reads = true, 0
	f.Must(f.Store.Close())
	f.Must(fsx.NewDir(f.Disk, fsx.Rules{{Pattern: "**", Verbs: fsx.Discard}}).DiscardAll(folder + "index"))
	f.open()
	f.Must(errors.Join(f.check(check.Options{Rebuild: true}), f.check(check.Options{Quick: true})))
	f.reopen()
	for key := range f.values {
		_, err := prove.Key(f.Vault.View(), []byte(key))
		f.Must(err)
	}
	f.put("new", 100, "plain")
	_, err := retentionadmin.New(f.Vault).PlaceHold(ctx, "case", retention.Scope{Kind: retention.OfClass, Value: "plain"}, retentiontest.By)
	f.Must(err)
	if got, err := f.getSystem("twin"); err != nil || !bytes.Equal(got, f.values["small1"]) {
		t.Errorf("a value of the system space gives %d bytes and %v", len(got), err)
	}
	if f.archive.reads > 0 {
		t.Errorf("the archive was asked %d times", f.archive.reads)
	}

	for _, key := range []string{"small0", "large", "secret"} {
		_, err := f.get(key)
		wantOutage(t, key, err)
	}
	wantOutage(t, "a check", f.check(check.Options{}))
	_, err = backup.Run(ctx, f.Store, "main", fsx.NewMem(), backup.Options{})
	wantOutage(t, "a backup", err)
	wantOutage(t, "a sync", f.syncTo(f.on(fsx.NewMem())))
	_, _, err = evict.Recall(ctx, f.Vault)
	wantOutage(t, "a recall", err)
	f.Must(f.Vault.Publish())
	if found := f.scrub(); len(found) > 0 {
		t.Errorf("a scrub finds %v", found)
	}
	f.put("newer", 100, "")
	f.archive.down = false
	f.Must(f.unsound())
}

// A write of bytes that were evicted does not depend on the archive. Its copy goes once the archive has confirmed them.
// TestMetadataOfObjectsStays expects that S3 can list objects during an outage.
func TestMetadataOfObjectsStays(t *testing.T) {
	f := newFixture(t)
	f.put("object", 2000, "")
	tx := &vault.Tx{Actor: "test"}
	tx.In(record.SpaceObject)
	tx.Put([]byte("object"), vault.Bytes([]byte("its metadata")), vault.PutOptions{})
	_, err := f.Vault.Commit(ctx, tx)
	f.Must(err)
	f.upload("main")
	f.evict().archive.down = true
	if _, err := retentiontest.Get(f.Vault.View(), "object"); !errors.Is(err, base.ErrUnavailable) {
		t.Errorf("the object was not evicted: %v", err)
	}
	if got, err := retentiontest.Get(f.Vault.View().In(record.SpaceObject), "object"); string(got) != "its metadata" {
		t.Errorf("the metadata is %q, %v", got, err)
	}
}

func TestWritingEvictedBytesAgain(t *testing.T) {
	f := filled(t).evict()
	f.archive.down, f.archive.reads = true, 0
	for _, key := range []string{"small0", "large"} {
		f.Put("again/"+key, f.values[key], "", "")
		if got, err := f.get("again/" + key); err != nil || !bytes.Equal(got, f.values[key]) {
			t.Errorf("%s gives %d bytes and %v", key, len(got), err)
		}
	}
	if f.putSystem("twin", f.values["small1"]); f.archive.reads > 0 {
		t.Errorf("the archive was asked %d times", f.archive.reads)
	}
	_, err := f.run(evict.Options{})
	wantOutage(t, "an eviction", err)
	f.archive.down = false
	flipped := f.archive.flip("<small0 0>")
	if f.evict(); f.onDisk("<small0 0>") == "" || f.onDisk("<large 0>") != "" {
		t.Errorf("the copies are %v, expected the one that is damaged in the archive, and no chunk", f.files("healed"))
	}
	f.archive.flip(flipped)
	if f.evict(); len(f.files("healed")) != 1 || f.onDisk("<small1 0>") == "" {
		t.Errorf("the copies are %v, expected only that of the system's value", f.files("healed"))
	}
	f.Must(f.unsound())
}

func TestWrongBytesFromTheArchive(t *testing.T) {
	for _, key := range []string{"small2", "large", "plain"} {
		f, saved := filled(t), fsx.NewMem()
		_, err := backup.Run(ctx, f.Store, "main", saved, backup.Options{})
		f.Must(err)
		f.evict().archive.flip("<" + key + " 7>")
		if got, err := f.get(key); !errors.Is(err, base.ErrDamaged) || errors.Is(err, base.ErrUnavailable) {
			t.Errorf("%s gives %d bytes and %v, expected damage", key, len(got), err)
		}
		wantText(t, "a check", f.check(check.Options{}), "the archive's copy is damaged: test://")
		if key == "plain" { // the only artifact of its block, so every sample takes it
			wantText(t, "a scrub", f.scrub(), "the archive's copy is damaged: test://")
		}
		if _, err := backup.Run(ctx, f.Store, "main", fsx.NewMem(), backup.Options{}); !errors.Is(err, base.ErrDamaged) {
			t.Errorf("a backup gives %v", err)
		}
		if _, _, err := evict.Recall(ctx, f.Vault); !errors.Is(err, base.ErrDamaged) || len(f.files(".stub")) != 1 {
			t.Errorf("a recall gives %v and leaves %v, expected the damaged block's stub", err, f.files(".stub"))
		}
		f.Must(f.Store.Release("main"))
		_, err = repair.Run(ctx, f.Store, "main", saved, repair.Options{})
		f.reopen()
		f.Must(errors.Join(err, f.unsound()))
	}
}

// scrub returns what one pass finds, on a copy of the vault.
func (f *fixture) scrub() []base.Finding {
	f.T.Helper()
	host, clock, o := f.on(f.Disk.(*fsx.Mem).Clone()).host(), vaulttest.NewScriptClock(), vaulttest.ScriptOptions()
	host.Now, host.After = clock.Now, clock.After
	s, err := store.Open(ctx, host, o, scrub.New)
	f.Must(err)
	defer s.Close()
	v, err := s.Vault(ctx, "main")
	f.Must(err)
	return vaulttest.ScrubOnce(f.T, v)
}

func (f *fixture) syncTo(m *fixture) error {
	s, err := store.OpenForSync(ctx, m.host(), m.options(), scrub.New)
	f.Must(err)
	_, err = delta.Sync(ctx, delta.SourceOf(f.Vault), delta.NewMirror(s, "main", delta.Options{}))
	return errors.Join(err, s.Close())
}

func TestCopiesAreComplete(t *testing.T) {
	f := filled(t)
	snapshot, err := f.Vault.Snapshot(ctx)
	f.Must(errors.Join(err, f.Vault.Publish()))
	f.evict()
	if r, err := check.VerifySnapshot(ctx, f.Vault, snapshot.Number, check.SnapshotOptions{}); err != nil || r.Damaged() {
		t.Errorf("the snapshot: %+v, %v", r, err)
	}
	saved, mirror := fsx.NewMem(), f.on(fsx.NewMem())
	_, err = backup.Run(ctx, f.Store, "main", saved, backup.Options{})
	f.Must(errors.Join(err, f.syncTo(mirror)))
	f.archive.down = true
	_, err = check.VerifySnapshot(ctx, f.Vault, snapshot.Number, check.SnapshotOptions{})
	wantOutage(t, "the snapshot", err)
	_, err = backup.Run(ctx, f.Store, "main", saved, backup.Options{}) // it has all blocks
	f.Must(err)
	delete(f.values, "secret") // copies lack the keyring
	f.Must(errors.Join(mirror.open().unsound(), f.on(vaulttest.MustRestore(t, saved)).open().unsound()))
	if _, err := evict.New(mirror.Vault); !errors.Is(err, base.ErrUnsupported) {
		t.Errorf("a mirror's evictor: %v", err)
	}
}

func TestRepair(t *testing.T) {
	f, saved := filled(t), fsx.NewMem()
	_, err := backup.Run(ctx, f.Store, "main", saved, backup.Options{})
	f.Must(errors.Join(err, f.evict().Store.Close()))
	stubs := f.files(".stub")
	vaulttest.HurtAt(t, f.Disk, stubs[0], 200)
	vaulttest.HurtAt(t, f.Disk, stubs[1], int64(len(vaulttest.ReadAll(f.Disk, stubs[1])))-50)
	r, err := vaulttest.Repair(f.Disk.(*fsx.Mem).Clone(), saved)
	if f.Must(err); len(r.Files) != 2 || r.Failed() {
		t.Errorf("the repair: %+v, expected two blocks", r)
	}
	s, err := store.Open(ctx, f.host(), f.options(), scrub.New)
	f.Must(err)
	f.Store = s
	for _, stub := range stubs[:2] {
		wantText(t, "a quick check", f.check(check.Options{Quick: true}), strings.TrimPrefix(stub, folder))
	}
	f.Must(errors.Join(s.Close(), f.Disk.Remove(stubs[2])))
	_, err = vaulttest.Repair(f.Disk, saved)
	f.Must(errors.Join(err, f.open().unsound()))
	if blocks, _, err := evict.Recall(ctx, f.Vault); err != nil || blocks != len(stubs)-3 || len(f.files("evicted")) > 0 {
		t.Errorf("%d of %d blocks were still evicted, and a recall gives %v and leaves %v", blocks, len(stubs), err, f.files("evicted"))
	}
}

func TestDisposalOfEvictedBlocks(t *testing.T) {
	f := filled(t)
	f.put("plain/large", 5000, "plain")
	f.upload("plain")
	stubs := len(f.evict().files("evicted/"))
	f.archive.down = true
	closed := retention.Class{Name: "plain", Keep: retention.Period{Seconds: 86400}, Mode: retention.Compliance, Closed: true}
	_, err := retentionadmin.New(f.Vault).SetClass(ctx, closed, retentiontest.By)
	f.Must(err)
	f.Clock.Pass(48 * time.Hour)
	r, err := disposal.RetentionOf(f.Vault).Dispose(ctx, retention.DisposeRequest{Class: "plain", Change: retentiontest.By})
	if f.Must(err); len(r.Disposed) != 2 || len(f.files("evicted/")) != stubs-2 {
		t.Errorf("%+v leaves %v", r, f.files("evicted/"))
	}
	f.archive.down = false
	_, _, err = evict.Recall(ctx, f.Vault)
	f.Must(err)
	for _, key := range []string{"plain", "plain/large"} {
		if _, err := f.get(key); !errors.Is(err, retention.ErrErased) || f.onDisk("<"+key) != "" {
			t.Errorf("%s gives %v", key, err)
		}
		delete(f.values, key)
	}
	f.Must(f.unsound())
}

// Readers in this process and in another one see every value while blocks go and come back.
func TestReadersMeanwhile(t *testing.T) {
	f := filled(t)
	other := f.on(f.Disk)
	other.Options.ReadOnly = true
	var readers sync.WaitGroup
	for _, r := range []*fixture{f, other.open()} {
		readers.Go(func() {
			for range 20 {
				for key, want := range r.values {
					if got, err := r.get(key); err != nil || !bytes.Equal(got, want) {
						t.Errorf("%s gives %d bytes and %v", key, len(got), err)
					}
				}
			}
		})
	}
	defer readers.Wait()
	_, _, err := evict.Recall(ctx, f.evict().Vault)
	f.Must(err)
	f.evict()
}

func TestReadingAhead(t *testing.T) {
	for _, order := range []string{"01234567", "76543210"} {
		f := newFixture(t)
		for i := range 8 {
			f.put(fmt.Sprint(i), 900, "")
		}
		f.upload("main")
		f.evict()
		f.archive.reads = 0
		for _, key := range order {
			_, err := f.get(string(key))
			f.Must(err)
		}
		if f.archive.reads != 3 {
			t.Errorf("the values %s took %d requests, expected 3", order, f.archive.reads)
		}
	}
}

// rescue.sh lists what to download, and that is all that it needs.
func TestRescue(t *testing.T) {
	if _, err := exec.LookPath("basenc"); err != nil {
		t.Skip("basenc is not installed")
	}
	f := newFixture(t)
	f.put("small", 2000, "")
	f.upload("main")
	f.Must(f.evict().Store.Close())
	dir := t.TempDir()
	save := func(name string, b []byte) {
		name = filepath.Join(dir, name)
		f.Must(errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, b, 0o600)))
	}
	for name, b := range retentiontest.Files(t, f.Disk) {
		save(name, b)
	}
	outs := t.TempDir()
	rescue := func(out, want string) {
		said, err := exec.Command("sh", filepath.Join(dir, folder, "rescue.sh"), filepath.Join(outs, out)).CombinedOutput()
		wantText(t, "rescue.sh", fmt.Sprint(string(said), err), want)
	}
	rescue("first", "move blocks/evicted away.\nexit status 2")
	list, err := os.ReadFile(filepath.Join(outs, "first", "evicted.txt"))
	f.Must(err)
	for line := range strings.Lines(string(list)) {
		name, location, _ := strings.Cut(strings.TrimSpace(line), " ")
		save(folder+name, f.archive.objects[location])
	}
	rescue("second", "result  whole")
}
