package disposal_test

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/maintenance/disposal"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/retentiontest"
	"graven/internal/testkit/tally"
)

func destruction(keys ...string) retention.DisposeRequest {
	r := retention.DisposeRequest{Change: retentiontest.By}
	for _, key := range keys {
		r.Versions = append(r.Versions, retention.KeyVersion{Key: []byte(key), N: 1})
	}
	return r
}

// destroy requires that the dry run reports what the request then does.
func (f *fixture) destroy(r retention.DisposeRequest) *retention.DisposeReport {
	f.T.Helper()
	r.DryRun = true
	preview, err := disposal.RetentionOf(f.Vault).Dispose(ctx, r)
	f.Must(err)
	r.DryRun = false
	report, err := disposal.RetentionOf(f.Vault).Dispose(ctx, r)
	f.Must(err)
	if len(preview.Disposed) != len(report.Disposed) || preview.Freed != report.Freed || !reflect.DeepEqual(preview.Places, report.Places) {
		f.T.Fatalf("the dry run says %+v, but the request %+v", preview, report)
	}
	return report
}

// refuses requires an error with a text, from the dry run too, and that the ledger stays as it is.
func (f *fixture) refuses(r retention.DisposeRequest, kind error, text string) {
	f.T.Helper()
	size := f.Vault.View().Size()
	for _, r.DryRun = range []bool{true, false} {
		if report, err := disposal.RetentionOf(f.Vault).Dispose(ctx, r); report != nil || !errors.Is(err, kind) || !strings.Contains(err.Error(), text) {
			f.T.Errorf("dry run %t: %+v, %v; expected %v with %q", r.DryRun, report, err, kind, text)
		}
	}
	if now := f.Vault.View().Size(); now != size {
		f.T.Errorf("the refused request wrote %d records", now-size)
	}
}

func (f *fixture) setClass(c retention.Class) {
	f.T.Helper()
	f.SetClass(c)
}

func TestDestroyVersion(t *testing.T) {
	for _, size := range []int{20, 3000} {
		for _, class := range []string{"", "plain", "secret"} {
			t.Run(fmt.Sprintf("%d bytes in %q", size, class), func(t *testing.T) {
				f := newFixture(t)
				if class != "" {
					f.Class(class, "none", retention.Governance, class == "secret")
				}
				f.put("kept/a", text("kept/a", 100), class, "")
				f.put("gone/p", text("gone/p", size), class, "")
				f.put("kept/b", text("kept/b", 100), class, "")
				report := f.destroy(destruction("gone/p"))
				if report.Current != 1 || !strings.Contains(strings.Join(notice.Texts(report.Shred.Pending), " "), "backups") {
					t.Errorf("the report is %+v, with %+v", report, report.Shred)
				}
				f.sound()
				f.refuses(destruction("gone/p"), base.ErrNotFound, "has erased it already")
				f.Reopen()
				f.sound()
			})
		}
	}
}

func TestDestructionTakesNothingElseThatIsDue(t *testing.T) {
	f := newFixture(t)
	f.setClass(retention.Class{Name: "plain", Mode: retention.Governance, PruneAfter: retention.Period{Seconds: 60}})
	f.Put("old", text("the old version", 100), "plain", "")
	f.put("old", text("old", 100), "plain", "")
	f.put("gone/p", text("gone/p", 100), "plain", "")
	f.Clock.Pass(day)
	if report := f.destroy(destruction("gone/p")); report.Disposed[0].Moved != 2 {
		t.Errorf("the report is %+v, expected that both versions of the other key are moved", report)
	}
	if report := f.dispose(false); len(report.Disposed) != 1 {
		t.Errorf("the next disposal reports %+v, expected the copy of the old version", report)
	}
	f.sound()
}

func TestDestructionIsRefused(t *testing.T) {
	by, key := retentiontest.By, retention.Scope{Kind: retention.OfKey, Value: "k"}
	for name, c := range map[string]struct {
		protect func(f *fixture) error
		says    string
	}{
		"hold": {says: "legal hold", protect: func(f *fixture) error { f.hold(retention.OfKey, "k"); return nil }},
		"extension": {says: "keeps key", protect: func(f *fixture) error {
			_, err := retentionadmin.New(f.Vault).Extend(ctx, key, f.Clock.Now().Add(day), by)
			return err
		}},
		"compliance": {says: "compliance mode", protect: func(f *fixture) error { f.Class("c", "1y", retention.Compliance, false); return nil }},
		"lock in governance mode": {says: "lock", protect: func(f *fixture) error {
			tx := &vault.Tx{}
			err := retentionadmin.Lock(tx, retention.VersionScope([]byte("k"), 1), retention.Lock{Mode: retention.Governance, Until: f.Clock.Now().Add(day)})
			_, failed := f.Vault.Commit(ctx, tx)
			return errors.Join(err, failed)
		}},
		"officers": {says: "not among the officers", protect: func(f *fixture) error {
			f.setClass(retention.Class{Name: "c", Keep: retention.Period{Months: 1}, Mode: retention.Governance, Officers: []string{"carol"}})
			return nil
		}},
		"equal bytes": {says: `version "twin@1"`, protect: func(f *fixture) error { f.put("twin", f.values["k"], "c", ""); return nil }},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.Class("c", "none", retention.Governance, false)
			f.put("free", text("free", 100), "c", "")
			f.put("k", text("k", 100), "c", "")
			f.Must(c.protect(f))
			r := destruction("k", "free")
			r.Override = true
			f.refuses(r, base.ErrDenied, c.says)
			f.sound()
		})
	}
}

func TestDestructionOfWhatIsNoValue(t *testing.T) {
	f := newFixture(t)
	f.put("empty", nil, "", "")
	f.put("fact", []byte(`{"v":1}`), "", "")
	f.refuses(destruction("absent"), base.ErrNotFound, "absent")
	f.refuses(destruction("empty"), base.ErrDenied, "it is empty")
	f.refuses(destruction("fact"), base.ErrDenied, "own records")
	f.refuses(destruction(""), base.ErrInvalid, "expected a key")
	f.sound()
}

func TestDestructionOverridesAGovernancePeriodWithAnApproval(t *testing.T) {
	f := newFixture(t)
	f.Class("c", "1y", retention.Governance, false)
	f.put("gone/p", text("gone/p", 100), "c", "")
	f.put("kept", text("kept", 100), "c", "")
	r := destruction("gone/p")
	f.refuses(r, base.ErrDenied, "requires an override")
	approvals := disposal.RetentionOf(f.Vault)
	_, err := approvals.SetApprovers(ctx, retention.Approvers{Actions: []retention.ActionKind{retention.ActionOverride}, Actors: []string{"carol"}}, retentiontest.By)
	f.Must(err)
	r.Override = true
	_, err = approvals.Dispose(ctx, r)
	_, target, asks := strings.Cut(fmt.Sprint(err), retain.ApproveCommand+"shred ")
	if !asks {
		t.Fatalf("without an approval: %v", err)
	}
	_, err = approvals.Approve(ctx, retention.Action{Kind: retention.ActionShred, Target: target}, f.Clock.Now().Add(time.Hour), retention.Change{Actor: "carol"})
	f.Must(err)
	f.destroy(r)
	f.sound()
}

// The destroyed version has the same bytes as the new one, and must not keep their block.
func TestDestroyedBytesCanBeStoredAndFreedAgain(t *testing.T) {
	f := newFixture(t)
	f.setClass(retention.Class{Name: "c", Keep: retention.Period{Seconds: 86400}, Mode: retention.Governance, FreeExpired: true})
	value := text("gone/p", 100)
	f.put("gone/p", value, "c", "")
	r := destruction("gone/p")
	r.Override = true
	f.destroy(r)
	f.Put("gone/again", value, "c", "")
	if got, err := retentiontest.Get(f.Vault.View(), "gone/again"); err != nil || !bytes.Equal(got, value) || f.mismatch() != nil {
		t.Fatalf("the new version gives %q, %v; the old one %v", got, err, f.mismatch())
	}
	f.values["gone/again"] = value
	f.Clock.Pass(2 * day)
	f.dispose(false)
	f.sound()
}

// The plan is only a proposal, so the rule must refuse each of these by itself.
func TestRuleJudgesADestruction(t *testing.T) {
	for says, c := range map[string]struct {
		class, key, reason string
		withBlock          bool
	}{
		"compliance mode":             {class: "firm", key: "k", reason: "r", withBlock: true},
		"requires an override":        {class: "soft", key: "k", reason: "r", withBlock: true},
		"write-once":                  {class: "free", key: "once/k", reason: "r", withBlock: true},
		"requires a reason":           {class: "free", key: "k", withBlock: true},
		"none of the disposed blocks": {class: "free", key: "k", reason: "r"},
	} {
		f := newFixture(t)
		f.Class("firm", "1y", retention.Compliance, false)
		f.Class("soft", "1y", retention.Governance, false)
		f.setClass(retention.Class{Name: "free", Mode: retention.Governance, FreeExpired: true})
		policy, number := f.Vault.Policy()
		policy.AddOnce("once/")
		_, err := f.Vault.SetPolicy(ctx, policy, number)
		f.Must(err)
		seq := f.Put(c.key, text(c.key, 100), c.class, "")
		f.Must(f.Vault.SealBlocks(ctx, []string{c.class}))
		tx := &vault.Tx{}
		tx.AllowFacts()
		tx.In(record.SpaceSystem)
		note, _ := retain.Note{Reason: c.reason}.Encode()
		tx.Put([]byte(retain.DisposalKey), vault.Bytes(note), vault.PutOptions{})
		tx.Put(fmt.Appendf(nil, "%s%d/version:%s@1", retain.DestroyPrefix, seq, c.key), vault.Bytes(nil), vault.PutOptions{})
		if c.withBlock {
			blocks := f.Vault.View().BlockList()
			sealed, err := blocks.Numbered(c.class, 0)
			blocks.Close()
			stub, failed := f.Vault.Ledger().Blocks.StubOf(sealed.Block)
			f.Must(errors.Join(err, failed))
			disposal := retain.Disposal{Record: sealed.Seq, From: seq, To: seq, Table: stub.Table}
			tx.Put([]byte(retain.DisposeKey(sealed.ID)), vault.Bytes(disposal.Encode()), vault.PutOptions{})
		}
		if _, err := f.Vault.Commit(ctx, tx); !errors.Is(err, base.ErrDenied) || !strings.Contains(err.Error(), says) {
			t.Errorf("%v, expected a refusal with %q", err, says)
		}
	}
}

// After a crash, either the version is gone from the disk, or all values are intact and the request can be repeated.
func TestCrashDuringDestruction(t *testing.T) {
	tally.FromCI(t)
	f := newFixture(t)
	f.put("kept", text("kept", 100), "", "")
	f.put("gone/p", text("gone/p", 100), "", "")
	f.Must(f.Store.Close())
	f.Disk.(*fsx.Mem).Record()
	f.open().destroy(destruction("gone/p"))
	f.Disk.(*fsx.Mem).Mark("destroyed")
	f.Must(f.Store.Close())
	eachCrash(t, f, 100, func(g *fixture, acknowledged bool) error {
		if got, err := retentiontest.Get(g.open().Vault.View(), "gone/p"); err == nil && !acknowledged && bytes.Equal(got, g.values["gone/p"]) {
			g.destroy(destruction("gone/p"))
		}
		return g.unsound()
	})
}

// A bound value that names no class is in a block of the default class, among values for which no move would pay.
func TestExpiredClearTextIsFreedFromAnOpenClass(t *testing.T) {
	f := newFixture(t)
	c := retention.Class{Name: "plain", Keep: retention.Period{Seconds: 32 * 86400}, Mode: retention.Compliance}
	f.setClass(c)
	_, err := retentionadmin.New(f.Vault).Bind(ctx, retention.Binding{Class: "plain", Scope: retention.Scope{Kind: retention.OfPrefix, Value: "gone/"}}, retentiontest.By)
	f.Must(err)
	f.put("kept", text("kept", 500), "", "")
	tx := &vault.Tx{}
	for _, key := range []string{"gone/p", "other"} {
		f.values[key] = text(key, 50)
		tx.Put([]byte(key), vault.Bytes(f.values[key]), vault.PutOptions{})
	}
	_, err = f.Vault.Commit(ctx, tx)
	f.Must(err)
	disposes := func() bool { return len(f.dispose(false).Disposed) > 0 }
	if f.Clock.Pass(32 * day); disposes() {
		t.Fatal("a class that has not opted in lost a value")
	}
	c.FreeExpired = true
	if f.setClass(c); disposes() {
		t.Fatal("the value was moved out at once, although its neighbours may be about to expire")
	}
	if f.Clock.Pass(day); !disposes() { // the memo of the last disposal must not delay it
		t.Fatal("the value has outlived its period by a 32nd")
	}
	f.sound()
	if policy, _ := f.Vault.Policy(); !slices.Contains(policy.Features, retain.RecordsFeature) {
		t.Errorf("the policy has only %q", policy.Features)
	}
}

func TestNoncurrentDaysEndAtMidnight(t *testing.T) {
	f := newFixture(t) // it is noon
	tx := &vault.Tx{}
	f.Must(retentionadmin.SetPruneRules(tx, []retention.PruneRule{{After: retention.Period{Seconds: 2 * 86400}}}))
	_, err := f.Vault.Commit(ctx, tx)
	f.Must(err)
	f.Put("k", text("gone/p", 3000), "", "")
	f.put("k", text("k", 3000), "", "")
	f.Clock.Pass(2*day + 12*time.Hour - time.Second)
	if report := f.dispose(false); len(report.Disposed) > 0 {
		t.Fatalf("before midnight, the disposal reports %+v", report)
	}
	f.Clock.Pass(time.Second)
	f.dispose(false)
	f.sound()
}
