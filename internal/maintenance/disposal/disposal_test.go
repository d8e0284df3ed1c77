package disposal_test

import (
	"errors"
	"io/fs"
	"slices"
	"strings"
	"testing"

	"graven/internal/copy/backup"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/maintenance/check"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/storage/block"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/retentiontest"
	"graven/internal/testkit/vaulttest"
)

func TestDispose(t *testing.T) {
	f := expired(t)
	snapshot, err := f.Vault.Snapshot(ctx)
	f.Must(err)
	f.put("gone/late", text("gone/late", 50), "secret", "") // in an open block
	f.Clock.Pass(2 * day)
	size := f.Vault.View().Size()
	dry := f.dispose(true)
	if f.Vault.View().Size() != size || len(f.files(".stub")) > 0 {
		t.Fatal("a dry run has written something")
	}
	r := f.dispose(false)
	const plain, overhead = 5500, 72
	if want := uint64(2*plain + 50 + 7*overhead); r.Freed != want || dry.Freed != want || len(r.Disposed) != 7 || len(dry.Disposed) != 7 || len(r.Kept)+len(r.Pending) > 0 {
		t.Fatalf("expected 7 blocks and %d bytes, got %+v after the dry run %+v", want, r, dry)
	}
	f.sound()
	for key, want := range map[string]uint64{"gone/p0": r.Disposed[0].Seq, "gone/p4": r.Disposed[0].Seq, "gone/s0": r.Shred.Shredded[0].Seq, "gone/s4": r.Shred.Shredded[0].Seq} {
		_, err := retentiontest.Get(f.Vault.View(), key)
		versions, showErr := retentionadmin.New(f.Vault).Show(ctx, []byte(key))
		f.Must(showErr)
		if erased, is := errors.AsType[*retention.ErasedError](err); !is || erased.Seq != want || erased.Time.IsZero() || versions[0].Erased == nil || *versions[0].Erased != *erased {
			t.Errorf("%s gives %v and shows %+v, expected record %d", key, err, versions[0].Erased, want)
		}
	}
	if found := f.scrub(); len(found) > 0 {
		t.Errorf("the scrub finds %v", found)
	}
	if report, err := check.VerifySnapshot(ctx, f.Vault, snapshot.Number, check.SnapshotOptions{Replay: true}); err != nil || report.Damaged() {
		t.Errorf("the snapshot: %v, %+v", err, report)
	}
	if again := f.dispose(false); len(again.Disposed) > 0 {
		t.Errorf("a second run disposes of %+v", again.Disposed)
	}
	if _, err := f.TryPut("again", f.values["gone/p0"], "plain", ""); !errors.Is(err, base.ErrDenied) {
		t.Errorf("a put into the closed class gives %v", err)
	}
	f.put("new", text("new", 10), "secret", "anna")
	f.Reopen()
	f.sound()

	f.Must(f.Store.Close())
	for _, name := range slices.Concat(f.files("/index/"), f.files("/state/")) {
		f.Must(f.Disk.Remove(name))
	}
	f.Options.ReadOnly = true
	f.open().sound()
	f.Options.ReadOnly = false
	f.Reopen()
	f.sound()
}

func TestWhatStays(t *testing.T) {
	f := newFixture(t)
	for _, class := range []string{"open", "held", "young"} {
		f.Class(class, "1d", retention.Compliance, false)
		f.put(class, text(class, 100), class, "")
	}
	f.Class("people", "none", retention.Governance, true)
	f.put("anna", text("anna", 100), "people", "anna")
	f.put("bert", text("bert", 100), "people", "bert")
	f.put("default", text("default", 100), "", "")
	f.put("held/other", text("other", 100), "held", "")
	f.close("held")
	f.hold(retention.OfKey, "held")
	f.Clock.Pass(2 * day)
	f.put("young/new", text("new", 100), "young", "")
	f.close("young")
	_, err := retentionadmin.New(f.Vault).Shred(ctx, retention.ShredRequest{DataSubject: "anna", Change: retentiontest.By})
	f.Must(err)
	delete(f.values, "anna")
	r := f.dispose(false)
	var got []string
	for _, b := range r.Kept {
		got = append(got, b.Class+" "+string(b.Because))
	}
	if want := []string{"open not-closed", "held held", "young shared", "people shared"}; !slices.Equal(got, want) || len(r.Disposed) > 0 {
		t.Fatalf("%q stay and %d go, expected that %q stay", got, len(r.Disposed), want)
	}
	f.sound()
}

// Equal bytes are found by their id in any block, so each other holder must keep them.
func TestEqualBytesElsewhereSurvive(t *testing.T) {
	f := newFixture(t)
	f.Class("plain", "1d", retention.Compliance, false)
	large, short := text("large", 3000), text("short", 900)
	f.put("held/before", append(large[:2048:2048], "before"...), "plain", "")
	f.put("other/before", short, "", "")
	f.Put("large", large, "plain", "")
	f.Put("short", short, "plain", "")
	f.Put("later", text("later", 3000), "plain", "")
	f.Put("later/short", text("later", 800), "plain", "")
	f.put("held/after", append(large[:2048:2048], "after"...), "plain", "")
	f.put("other/large", append(large[:2048:2048], "other"...), "", "")
	f.close("plain")
	f.hold(retention.OfPrefix, "held/")
	f.Clock.Pass(2 * day)
	if r := f.dispose(false); len(r.Disposed) != 3 {
		t.Fatalf("expected that 3 blocks go, got %+v", r)
	}
	f.put("again/large", text("later", 3000), "", "")
	f.put("again/short", text("later", 800), "", "")
	for range 2 { // in memory, and by the index
		f.sound()
		f.Reopen()
	}
}

// A later record may refer to a value in an earlier block of its class.
func TestRepeatedValueKeepsItsBlock(t *testing.T) {
	f := newFixture(t)
	f.Class("plain", "1d", retention.Compliance, false)
	f.fill("first", "plain", "")
	f.Clock.Pass(2 * day)
	f.put("repeat", f.values["first0"], "plain", "")
	f.close("plain")
	f.Must(f.Vault.SealBlocks(ctx, []string{"plain"}))
	if err := f.forge("plain", 0, nil); !errors.Is(err, retention.ErrRetained) {
		t.Fatalf("disposing of the block with the repeated value gives %v", err)
	}
	f.dispose(false)
	if got, err := retentiontest.Get(f.Vault.View(), "repeat"); err != nil || len(got) != 700 {
		t.Fatalf("the repeated value gives %d bytes and %v", len(got), err)
	}
}

// forge commits a disposal of a numbered block without the survey's checks.
func (f *fixture) forge(class string, number uint64, change func(*retain.Disposal)) error {
	_, err := f.Vault.Commit(ctx, f.forged(class, number, change))
	return err
}

func (f *fixture) forged(class string, number uint64, change func(*retain.Disposal)) *vault.Tx {
	v := f.Vault
	l, log := v.Ledger(), v.View().Facts()
	var target retain.Target
	for seq, err := range v.View().OfKind(record.KindBlock) {
		f.Must(err)
		rec, _, err := l.RecordAt(seq)
		f.Must(err)
		if b := rec.Body.(*record.Block); b.Class == class && b.Number != nil && *b.Number == number {
			target.Record, target.Block = seq, *b
		}
	}
	st, err := l.Blocks.StubOf(target.Block)
	f.Must(err)
	target.Table, target.From, target.To = st.Table, 1, target.Record
	for u, err := range retain.Values(log, "main", map[string]bool{class: true}, 1, target.Record) {
		if f.Must(err); u.Op.Value == st.Entries[len(st.Entries)-1].ID {
			target.To = min(target.To, u.Seq)
		}
	}
	if change != nil {
		change(&target.Disposal)
	}
	tx := &vault.Tx{}
	tx.AllowFacts()
	tx.In(record.SpaceSystem)
	tx.Put([]byte(retain.DisposalKey), vault.Bytes([]byte(`{"v":1}`)), vault.PutOptions{})
	tx.Put([]byte(retain.DisposeKey(target.Block.ID)), vault.Bytes(target.Encode()), vault.PutOptions{})
	return tx
}

func TestCommitterRefuses(t *testing.T) {
	f := expired(t)
	f.Class("open", "1d", retention.Compliance, false)
	f.put("open", []byte("open"), "open", "")
	f.Clock.Pass(2 * day)
	f.Must(f.Vault.SealBlocks(ctx, []string{"plain", "secret", "long", "open", "main", "log"}))
	f.hold(retention.OfKey, "gone/p2")
	for _, c := range []struct {
		class  string
		change func(*retain.Disposal)
		want   string
	}{
		{"long", nil, "for 6 years"},
		{"plain", nil, `legal hold "case"`},
		{"plain", func(d *retain.Disposal) { d.To-- }, "does not name all"},
		{"plain", func(d *retain.Disposal) { d.To = 1 << 40 }, "not before it"},
		{"plain", func(d *retain.Disposal) { d.Record-- }, "is not that of a block"},
		{"secret", nil, "neither shredded"},
		{"open", nil, "neither shredded"},
		{"main", nil, "neither shredded"},
		{"log", nil, "is not that of a block"},
	} {
		if err := f.forge(c.class, 0, c.change); !errors.Is(err, base.ErrDenied) || !strings.Contains(err.Error(), c.want) {
			t.Errorf("class %s: got %v, expected a refusal with %q", c.class, err, c.want)
		}
	}
	_, err := retentionadmin.New(f.Vault).ReleaseHold(ctx, "case", nil, retentiontest.By)
	f.Must(err)
	if err := f.forge("plain", 0, func(d *retain.Disposal) { d.Table[0]++ }); !errors.Is(err, base.ErrDenied) {
		t.Errorf("a wrong table gives %v", err)
	}
	f.Must(f.forge("plain", 0, nil))
	if err := f.forge("plain", 0, nil); err == nil || !strings.Contains(err.Error(), "already") {
		t.Errorf("a second disposal gives %v", err)
	}
}

func TestHealedCopiesGo(t *testing.T) {
	f := expired(t)
	for _, key := range []string{"gone/p0", "kept/0"} {
		f.Must(f.Vault.Ledger().Blocks.WriteHealed(record.IDOf(f.values[key]), f.values[key]))
	}
	f.dispose(false)
	f.sound()
	if healed := f.files("/healed/"); len(healed) != 1 {
		t.Errorf("the second copies are %q, expected that of the kept value", healed)
	}
}

// The keeper of a tenant's store refuses to remove a sealed block.
func TestProtectedBlocksArePending(t *testing.T) {
	f := expired(t)
	disk := f.Disk
	f.Disk = fsx.Fault(disk, func(c fsx.Call) error {
		if c.Op == "remove" && strings.Contains(c.Name, "/sealed/") && !strings.Contains(c.Name, ".new-") {
			return fs.ErrPermission
		}
		return nil
	})
	f.Reopen()
	r := f.dispose(false)
	if len(r.Pending) != 6 || !r.Pending[0].Protected || r.Freed != 0 || len(f.findings()) > 0 {
		t.Fatalf("expected 6 protected files and no damage, got %+v and %v", r, f.findings())
	}
	if text := r.Pending[0].Text; !strings.Contains(text, "chattr -i") {
		t.Errorf("the advice must say how to release the file, and is %q", text)
	}
	f.Must(f.mismatch())
	f.Disk = disk
	f.Reopen()
	f.sound()
}

// A stub is no excuse for a block that is gone.
func TestStubNeedsItsRecord(t *testing.T) {
	f := expired(t)
	f.dispose(false)
	saved := fsx.NewMem()
	_, err := backup.Run(ctx, f.Store, "main", saved, backup.Options{})
	f.Must(err)
	blocks := f.Vault.Ledger().Blocks
	id, count, _ := blocks.SealedOf("long", 0)
	info, err := f.Disk.Stat(folder + block.SealedFile(id))
	f.Must(err)
	st, err := blocks.StubOf(record.Block{ID: id, Class: "long", Number: new(uint64), Count: count, Size: uint64(info.Size)})
	f.Must(err)
	f.Must(f.Store.Close())
	for _, st.Seq = range []uint64{3, 1 << 40} {
		g := f.on(f.Disk.(*fsx.Mem).Clone())
		f.Must(g.Disk.Remove(folder + block.SealedFile(id)))
		vaulttest.WritePlain(t, g.Disk, folder+block.StubFile(id), st.Text(), false)
		g.open()
		if _, err := retentiontest.Get(g.Vault.View(), "kept/0"); !errors.Is(err, base.ErrDamaged) || errors.Is(err, retention.ErrErased) {
			t.Errorf("a read gives %v", err)
		}
		if found := g.findings(); len(found) != 1 || found[0].File != block.StubFile(id) {
			t.Errorf("the check finds %v", found)
		}
		if found := g.scrub(); len(found) != 1 {
			t.Errorf("the scrub finds %v", found)
		}
		if _, err := backup.Run(ctx, g.Store, "main", fsx.NewMem(), backup.Options{}); !errors.Is(err, base.ErrDamaged) {
			t.Errorf("a backup gives %v", err)
		}
		if err := g.syncTo(g.on(fsx.NewMem())); !errors.Is(err, base.ErrDamaged) {
			t.Errorf("a sync gives %v", err)
		}
		g.repair(saved)
		g.sound()
	}
}
