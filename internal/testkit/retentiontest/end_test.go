package retentiontest

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"graven/internal/copy/backup"
	"graven/internal/copy/delta"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/ending"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/maintenance/disposal"
	"graven/internal/maintenance/removal"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/maintenance/scrub"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
)

func (f *Fixture) closeVault(successor string) *retention.End {
	f.T.Helper()
	end, err := f.Vault.ClosePermanently(f.T.Context(), successor)
	f.Must(err)
	return end
}

func (f *Fixture) remove(dryRun bool) (*retention.RemovalReport, error) {
	return removal.Remove(f.T.Context(), f.Store, "main", retention.RemoveRequest{Change: By, DryRun: dryRun})
}

func (f *Fixture) refusesRemoval(reason string) {
	f.T.Helper()
	for _, dryRun := range []bool{true, false} {
		if _, err := f.remove(dryRun); !errors.Is(err, base.ErrDenied) || !strings.Contains(err.Error(), reason) {
			f.T.Fatalf("the removal (dry run: %v) gives %v, expected a refusal with %q", dryRun, err, reason)
		}
	}
}

// leftovers lists the files of the vault main outside its tombstone.
func leftovers(t testing.TB, disk fsx.Disk) (names []string) {
	for name := range Files(t, disk) {
		if strings.HasPrefix(name, "vaults/main") || strings.HasPrefix(name, "removing/main") {
			names = append(names, name)
		}
	}
	return names
}

func provenOp(t *testing.T, vkey string, end *retention.End, file string) *record.Op {
	t.Helper()
	v, err := proof.NewVerifier(vkey)
	if err == nil && end.HandoverProof != "" {
		v, err = v.Follow([]byte(end.HandoverProof))
	}
	var r *proof.Result
	if err == nil {
		r, err = v.Verify([]byte(file))
	}
	if err != nil {
		t.Fatal(err)
	}
	return new(r.Claim().(proof.OpProven).Op)
}

func TestAClosedVaultTakesOnlyAdministration(t *testing.T) {
	t.Parallel()
	f, ctx := New(t, base.Options{}), t.Context()
	f.Class("people", "none", retention.Governance, true)
	f.Put("ann", []byte("secret"), "people", "ann")
	f.Put("plain", []byte("value"), "", "")
	next, err := f.Store.CreateVault(ctx, base.CreateOptions{Vault: "next"})
	f.Must(err)
	f.Reopen() // so the closing is the first write, and the facts are not read yet
	first := f.Vault.VKeys()[0]
	for _, bad := range []string{first, next.VKeys()[1], "no key"} {
		if _, err := f.Vault.ClosePermanently(ctx, bad); !errors.Is(err, base.ErrInvalid) {
			t.Errorf("the successor %.30q: %v", bad, err)
		}
	}
	f.closeVault(next.VKeys()[0])
	f.Reopen()

	for name, add := range map[string]func(*vault.Tx){
		"put":    func(tx *vault.Tx) { tx.Put([]byte("new"), vault.Bytes(nil), vault.PutOptions{}) },
		"append": func(tx *vault.Tx) { tx.Append(vault.Bytes(nil), "") },
		"reason": func(tx *vault.Tx) { tx.Append(vault.Bytes([]byte("why")), record.TypeReason) },
		"delete": func(tx *vault.Tx) { tx.Delete([]byte("plain"), vault.DeleteOptions{}) },
		"encrypted": func(tx *vault.Tx) {
			tx.Class, tx.DataSubject = "people", "bob"
			tx.Put([]byte("bob"), vault.Bytes([]byte("secret")), vault.PutOptions{})
		},
		"row with a system key": func(tx *vault.Tx) {
			tx.In(record.SpaceSystem)
			tx.Put([]byte("note"), vault.Bytes(nil), vault.PutOptions{})
			tx.In(record.SpaceSQL)
			tx.Put([]byte("row"), vault.Bytes(nil), vault.PutOptions{})
		},
		"second closing": func(tx *vault.Tx) {
			tx.In(record.SpaceSystem)
			tx.Put([]byte(ending.ClosedPrefix+next.VKeys()[0]), vault.Bytes(nil), vault.PutOptions{})
		},
	} {
		tx := &vault.Tx{}
		add(tx)
		if _, err := f.Vault.Commit(ctx, tx); !errors.Is(err, base.ErrDenied) {
			t.Errorf("%s: %v", name, err)
		}
	}
	doc, number := f.Vault.Policy()
	reopened := doc
	reopened.Successor, reopened.Features = "", slices.DeleteFunc(slices.Clone(doc.Features), func(f string) bool { return f == record.FeatureClosed })
	for _, changed := range []record.Policy{reopened, doc.Closing("")} {
		if _, err := f.Vault.SetPolicy(ctx, changed, number); !errors.Is(err, base.ErrInvalid) {
			t.Errorf("a change of the closing: %v", err)
		}
	}

	f.hold("case", retention.OfPrefix, "")
	f.release("case")
	f.erased("ann", f.shreds("ann", 1))
	_, err = f.Vault.Rotate(ctx)
	f.Must(err)
	_, err = f.Vault.Snapshot(ctx)
	f.Must(err)
	f.reads("plain", []byte("value"))
	end := f.closeVault(next.VKeys()[0])
	if successor, ok := ending.Closes(provenOp(t, first, end, end.ClosingProof)); !ok || successor != next.VKeys()[0] {
		t.Errorf("the proof names the successor %q", successor)
	}
	f.check()
}

func TestRemovalWaitsForEveryRule(t *testing.T) {
	t.Parallel()
	f, ctx := New(t, base.Options{}), t.Context()
	r, vkey, saved := disposal.RetentionOf(f.Vault), f.Vault.VKeys()[0], fsx.NewMem()
	done := func(_ uint64, err error) { f.Must(err) }
	pass := func(d time.Duration) { f.Clock.Pass(d) }
	f.Class("main", "1y", retention.Compliance, true)
	f.Put("a", []byte("secret"), "", "ann")
	done(r.Extend(ctx, retention.Scope{Kind: retention.OfKey, Value: "a"}, f.Clock.Now().Add(2*year), By))
	f.refusesRemoval("only a closed vault")
	f.closeVault("")
	tx := &vault.Tx{}
	f.Must(retentionadmin.Lock(tx, retention.VersionScope([]byte("a"), 1), retention.Lock{Mode: retention.Compliance, Until: f.Clock.Now().Add(3 * year)}))
	f.mustCommit(tx)

	f.refusesRemoval(`class "main" keeps values`)
	f.Clock.SetWrong(10 * year)
	if _, err := f.remove(false); !errors.Is(err, retention.ErrClock) {
		t.Fatalf("after a leap of the clock: %v", err)
	}
	f.Clock.SetWrong(0)
	pass(year + time.Hour)
	f.refusesRemoval(`keeps key "a" until`)
	pass(year)
	f.refusesRemoval("in compliance mode until")
	pass(year)
	f.hold("case", retention.OfPrefix, "nothing/")
	f.refusesRemoval(`the legal hold "case"`)
	f.release("case")
	done(r.SetApprovers(ctx, retention.Approvers{Actions: []retention.ActionKind{retention.ActionShred}, Actors: []string{"second"}}, By))
	f.refusesRemoval("graven retention approve shred vault")
	done(r.Approve(ctx, retain.RemovalAction(), f.Clock.Now().Add(time.Hour), retention.Change{Actor: "second"}))
	if _, err := f.remove(true); err != nil || f.Vault.Removed() {
		t.Fatalf("the dry run: %v", err)
	}
	f.Must(f.Vault.Publish())
	_, err := backup.Run(ctx, f.Store, "main", saved, backup.Options{})
	f.Must(err)
	if slices.Contains(leftovers(t, f.Disk), "removing/main") {
		t.Error("a refused removal has left its mark")
	}

	report, err := f.remove(false)
	f.Must(err)
	if closed, ok := ending.Removes(provenOp(t, vkey, &report.End, report.RemovalProof)); !ok || closed != report.Closed || len(report.Warnings) != 1 {
		t.Errorf("the report: %+v", report)
	}
	if left := leftovers(t, f.Disk); left != nil || string(Files(t, f.Disk)["removed/main/closing.proof"]) != report.ClosingProof {
		t.Errorf("files are left, or the tombstone is wrong: %v", left)
	}
	_, opened := f.Store.Vault(ctx, "main")
	_, held := r.PlaceHold(ctx, "late", retention.Scope{Kind: retention.OfPrefix}, By)
	if !errors.Is(opened, base.ErrRemoved) || !errors.Is(opened, base.ErrNoVault) || held == nil {
		t.Errorf("opening: %v; a hold: %v", opened, held)
	}
	_, created := f.Store.CreateVault(ctx, base.CreateOptions{Vault: "main"})
	_, restored := backup.Restore(ctx, f.Store, backup.In(saved), backup.RestoreOptions{})
	_, synced := delta.Sync(ctx, delta.SourceOf(New(t, base.Options{}).Vault), delta.NewMirror(f.Store, "main", delta.Options{}))
	for _, err := range []error{created, restored, synced} {
		if !errors.Is(err, base.ErrVaultExists) || !strings.Contains(err.Error(), "was removed") {
			t.Errorf("using the name again: %v", err)
		}
	}
	if _, err := store.Create(ctx, f.Host(), base.CreateOptions{Vault: "new"}, f.Options, scrub.New); !errors.Is(err, base.ErrStoreExists) {
		t.Errorf("creating the store again: %v", err)
	}
	if again, err := f.remove(false); err != nil || !again.Earlier || again.End != report.End {
		t.Errorf("the second removal: %+v, %v", again, err)
	}
}

func TestAHoldAndARemovalNeverBothSucceed(t *testing.T) {
	t.Parallel()
	for range 20 {
		f := New(t, base.Options{})
		f.Class("main", "none", retention.Governance, false)
		f.closeVault("")
		var held, removed error
		var both sync.WaitGroup
		both.Go(func() { _, removed = f.remove(false) })
		_, held = retentionadmin.New(f.Vault).PlaceHold(t.Context(), "case", retention.Scope{Kind: retention.OfPrefix}, By)
		if both.Wait(); (held == nil) == (removed == nil) || held == nil && !errors.Is(removed, retention.ErrRetained) {
			t.Fatalf("the hold: %v; the removal: %v", held, removed)
		}
	}
}

func TestAMirrorIsJudgedByItsOwnRecords(t *testing.T) {
	t.Parallel()
	source, ctx := New(t, base.Options{}), t.Context()
	mirror := &Fixture{T: t, Disk: fsx.NewMem(), Clock: source.Clock}
	var err error
	mirror.Store, err = store.OpenForSync(ctx, mirror.Host(), base.Options{}, scrub.New)
	source.Must(err)
	defer mirror.Store.Close()
	pull := func() {
		source.Must(source.Vault.Publish())
		_, err := delta.Sync(ctx, delta.SourceOf(source.Vault), delta.NewMirror(mirror.Store, "main", delta.Options{}))
		source.Must(err)
	}
	source.hold("case", retention.OfPrefix, "")
	pull()
	source.closeVault("")
	mirror.refusesRemoval("only a closed vault")
	pull()
	source.release("case")
	mirror.refusesRemoval(`the legal hold "case"`)
	pull()
	if report, err := mirror.remove(false); err != nil || report.Closed == 0 || report.Removed != 0 || leftovers(t, mirror.Disk) != nil {
		t.Errorf("the report: %+v, %v", report, err)
	}
}

// After a power cut at any point the vault is either intact, or removed with nothing left.
func TestCrashesOfARemoval(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	f, ctx := New(t, base.Options{}), t.Context()
	f.Class("main", "none", retention.Governance, true)
	f.Put("a", []byte("secret"), "", "ann")
	f.closeVault("")
	f.Reopen()
	mem := f.Disk.(*fsx.Mem)
	mem.Record()
	_, err := removal.Remove(ctx, f.Store, "main", retention.RemoveRequest{Change: By, Recorded: func(context.Context, uint64) []string {
		mem.Mark("recorded")
		return nil
	}})
	f.Must(err)
	intact, removed := 0, 0
	for state := range mem.CrashStates(fsx.CrashOptions{MaxPerPrefix: tally.Cases(2, 4, 200), Seed: tally.Seed(1)}) {
		after := &Fixture{T: t, Disk: state.Disk, Clock: f.Clock}
		after.Store, err = store.Open(ctx, after.Host(), f.Options, scrub.New)
		f.Must(err)
		switch after.Vault, err = after.Store.Vault(ctx, "main"); {
		case err == nil && len(state.Events) == 0 && !after.Vault.Removed():
			after.reads("a", []byte("secret"))
			intact++
		case errors.Is(err, base.ErrRemoved) && leftovers(t, state.Disk) == nil:
			if end, err := after.Store.Tombstone("main"); err != nil || end.RemovalProof == "" {
				t.Fatalf("%s: the tombstone: %+v, %v", state.Desc, end, err)
			}
			removed++
		default:
			t.Fatalf("after %d operations, %s: %v; files: %v", state.Prefix, state.Desc, err, leftovers(t, state.Disk))
		}
		f.Must(after.Store.Close())
	}
	if intact == 0 || removed == 0 {
		t.Errorf("%d states were intact and %d removed", intact, removed)
	}
}
