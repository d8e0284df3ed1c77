package archive_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"testing"
	"time"

	"graven/internal/copy/archive"
	"graven/internal/copy/backup"
	"graven/internal/engine/base"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/testkit/archivetest"
	"graven/internal/testkit/tally"
)

// These tests are about protection that the ledger does not ask for, or no longer does.

func (f *fixture) override(class, keep string, mode retention.Mode) {
	f.T.Helper()
	period, err := retention.ParsePeriod(keep)
	f.Must(err)
	change := by
	change.Override = true
	f.changed(retentionadmin.New(f.Vault).SetClass(ctx, retention.Class{Name: class, Keep: period, Mode: mode}, change))
}

func (f *fixture) held() []archivetest.Version {
	return f.versions(func(v *archivetest.Version) bool { return v.Lock.Hold })
}

func TestALockIsNeverShortened(t *testing.T) {
	for _, source := range []string{"ledger", "owner", "default"} {
		t.Run(source, func(t *testing.T) {
			f := newFixture(t)
			long := archive.Lock{Mode: retention.Governance, Until: f.Clock.Now().AddDate(10, 0, 0)}
			f.put("scan", "", 9000)
			switch source {
			case "ledger":
				f.Class("main", "10y", retention.Governance, false)
				f.backup()
			case "owner":
				f.Class("main", "1d", retention.Governance, false)
				f.backup()
				f.Must(f.bucket.Retain(ctx, f.holding("scan")[0].Object, long, false))
			case "default":
				f.bucket.Settings = archive.Locking{Mode: retention.Governance, Years: 10}
			}
			f.override("main", "2d", retention.Compliance)
			for range 2 {
				f.backup()
				f.expectLock("during the period, the block", f.lockOf("scan"), archive.Lock{Mode: retention.Compliance, Until: f.Clock.Now().Add(2 * day), Hold: true})
			}
			f.Clock.Pass(4 * day)
			f.backup()
			f.expectLock("after the period, the block", f.lockOf("scan"), long)
			f.mustRestore(f.bucket)
		})
	}
}

func TestTheBucketsDefaultIsNeverWeakened(t *testing.T) {
	tally.FromCI(t)
	modes := []retention.Mode{retention.Governance, retention.Compliance}
	for i := range 16 {
		bucketMode, classMode, days, continuous := modes[i&1], modes[i>>1&1], []int{30, 900}[i>>2&1], i >= 8
		t.Run(fmt.Sprintf("%s for %d days, class in %s, continuous %v", bucketMode, days, classMode, continuous), func(t *testing.T) {
			f := newFixture(t)
			f.bucket.Settings = archive.Locking{Mode: bucketMode, Days: days}
			f.Class("main", "1y", classMode, false)
			backup := func() { f.backup() }
			if continuous {
				w := f.follow(archive.FollowOptions{})
				defer w.Close()
				backup = w.round
			}
			for round := range 3 {
				f.put(fmt.Sprint("scan", round), "", 9000)
				backup()
			}
			for _, v := range f.under("") {
				short := v.Lock.Until.Before(v.Written.AddDate(0, 0, days))
				if short && !v.Lock.Hold || bucketMode == retention.Compliance && (short || v.Lock.Mode != bucketMode) {
					t.Errorf("%s has the lock %+v", v.Key, v.Lock)
				}
			}
			lock := f.lockOf("scan0")
			short := lock.Until.Before(f.Clock.Now().AddDate(1, 0, 0))
			if short && !lock.Hold || classMode == retention.Compliance && (short || lock.Mode != classMode) {
				t.Errorf("the block has the lock %+v", lock)
			}
		})
	}
}

// withAMatter returns an archive with holds, and a vault that has just released them.
func withAMatter(t *testing.T, before func(*fixture)) *fixture {
	f := newFixture(t)
	f.put("scan", "", 9000)
	f.backup()
	before(f)
	f.changed(retentionadmin.New(f.Vault).PlaceHold(ctx, "case", retention.Scope{Kind: retention.OfKey, Value: "scan"}, by))
	f.backup()
	f.changed(retentionadmin.New(f.Vault).ReleaseHold(ctx, "case", nil, by))
	return f
}

func TestAnEarlierHoldOfTheOwnerStays(t *testing.T) {
	f := withAMatter(t, func(f *fixture) { f.Must(f.bucket.Hold(ctx, f.holding("scan")[0].Object, true)) })
	if f.backup(); len(f.held()) != 1 || !f.lockOf("scan").Hold {
		t.Errorf("%d versions are held, and the block has %+v", len(f.held()), f.lockOf("scan"))
	}
}

func TestALaterHoldOfTheOwnerStays(t *testing.T) {
	for _, release020 := range []bool{false, true} {
		f := withAMatter(t, func(*fixture) {})
		f.backup()
		for _, v := range f.under("releasing.txt") {
			if release020 { // it writes the same index, but not this object
				f.Must(f.bucket.Delete(ctx, v.Object))
			}
		}
		f.bucket.Each(func(v *archivetest.Version) { v.Lock.Hold = true })
		placed := len(f.held())
		f.backup()
		f.put("later", "", 10)
		if f.backup(); len(f.held()) != placed {
			t.Errorf("%d of the owner's %d holds are left", len(f.held()), placed)
		}
	}
}

func TestAnInterruptedReleaseIsFinished(t *testing.T) {
	f := withAMatter(t, func(*fixture) {})
	begun := f.bucket
	for n := 0; ; n++ {
		hook, failed := failFrom(n)
		f.bucket = begun.Clone()
		f.bucket.After = hook
		if _, err := f.tryBackup(backup.Options{}); !*failed {
			if err != nil || n < 10 {
				t.Fatalf("after %d changes: %v", n, err)
			}
			return
		}
		if f.bucket.After = nil; n%2 == 1 {
			f.put("later", "", 10)
		}
		if f.backup(); len(f.held()) > 0 {
			t.Fatalf("change %d: %s is still held", n, f.held()[0].Key)
		}
	}
}

func TestARefusedReleaseIsTriedAgain(t *testing.T) {
	f := withAMatter(t, func(*fixture) {})
	f.bucket.Before = func(request, _ string) error {
		if request == "Hold" {
			return base.ErrDenied
		}
		return nil
	}
	if _, err := f.tryBackup(backup.Options{}); !errors.Is(err, archive.ErrNotLocked) {
		t.Fatalf("without permission: %v", err)
	}
	f.bucket.Before = nil
	f.Clock.Pass(time.Hour)
	f.changed(retentionadmin.New(f.Vault).PlaceHold(ctx, "again", retention.Scope{Kind: retention.OfKey, Value: "scan"}, by))
	if f.backup(); !f.lockOf("scan").Hold {
		t.Error("the earlier release has ended the hold of a new matter")
	}
	f.changed(retentionadmin.New(f.Vault).ReleaseHold(ctx, "again", nil, by))
	if f.backup(); len(f.held()) > 0 {
		t.Errorf("%s is still held", f.held()[0].Key)
	}
}

func TestReplacedObjectsGetTheirLocksBack(t *testing.T) {
	for class, settings := range map[retention.Mode]archive.Locking{
		retention.Compliance: {Mode: retention.Governance, Days: 40}, retention.Governance: {Mode: retention.Compliance, Days: 2},
	} {
		f := newFixture(t)
		f.bucket.Settings = settings
		f.Class("main", map[retention.Mode]string{retention.Compliance: "2d", retention.Governance: "40d"}[class], class, false)
		for i := range 3 {
			f.put(fmt.Sprint(i), "", 10)
			f.backup()
		}
		first, want := f.under("index/")[0].Key, archive.Lock{Mode: retention.Governance, Until: f.Clock.Now().Add(40 * day)}
		f.Clock.Pass(4 * day)
		if !f.under("index/")[0].Lock.Hold {
			t.Errorf("%s: the first index has lost its hold", class)
		}
		f.backup()
		f.expectLock("the first index", f.under("index/")[0].Lock, want)
		f.expectLock("the first checkpoint", f.under("checkpoint")[0].Lock, want)
		f.bucket.Settings = archive.Locking{}
		for i := range 9 {
			f.Clock.Pass(15 * day)
			f.put(fmt.Sprint("later", i), "", 10)
			f.backup()
		}
		if f.under("index/")[0].Key == first || len(f.under("owed/")) > 0 || len(f.held()) > 0 {
			t.Errorf("%s: %s, %d reminders and %d holds are left", class, f.under("index/")[0].Key, len(f.under("owed/")), len(f.held()))
		}
	}
}

func TestTheOwnersHoldStandsInForNothing(t *testing.T) {
	f := newFixture(t)
	f.Class("main", "10y", retention.Governance, false)
	f.put("scan", "", 9000)
	f.backup()
	block := f.holding("scan")[0]
	f.Must(f.bucket.Hold(ctx, block.Object, true))
	f.override("main", "2d", retention.Compliance)
	if _, err := f.tryBackup(backup.Options{}); !errors.Is(err, archive.ErrNotLocked) {
		t.Errorf("under the owner's hold: %v", err)
	}
	f.Must(f.bucket.Hold(ctx, block.Object, false))
	f.expectLock("without the owner's hold, the block", f.lockOf("scan"), block.Lock)
	f.backup()
	f.expectLock("after the next backup, the block", f.lockOf("scan"), archive.Lock{Mode: retention.Compliance, Until: f.Clock.Now().Add(2 * day), Hold: true})
}

// noHolds is a bucket for credentials without s3:PutObjectLegalHold.
type noHolds struct{ archive.Bucket }

func (b noHolds) Hold(context.Context, archive.Object, bool) error { return base.ErrDenied }

func (b noHolds) Put(ctx context.Context, key string, body io.Reader, o archive.PutOptions) (archive.Object, error) {
	if o.Lock.Hold {
		return archive.Object{}, base.ErrDenied
	}
	return b.Bucket.Put(ctx, key, body, o)
}

func TestWithoutTheRightToHoldTheDataIsArchived(t *testing.T) {
	f := newFixture(t)
	f.bucket.Settings = archive.Locking{Mode: retention.Governance, Years: 10}
	f.Class("main", "2d", retention.Compliance, false)
	f.put("scan", "", 9000)
	limited := archive.New(noHolds{f.bucket}, place, archive.Options{Now: f.Clock.Now})
	vaults, err := limited.Begin(ctx, []string{"main"}, map[string]string{"main": f.Vault.ID().String()})
	f.Must(err)
	if _, err := vaults["main"].Backup(ctx, archive.Source(f.Vault), backup.Options{}); !errors.Is(err, archive.ErrNotLocked) {
		t.Fatalf("without the right: %v", err)
	}
	f.mustRestore(f.bucket)
	f.expectLock("without the right, the block", f.lockOf("scan"), f.bucket.Settings.Default(f.Clock.Now()))
	f.backup()
	f.expectLock("with it, the block", f.lockOf("scan"), archive.Lock{Mode: retention.Compliance, Until: f.Clock.Now().Add(2 * day), Hold: true})
}

func TestBoundValuesAreLockedByTheirClass(t *testing.T) {
	f := newFixture(t)
	f.Class("trades", "1y", retention.Compliance, false)
	f.put("t/before", "", 9000)
	f.changed(retentionadmin.New(f.Vault).Bind(ctx, retention.Binding{Class: "trades", Scope: retention.Scope{Kind: retention.OfPrefix, Value: "t/"}}, by))
	f.backup()
	f.put("t/refiled", "", 9000)
	f.put("t/in the default class", "main", 9000)
	f.backup()
	f.expectLock("a value from before the binding", f.lockOf("t/before"), archive.Lock{})
	for _, key := range []string{"t/refiled", "t/in the default class"} {
		f.expectLock(key, f.lockOf(key), archive.Lock{Mode: retention.Compliance, Until: f.Clock.Now().AddDate(1, 0, 0)})
	}
}
