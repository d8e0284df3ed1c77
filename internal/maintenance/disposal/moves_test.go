package disposal_test

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"graven/internal/copy/backup"
	"graven/internal/engine/base"
	"graven/internal/engine/prove"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/maintenance/scrub"
	"graven/internal/server/s3/object"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/retentiontest"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

// roomy returns a vault whose blocks have the usual size, so that moves pay.
func roomy(t testing.TB, runRecords uint64) *fixture {
	f := &fixture{&retentiontest.Fixture{T: t, Disk: fsx.NewMem(), Clock: retentiontest.NewClock()}, map[string][]byte{}, 64 << 10}
	s, err := store.Create(ctx, f.host(), base.CreateOptions{Genesis: func(g *record.Genesis) { g.RunRecords = runRecords }}, f.options(), scrub.New)
	f.Must(err)
	f.use(s)
	return f
}

// pruneDaily makes the default class prune, and leaves its facts in the open block.
func (f *fixture) pruneDaily() *fixture {
	f.commit(func(_ *object.Bucket, tx *vault.Tx) error {
		return retentionadmin.SetPruneRules(tx, []retention.PruneRule{{After: retention.Period{Seconds: 86400}}})
	})
	return f
}

// crowd fills the open block with a due version of "old", two current values and the vault's facts.
func (f *fixture) crowd() (old uint64) {
	f.Class("long", "6y", retention.Compliance, false)
	old = f.putObject("old", text("gone/p", 60_000), retention.Lock{})
	f.put("old", text("new", 500), "", "")
	f.put("kept", text("kept", 500), "", "")
	f.Must(f.Vault.SealBlocks(ctx, []string{"main"}))
	f.Clock.Pass(2 * day)
	return old
}

// disposeAsPlanned returns how many values a disposal has moved, after comparing it with its dry run.
func (f *fixture) disposeAsPlanned() (moved uint64) {
	f.T.Helper()
	dry, done := f.dispose(true), f.dispose(false)
	for _, r := range []*retention.DisposeReport{dry, done} {
		for i := range r.Disposed {
			r.Disposed[i].Block, r.Disposed[i].Seq = "", 0
		}
	}
	if dry.Freed != done.Freed || !reflect.DeepEqual(dry.Disposed, done.Disposed) || !reflect.DeepEqual(dry.Places, done.Places) {
		f.T.Fatalf("the dry run reports %+v, and the disposal %+v", dry, done)
	}
	for _, b := range done.Disposed {
		moved += b.Moved
	}
	return moved
}

func (f *fixture) tag(key, value string) {
	f.commit(func(b *object.Bucket, tx *vault.Tx) error {
		e, err := f.Vault.View().Get([]byte(key))
		f.Must(err)
		p, err := b.Protection(e)
		f.Must(err)
		p.SetTags(tx, map[string]string{"tag": value}, "")
		return nil
	})
}

// blockWith returns the only sealed block that has some bytes.
func (f *fixture) blockWith(value []byte) string {
	f.T.Helper()
	var names []string
	for name, b := range retentiontest.Files(f.T, f.Disk) {
		if strings.Contains(name, "blocks/sealed/") && bytes.Contains(b, value) {
			names = append(names, name)
		}
	}
	if len(names) != 1 {
		f.T.Fatalf("the blocks %q have %.30q, expected one", names, value)
	}
	return names[0]
}

func TestSpaceComesBack(t *testing.T) {
	f, source := roomy(t, 512).pruneDaily(), rand.NewChaCha8([32]byte{})
	random, tags, proofs := rand.New(source), map[string]string{}, [][]byte{}
	for round := range 21 {
		for i := range 16 {
			if round > 0 && random.IntN(24) > i { // some objects change often, and some hardly ever
				continue
			}
			key, value := fmt.Sprint("object/", i), make([]byte, 10<<10+random.IntN(190<<10))
			_, _ = source.Read(value) // it cannot fail
			f.putObject(key, value, retention.Lock{})
			tags[key] = fmt.Sprintf("(tag %d %d)", round, i)
			f.tag(key, "shared by all")
			f.tag(key, tags[key])
			file, err := prove.Key(f.Vault.View(), []byte(key))
			f.Must(err)
			proofs = append(proofs, file)
		}
		f.Clock.Pass(2 * day)
		f.disposeAsPlanned()
	}
	f.Reopen()
	f.sound()
	var stored []byte
	for name, b := range retentiontest.Files(t, f.Disk) {
		if strings.HasPrefix(name, folder+"blocks/") {
			stored = append(stored, b...)
		}
	}
	live := 0
	for key, value := range f.values {
		live += len(value)
		if !bytes.Contains(stored, []byte(tags[key])) {
			t.Errorf("the tags of %s are gone", key)
		}
	}
	t.Logf("%d bytes of blocks for %d live bytes", len(stored), live)
	if 2*len(stored) > 3*live {
		t.Errorf("the blocks take %d bytes for %d live bytes", len(stored), live)
	}
	verifier, err := proof.NewVerifier(f.Vault.VKeys()[0])
	f.Must(err)
	for _, file := range proofs {
		_, err := verifier.Verify(file)
		f.Must(err)
	}
}

// An auditor, which has only the log, accepts each disposal too.
func TestLaterTagsGoWithTheirVersion(t *testing.T) {
	f := roomy(t, 16).pruneDaily()
	for _, key := range []string{"short", strings.Repeat("long", 250), "held"} {
		f.putObject(key, text(key, 60_000), retention.Lock{})
		f.tag(key, "old tags of "+key[:4])
		f.putObject(key, text("new", 10), retention.Lock{})
		f.tag(key, "new tags")
	}
	f.hold(retention.OfKey, "held")
	f.Clock.Pass(2 * day)
	seq := f.dispose(false).Disposed[0].Seq
	if f.blockWith([]byte("old tags")) != f.blockWith([]byte("old tags of held")) || f.blockWith([]byte("new tags")) == f.blockWith([]byte("old tags")) {
		t.Error("the tags that must stay have no copies of their own")
	}
	f.sound()
	l := f.Vault.Ledger()
	ops, err := l.View().Ops(seq)
	f.Must(err)
	_, err = retain.Classes{}.Judge(logOnly{l.FactsBefore(seq)}, &retain.Tx{
		Class: "main", DefaultClass: "main", Ops: ops, Time: f.Clock.Now(), Value: func(op int) ([]byte, error) { return l.Artifact(ops[op].Value) },
	})
	f.Must(err)
}

// movedAndRewritten moves "kept", and then twice disposes of its copy and writes its bytes again.
func (f *fixture) movedAndRewritten() {
	if f.disposeAsPlanned() == 0 {
		f.T.Fatal("nothing was moved")
	}
	for range 2 {
		seq := f.Vault.View().Seq()
		f.put("kept", text("new", 500), "", "")
		f.Clock.Pass(2 * day)
		f.disposeAsPlanned()
		f.put("kept", text("kept", 500), "", "")
		f.expectErased("kept", seq, true)
	}
	if page, _, err := object.Open(f.Vault).List(object.Query{Prefix: "kept", Versions: true, Limit: 9}); err != nil || len(page) != 2 {
		f.T.Errorf("S3 lists %v and %v, expected no pruned version", page, err)
	}
}

func (f *fixture) salvaged(saved fsx.Disk) *fixture {
	f.T.Helper()
	restored := f.on(fsx.NewMem())
	s, err := store.OpenForRestore(ctx, restored.Host(), base.Options{}, scrub.New)
	f.Must(err)
	_, err = backup.Restore(ctx, s, backup.In(saved), backup.RestoreOptions{Salvage: true})
	f.Must(errors.Join(err, s.Close()))
	return restored.open()
}

func (f *fixture) expectDamaged(key string) {
	f.T.Helper()
	if _, err := retentiontest.Get(f.Vault.View(), key); !errors.Is(err, base.ErrDamaged) || errors.Is(err, retention.ErrErased) {
		f.T.Fatalf("%s gives %v, expected damage", key, err)
	}
}

func (f *fixture) withoutIndex() *fixture {
	f.Must(f.Store.Close())
	for _, name := range f.files(folder + "index/") {
		f.Must(f.Disk.Remove(name))
	}
	return f.open()
}

func TestEveryCopyOfTheVaultFollowsMoves(t *testing.T) {
	f := roomy(t, 16).pruneDaily()
	f.Must(f.Store.Close())
	log := &vaulttest.DecidedLog{}
	r := &vaulttest.Replica{Script: &vaulttest.Script{T: t}, Log: log, Mem: f.Disk.(*fsx.Mem).Clone(), Part: &vaulttest.Part{Log: log}}
	r.Part.All = []*vaulttest.Replica{r}
	old := f.open().crowd()
	early, fresh, replica, saved := f.on(fsx.NewMem()), f.on(fsx.NewMem()), f.on(r.Mem), fsx.NewMem()
	_, err := backup.Run(ctx, f.Store, "main", saved, backup.Options{})
	f.Must(errors.Join(err, f.syncTo(early)))
	f.movedAndRewritten()
	_, err = backup.Run(ctx, f.Store, "main", saved, backup.Options{})
	f.Must(errors.Join(err, f.syncTo(early), f.syncTo(fresh), r.Open()))
	f.Must(r.Vault.CatchUp(ctx, elder{f.Vault}))
	replica.use(r.Store)
	for _, g := range []*fixture{f.withoutIndex(), early, fresh, replica, f.on(vaulttest.MustRestore(t, saved)).open(), f.salvaged(saved)} {
		g.sound()
		g.expectErased("old", old, true)
	}
	f.Must(f.Store.Close())
	if found := f.scrub(); len(found) > 0 {
		t.Errorf("the scrubber finds %v", found)
	}
}

// The stub of a tiny value's copy may be shorter than its block, as long, or longer.
func TestEveryCopyOfTheVaultTakesStubsOfAnySize(t *testing.T) {
	f := roomy(t, 512).pruneDaily()
	f.Must(f.Store.Close())
	log := &vaulttest.DecidedLog{}
	r := &vaulttest.Replica{Script: &vaulttest.Script{T: t}, Log: log, Mem: f.Disk.(*fsx.Mem).Clone(), Part: &vaulttest.Part{Log: log}}
	r.Part.All = []*vaulttest.Replica{r}
	f.open()
	for round := range 2 {
		for size := 70; size < 100; size++ {
			f.put(fmt.Sprint("tiny/", size), text(fmt.Sprint(round), size), "", "")
		}
		f.put("old", text(fmt.Sprint(round), 200_000), "", "")
		f.put("old", text("new", 10), "", "")
		f.Clock.Pass(2 * day)
		f.disposeAsPlanned()
	}
	if stubs := f.files("blocks/disposed/"); len(stubs) < 30 {
		t.Fatalf("only %d blocks were disposed of", len(stubs))
	}
	mirror, replica, saved := f.on(fsx.NewMem()), f.on(r.Mem), fsx.NewMem()
	_, err := backup.Run(ctx, f.Store, "main", saved, backup.Options{})
	f.Must(errors.Join(err, f.syncTo(mirror), r.Open()))
	f.Must(r.Vault.CatchUp(ctx, elder{f.Vault}))
	replica.use(r.Store)
	for _, g := range []*fixture{f.withoutIndex(), mirror, replica, f.on(vaulttest.MustRestore(t, saved)).open(), f.salvaged(saved)} {
		g.sound()
	}
}

func TestRepairFromABackupBeforeTheMove(t *testing.T) {
	f, whileOpen, whileSealed := roomy(t, 16).pruneDaily(), fsx.NewMem(), fsx.NewMem()
	f.put("early", text("early", 500), "", "")
	_, err := backup.Run(ctx, f.Store, "main", whileOpen, backup.Options{})
	f.Must(err)
	f.crowd()
	_, err = backup.Run(ctx, f.Store, "main", whileSealed, backup.Options{})
	f.Must(err)
	f.dispose(false)
	for key, backup := range map[string]fsx.Disk{"early": whileOpen, "kept": whileSealed} {
		f.Must(errors.Join(f.Store.Close(), f.Disk.Remove(f.blockWith(f.values[key]))))
		f.open().repair(backup)
		f.sound()
	}
}

// tightDisk says that it has some bytes free.
type tightDisk struct {
	fsx.Disk
	free int64
}

func (d tightDisk) Space() (total, free int64) { return 1 << 30, d.free }

func TestADryRunWarnsOfAFullDisk(t *testing.T) {
	f := roomy(t, 16).pruneDaily()
	f.crowd()
	for free, warns := range map[int64]bool{1000: true, 1 << 20: false} {
		f.Disk = tightDisk{f.Disk, free}
		f.Reopen()
		if said := f.dispose(true).Shred.Warnings; strings.Contains(fmt.Sprint(said), "almost full") != warns {
			t.Errorf("with %d bytes free, the warnings are %q", free, said)
		}
	}
}

func TestALostSurvivorIsDamage(t *testing.T) {
	f, saved := roomy(t, 16).pruneDaily(), fsx.NewMem()
	f.crowd()
	f.dispose(false)
	_, err := backup.Run(ctx, f.Store, "main", saved, backup.Options{})
	f.Must(errors.Join(err, f.Store.Close(), f.Disk.Remove(f.blockWith(f.values["kept"]))))
	damaged := f.Disk.(*fsx.Mem).Clone()
	f.open().expectDamaged("kept")
	f.withoutIndex().expectDamaged("kept")
	if len(f.findings()) == 0 {
		t.Error("the check finds nothing")
	}
	f.repair(saved)
	f.sound()

	for _, lost := range [][]byte{f.values["kept"], []byte(`"moved":`)} {
		f.Must(saved.Remove(f.on(saved).blockWith(lost)))
		g := f.salvaged(saved)
		g.expectDamaged("kept")
		g.expectErased("old", g.Vault.View().Seq(), false)
	}

	need(t, "sh", "basenc")
	dir, out := filepath.Join(f.save(damaged), folder), t.TempDir()
	expect(t, 1, "it is missing", "sh", filepath.Join(dir, "rescue.sh"), out)
	erased, err := os.ReadFile(filepath.Join(out, "erased.txt"))
	lists := func(value []byte) bool { return bytes.Contains(erased, []byte(record.IDOf(value).Hex())) }
	if lists(f.values["kept"]) || !lists(text("gone/p", 60_000)) {
		t.Errorf("rescue.sh lists as erased: %s%v", erased, err)
	}
	_, err = os.Stat(filepath.Join(out, record.IDOf(f.values["old"]).Hex()))
	f.Must(err)
}

func TestAnotherProcessFollowsAMove(t *testing.T) {
	f := roomy(t, 4).pruneDaily()
	old := f.crowd()
	f.Reopen()
	reader := f.on(f.Disk)
	reader.Options = base.Options{ReadOnly: true}
	reader.open()
	f.dispose(false)
	reader.expectErased("old", old, true)
	reader.sound()
}

func TestCrashDuringAMove(t *testing.T) {
	tally.FromCI(t)
	f := roomy(t, 16).pruneDaily()
	f.crowd()
	f.Must(f.Store.Close())
	f.Disk.(*fsx.Mem).Record()
	f.open().dispose(false)
	f.Must(f.Store.Close())
	eachCrash(t, f, 40, func(g *fixture, _ bool) error {
		if err := g.open().mismatch(); err != nil {
			return err
		}
		g.dispose(false)
		return g.unsound()
	})
}

// A new mirror seals the block with its stub, and needs the facts in it before their copies arrive.
func TestCrashWhileFollowingAMove(t *testing.T) {
	tally.FromCI(t)
	f := roomy(t, 16).pruneDaily()
	f.crowd()
	f.dispose(false)
	m := f.on(fsx.NewMem())
	m.mirror()
	m.Disk.(*fsx.Mem).Record()
	f.Must(f.syncTo(m))
	eachCrash(t, m, 20, func(g *fixture, _ bool) error {
		if err := f.syncTo(g); err != nil {
			return err
		}
		return g.unsound()
	})
}

// noCopies is a disk without space for the copies of survivors.
type noCopies struct{ fsx.Disk }

func (d noCopies) Link(old, name string) error {
	if strings.Contains(name, "blocks/open/up-") {
		return fsx.ErrNoSpace
	}
	return d.Disk.Link(old, name)
}

func TestAMoveThatCannotBeMadeDropsOut(t *testing.T) {
	for name, hinder := range map[string]func(*fixture){
		"full": func(f *fixture) { f.Disk = noCopies{f.Disk} },
		"damaged": func(f *fixture) {
			file := f.blockWith(f.values["kept"])
			vaulttest.HurtAt(t, f.Disk, file, int64(bytes.Index(vaulttest.ReadAll(f.Disk, file), f.values["kept"])))
		},
	} {
		f := roomy(t, 16).pruneDaily()
		large := f.putObject("old", text("large", 300_000), retention.Lock{})
		old := f.crowd()
		f.Must(f.Store.Close())
		hinder(f)
		if r := f.open().dispose(false); len(r.Kept) != 1 || !strings.Contains(r.Kept[0].Text.Text, "could not be moved") || r.Freed != 300_000 {
			t.Errorf("%s: the report is %+v", name, r)
		}
		f.expectErased("old", large, true)
		f.expectErased("old", old, false)
	}
}

func TestAVaultThatPrunesKeepsItsFormat(t *testing.T) {
	f := roomy(t, 16)
	policy, number := f.Vault.Policy()
	policy.Features = slices.Sorted(slices.Values(append(policy.Features, retain.PruneFeature)))
	_, err := f.Vault.SetPolicy(ctx, policy, number)
	f.Must(err)
	if f.pruneDaily().Vault.View().Policy().Moves() {
		t.Error("a rule has switched moves on")
	}
}

func TestADisposalDoesNotSwitchMovesOn(t *testing.T) {
	f := roomy(t, 16)
	f.Class("secret", "1d", retention.Compliance, true)
	f.put("gone/s", text("gone/s", 20_000), "secret", "anna")
	f.Clock.Pass(2 * day)
	f.put("kept", text("kept", 100), "secret", "bert")
	if r := f.dispose(false); len(r.Disposed) > 0 || !strings.Contains(fmt.Sprint(r.Shred.Warnings), "--moves") || f.Vault.View().Policy().Prunes() {
		t.Fatalf("the report is %+v, with the warnings %q", r, r.Shred.Warnings)
	}
	e, err := f.Vault.View().Get([]byte("kept"))
	f.Must(errors.Join(err, f.Vault.SealBlocks(ctx, []string{"secret"})))
	moving := func(id record.ID) error {
		return f.forge("secret", 0, func(d *retain.Disposal) { d.Moved = retain.MovedOf(id) })
	}
	if err := moving(e.Value); !errors.Is(err, base.ErrDenied) {
		t.Fatalf("a move without the feature gives %v", err)
	}
	f.pruneDaily()
	if err := moving(record.ID{}); !errors.Is(err, retention.ErrRetained) {
		t.Fatalf("a move that leaves out the survivor gives %v", err)
	}
	f.Must(moving(e.Value))
	f.sound()
}

func TestVectorsOfMoves(t *testing.T) {
	text := string(vector(t, "prune/moved.json"))
	d, err := retain.ParseDisposal([]byte(text))
	if err != nil || d.Moved != retain.MovedOf(record.IDOf(nil), record.IDOf([]byte("hello\n"))) || !d.Spares(record.IDOf(nil)) || d.Spares(d.Table) {
		t.Errorf("a move: %+v, %v", d, err)
	}
	if d, err := retain.ParseDisposal(vector(t, "prune/copy.json")); err != nil || d.Spares(d.Value) || !d.Spares(d.Table) {
		t.Errorf("the disposal of a copy: %+v, %v", d, err)
	}
	for _, change := range [][2]string{
		{`"v":2`, `"v":1`},
		{`"v":2`, `"v":3`},
		{"5891b5b5", "f891b5b5"},
		{"5891b5b5", "e3b0c442"},
		{"5891b5b5", "5891B5B5"},
		{" ", ""},
		{`"table"`, `"value":"` + d.Table.String() + `","table"`},
	} {
		if _, err := retain.ParseDisposal([]byte(strings.Replace(text, change[0], change[1], 1))); err == nil {
			t.Errorf("a move with %s is accepted", change[1])
		}
	}
}
