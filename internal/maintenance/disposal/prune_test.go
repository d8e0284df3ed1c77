package disposal_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"graven/internal/copy/backup"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/maintenance/disposal"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/maintenance/scrub"
	"graven/internal/server/s3/object"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/retentiontest"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

// pruning returns a vault whose default class prunes after a day.
func pruning(t testing.TB, encrypt bool) *fixture {
	f := newFixture(t)
	c := retention.Class{Name: "main", Mode: retention.Governance, Encrypt: encrypt, PruneAfter: retention.Period{Seconds: 86400}}
	f.SetClass(c)
	return f
}

func (f *fixture) commit(plan func(*object.Bucket, *vault.Tx) error) uint64 {
	f.T.Helper()
	tx := &vault.Tx{}
	f.Must(plan(object.Open(f.Vault), tx))
	r, err := f.Vault.Commit(ctx, tx)
	f.Must(err)
	return r.Seq
}

// putObject writes a version as S3 does.
func (f *fixture) putObject(key string, value []byte, lock retention.Lock) uint64 {
	f.T.Helper()
	c, err := f.Vault.StageKey(ctx, bytes.NewReader(value), "", []byte(key))
	f.Must(err)
	defer c.Discard()
	f.values[key] = value
	return f.commit(func(b *object.Bucket, tx *vault.Tx) error {
		return b.Put(tx, &object.Put{Key: []byte(key), Content: c, Lock: lock, Meta: object.Meta{Size: int64(len(value)), ETag: c.ID().Hex()}})
	})
}

func (f *fixture) hide(key string, seq uint64) {
	f.T.Helper()
	f.commit(func(b *object.Bucket, tx *vault.Tx) error {
		d := b.Deletion(tx)
		_, err := d.Hide([]byte(key), seq, nil, false)
		return errors.Join(err, d.Finish())
	})
}

func (f *fixture) versionAt(key string, seq uint64) ([]byte, error) {
	then, err := f.Vault.View().At(seq)
	f.Must(err)
	return retentiontest.Get(then, key)
}

func (f *fixture) expectErased(key string, seq uint64, erased bool) {
	f.T.Helper()
	if _, err := f.versionAt(key, seq); errors.Is(err, retention.ErrErased) != erased || !erased && err != nil {
		f.T.Fatalf("%s in record %d gives %v, expected that it is erased: %v", key, seq, err, erased)
	}
}

func TestPruningWaitsForEveryRule(t *testing.T) {
	for _, encrypt := range []bool{false, true} {
		f := pruning(t, encrypt)
		first := map[string]uint64{}
		for _, key := range []string{"replaced", "deleted", "hidden", "current", "restored", "locked", "held", "young", "same"} {
			var lock retention.Lock
			if key == "locked" {
				lock = retention.Lock{Mode: retention.Governance, Until: f.Clock.Now().Add(3 * day)}
			}
			first[key] = f.putObject(key, text(key, 3000), lock)
		}
		for _, key := range []string{"replaced", "locked", "held", "same"} {
			f.putObject(key, text("new", 10), retention.Lock{})
		}
		f.putObject("twin", text("same", 3000), retention.Lock{})
		f.hide("restored", f.putObject("restored", text("mistake", 10), retention.Lock{}))
		f.hide("hidden", first["hidden"])
		f.commit(func(b *object.Bucket, tx *vault.Tx) error { return b.Deletion(tx).Mark([]byte("deleted"), nil) })
		f.hold(retention.OfKey, "held")
		if f.Clock.Pass(day - time.Second); len(f.dispose(false).Disposed) > 0 {
			t.Fatal("a block went before the period ended")
		}
		f.putObject("young", text("new", 10), retention.Lock{})
		f.Clock.Pass(2 * time.Second)
		size, dry := f.Vault.View().Size(), f.dispose(true)
		if f.Vault.View().Size() != size {
			t.Error("a dry run has written records")
		}
		if r := f.dispose(false); r.Current != 1 || dry.Current != 1 || r.Expired != 3 || dry.Expired != 3 || r.Freed != dry.Freed {
			t.Errorf("the report is %+v, and that of the dry run %+v", r, dry)
		}
		for key, seq := range first {
			f.expectErased(key, seq, key == "replaced" || key == "deleted" || key == "hidden" || key == "same" && encrypt)
		}
		f.Clock.Pass(2 * day)
		f.dispose(false)
		f.expectErased("locked", first["locked"], true)
		f.expectErased("held", first["held"], false)
		if found := f.findings(); len(found) > 0 {
			t.Errorf("the check finds %v", found)
		}
	}
}

func TestRulesForPrefixes(t *testing.T) {
	f := newFixture(t)
	var logs, other []uint64
	for i := range 4 {
		logs = append(logs, f.putObject("logs/a", text(fmt.Sprint("logs", i), 2000), retention.Lock{}))
		other = append(other, f.putObject("other", text(fmt.Sprint("other", i), 2000), retention.Lock{}))
	}
	f.putObject("tmp/a", text("tmp", 2000), retention.Lock{})
	f.commit(func(b *object.Bucket, tx *vault.Tx) error { return b.Deletion(tx).Mark([]byte("tmp/a"), nil) })
	if f.Clock.Pass(2 * day); len(f.dispose(false).Disposed) > 0 {
		t.Fatal("a block went without a rule")
	}
	f.commit(func(_ *object.Bucket, tx *vault.Tx) error {
		after := retention.Period{Seconds: 86400}
		return retentionadmin.SetPruneRules(tx, []retention.PruneRule{{Prefix: "logs/", After: after, Newer: 1}, {Prefix: "tmp/", After: after, Markers: true}})
	})
	f.dispose(false)
	for i := range 4 {
		f.expectErased("logs/a", logs[i], i < 2)
		f.expectErased("other", other[i], false)
	}
	if page, _, err := object.Open(f.Vault).List(object.Query{Prefix: "tmp/", Versions: true, Limit: 9}); err != nil || len(page) > 0 {
		t.Errorf("S3 still lists %v, %v", page, err)
	}
}

func TestAClassPrunesNothingThatAPrefixKeeps(t *testing.T) {
	f := pruning(t, false)
	f.commit(func(_ *object.Bucket, tx *vault.Tx) error {
		return retentionadmin.SetPruneRules(tx, []retention.PruneRule{{Prefix: "keep/", After: retention.Period{Months: 12}}, {Markers: true}})
	})
	first := map[string]uint64{}
	for _, key := range []string{"keep/a", "other"} {
		first[key] = f.putObject(key, text(key, 2000), retention.Lock{})
		f.putObject(key, text("new", 10), retention.Lock{})
	}
	f.Clock.Pass(2 * day)
	f.dispose(false)
	f.expectErased("keep/a", first["keep/a"], false)
	f.expectErased("other", first["other"], true)
}

// disposalOf returns the disposal of the block of a chunked value, whatever keeps that.
func (f *fixture) disposalOf(key string, seq uint64) *vault.Tx {
	then, err := f.Vault.View().At(seq)
	f.Must(err)
	e, err := then.Get([]byte(key))
	f.Must(err)
	blocks := f.Vault.Ledger().Blocks
	up, _, err := blocks.Stored("main", *e.Chunks, e.Value, e.Size)
	f.Must(err)
	st, err := blocks.StubOf(up.Block)
	f.Must(err)
	tx := &vault.Tx{}
	tx.AllowFacts()
	tx.In(record.SpaceSystem)
	tx.Put([]byte(retain.DisposalKey), vault.Bytes([]byte(`{"v":1}`)), vault.PutOptions{})
	d := retain.Disposal{Record: seq - 1, From: seq, To: seq, List: *e.Chunks, Table: st.Table}
	tx.Put([]byte(retain.DisposeKey(up.Block.ID)), vault.Bytes(d.Encode()), vault.PutOptions{})
	return tx
}

// logOnly is a log as an auditor has it, without an index of users' keys.
type logOnly struct{ retain.Log }

// The rule refuses a disposal by itself, with and without an index, and also if the reason came after its verdict.
func TestTheRuleKeepsWhatIsCurrent(t *testing.T) {
	for name, keep := range map[string]func(f *fixture, second uint64){
		"nothing":             nil,
		"a twin":              func(f *fixture, _ uint64) { f.putObject("twin", text("old", 2000), retention.Lock{}) },
		"a deleted successor": func(f *fixture, second uint64) { f.hide("k", second) },
	} {
		f := pruning(t, false)
		first, second := f.putObject("k", text("old", 2000), retention.Lock{}), f.putObject("k", text("new", 10), retention.Lock{})
		f.Clock.Pass(2 * day)
		tx := f.disposalOf("k", first)
		facts, err := f.Vault.View().Retention()
		f.Must(err)
		judged := retain.Tx{Class: "main", DefaultClass: "main", Ops: tx.Ops(), Time: f.Clock.Now(), Value: func(op int) ([]byte, error) {
			if op == 0 {
				return []byte(`{"v":1}`), nil
			}
			return f.disposalText(first), nil
		}}
		verdict, err := facts.JudgeAhead(ctx, f.Vault.View().Facts().(retain.VaultLog), judged)
		if f.Must(err); keep != nil {
			keep(f, second)
		}
		log := f.Vault.View().Facts()
		_, outdated := verdict.Follow(log)
		_, scanned := facts.Classes.Judge(logOnly{log}, &judged)
		_, committed := f.Vault.Commit(ctx, tx)
		if refused := keep != nil; errors.Is(outdated, retain.ErrOutdated) != refused || errors.As(scanned, new(*retain.Breach)) != refused ||
			errors.Is(committed, base.ErrDenied) != refused || !refused && errors.Join(outdated, scanned, committed) != nil {
			t.Errorf("with %s: the verdict gives %v, a scan %v, and the commit %v", name, outdated, scanned, committed)
		}
	}
}

func (f *fixture) disposalText(seq uint64) []byte {
	var text bytes.Buffer
	f.Must(f.disposalOf("k", seq).Contents()[1].Export(&text))
	return text.Bytes()[bytes.IndexByte(text.Bytes(), '}')+1:]
}

// rewritten returns a vault in which a small and a large value were pruned twice, and are current again.
func rewritten(t *testing.T) *fixture {
	f := pruning(t, false)
	for round := range 3 {
		f.put("small", text("small", 300), "", "")
		f.put("large", text("large", 2500), "", "")
		if round == 2 {
			break
		}
		f.put("large", text(fmt.Sprint("next", round), 1500), "", "")
		f.put("small", text(fmt.Sprint("next", round), 1600), "", "")
		f.Clock.Pass(2 * day)
		if r := f.dispose(false); len(r.Disposed) < 2 {
			t.Fatalf("round %d: %+v", round, r)
		}
	}
	return f
}

func TestPrunedBytesCanBeWrittenAgain(t *testing.T) {
	tally.FromCI(t)
	f := rewritten(t)
	f.sound()
	for _, key := range []string{"small", "large"} {
		if versions, err := retentionadmin.New(f.Vault).Show(ctx, []byte(key)); err != nil || versions[0].Erased != nil {
			t.Errorf("%s: %+v, %v", key, versions, err)
		}
	}
	f.Reopen()
	f.sound()
	mirror, saved := f.on(fsx.NewMem()), fsx.NewMem()
	f.Must(f.syncTo(mirror))
	mirror.sound()
	_, err := backup.Run(ctx, f.Store, "main", saved, backup.Options{})
	f.Must(err)
	f.on(vaulttest.MustRestore(t, saved)).open().sound()

	need(t, "sh", "basenc", "python3")
	f.Must(f.Store.Close())
	dir, out := filepath.Join(f.save(f.Disk), folder), t.TempDir()
	f.Must(os.MkdirAll(filepath.Join(dir, "blocks/open"), 0o755)) // save leaves out empty folders
	expect(t, 0, "size", "python3", "../../../docs/reader.py", dir)
	expect(t, 0, "", "sh", filepath.Join(dir, "rescue.sh"), out)
	erased, err := os.ReadFile(filepath.Join(out, "erased.txt"))
	f.Must(err)
	for key, want := range f.values {
		id := record.IDOf(want).Hex()
		if got, err := os.ReadFile(filepath.Join(out, id)); !bytes.Equal(got, want) || strings.Contains(string(erased), id) {
			t.Errorf("rescue.sh gives %d bytes of %s and %v, and lists as erased:\n%s", len(got), key, err, erased)
		}
	}
}

func TestAMissingCopyIsDamageAndNoErasure(t *testing.T) {
	f := rewritten(t)
	f.Must(f.Store.Close())
	removed := 0
	for _, name := range f.files(".blk") {
		if text := vaulttest.ReadAll(f.Disk, name); bytes.Contains(text, f.values["small"]) || bytes.Contains(text, []byte("graven-again")) {
			f.Must(f.Disk.Remove(name))
			removed++
		}
	}
	if removed != 2 {
		t.Fatalf("%d of %v are copies, expected 2", removed, f.files(""))
	}
	f.Reopen()
	for _, key := range []string{"small", "large"} {
		if _, err := retentiontest.Get(f.Vault.View(), key); !errors.Is(err, base.ErrDamaged) || errors.Is(err, retention.ErrErased) {
			t.Errorf("reading %s: %v", key, err)
		}
		if versions, err := retentionadmin.New(f.Vault).Show(ctx, []byte(key)); err != nil || versions[0].State != retention.Missing || versions[0].Erased != nil {
			t.Errorf("showing %s: %+v, %v", key, versions, err)
		}
	}
}

func TestSalvageFindsCopies(t *testing.T) {
	f := rewritten(t)
	saved := fsx.NewMem()
	_, err := backup.Run(ctx, f.Store, "main", saved, backup.Options{})
	f.Must(errors.Join(err, saved.Remove("backup.txt")))
	restored := f.on(fsx.NewMem())
	s, err := store.OpenForRestore(ctx, restored.Host(), base.Options{}, scrub.New)
	f.Must(err)
	_, err = backup.Restore(ctx, s, backup.In(saved), backup.RestoreOptions{Salvage: true})
	f.Must(errors.Join(err, s.Close()))
	restored.open().sound()
}

func TestAValueThatWasPrunedAfterItsStagingIsRefused(t *testing.T) {
	f := pruning(t, false)
	f.put("k", text("old", 2000), "", "")
	f.put("k", text("new", 10), "", "")
	staged, err := f.Vault.StageBytes(ctx, text("old", 2000), "")
	f.Must(err)
	f.Clock.Pass(2 * day)
	f.dispose(false)
	tx := &vault.Tx{}
	tx.Put([]byte("k"), staged, vault.PutOptions{})
	if _, err := f.Vault.Commit(ctx, tx); !errors.Is(err, base.ErrBusy) {
		t.Fatalf("the commit gives %v", err)
	}
	f.put("k", text("old", 2000), "", "")
	f.sound()
}

// The disposal comes between the caller's look at the blocks and the committer's.
func TestASmallValueThatIsPrunedWhileItWaitsGetsItsCopy(t *testing.T) {
	f := pruning(t, false)
	for round := range 20 {
		value := text(fmt.Sprint("old", round), 300)
		f.put("k", value, "", "")
		f.commit(func(_ *object.Bucket, tx *vault.Tx) error {
			tx.Delete([]byte("k"), vault.DeleteOptions{})
			return nil
		})
		f.Clock.Pass(2 * day)
		disposed := make(chan error)
		go func() {
			_, err := disposal.RetentionOf(f.Vault).Dispose(context.Background(), retention.DisposeRequest{})
			disposed <- err
		}()
		for range round {
			f.commit(func(_ *object.Bucket, tx *vault.Tx) error {
				tx.Delete([]byte("absent"), vault.DeleteOptions{AllowAbsent: true})
				return nil
			})
		}
		f.put(fmt.Sprint("again", round), value, "", "")
		f.Must(<-disposed)
		delete(f.values, "k")
		f.Must(f.Vault.SealBlocks(ctx, []string{"main"}))
	}
	f.sound()
}

func TestBytesOfAFactAreNeverPruned(t *testing.T) {
	f := pruning(t, false)
	note, err := retain.Note{Reason: "audit"}.Encode()
	f.Must(err)
	first := f.Put("k", note, "", "")
	f.put("k", text("new", 2000), "", "")
	f.Clock.Pass(2 * day)
	f.dispose(false)
	f.expectErased("k", first, false)
	_, err = retentionadmin.New(f.Vault).PlaceHold(ctx, "case", retention.Scope{Kind: retention.OfKey, Value: "k"}, retention.Change{Reason: "audit"})
	f.Must(err)
	f.sound()
}

func TestReportsCountCurrentValues(t *testing.T) {
	f := expired(t)
	f.put("gone/s0", text("again", 10), "secret", "anna")
	f.Clock.Pass(2 * day)
	shred, err := retentionadmin.New(f.Vault).Shred(ctx, retention.ShredRequest{Expired: true, DryRun: true})
	f.Must(err)
	var values, current uint64
	for _, k := range shred.Shredded {
		values, current = values+k.Values, current+k.Current
	}
	if r := f.dispose(true); values != 7 || current != 6 || r.Current != 12 {
		t.Errorf("the shred counts %d current values of %d, and the disposal %d", current, values, r.Current)
	}
}

func TestPruningSoonerNeedsAnApproval(t *testing.T) {
	f := pruning(t, false)
	_, err := retentionadmin.New(f.Vault).SetApprovers(ctx, retention.Approvers{Actors: []string{"ann", "bob"}, Actions: []retention.ActionKind{retention.ActionShred}}, retentiontest.By)
	f.Must(err)
	for seconds, allowed := range map[int64]bool{3600: false, 2 * 86400: true} {
		after := retention.Period{Seconds: seconds}
		_, err := retentionadmin.New(f.Vault).SetClass(ctx, retention.Class{Name: "main", Mode: retention.Governance, PruneAfter: after}, retention.Change{Actor: "ann"})
		if (err == nil) != allowed {
			t.Errorf("pruning after %v: %v", after, err)
		}
	}
	tx := &vault.Tx{Actor: "ann"}
	f.Must(retentionadmin.SetPruneRules(tx, []retention.PruneRule{{After: retention.Period{Seconds: 1}}}))
	if _, err := f.Vault.Commit(ctx, tx); !strings.Contains(fmt.Sprint(err), "approve override lifecycle") {
		t.Errorf("a rule for a prefix gives %v", err)
	}
}
