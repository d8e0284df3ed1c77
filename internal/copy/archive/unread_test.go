package archive_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"graven/internal/copy/archive"
	"graven/internal/copy/backup"
	"graven/internal/engine/base"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/disposal"
	"graven/internal/maintenance/evict"
	"graven/internal/maintenance/retentionadmin"
)

func (f *fixture) holdKey(key string) {
	f.changed(retentionadmin.New(f.Vault).PlaceHold(ctx, "case", retention.Scope{Kind: retention.OfKey, Value: key}, by))
}

func (f *fixture) backupLacks(permission string, o backup.Options) {
	f.T.Helper()
	if _, err := f.tryBackup(o); !errors.Is(err, archive.ErrNotLocked) || !strings.Contains(err.Error(), permission) {
		f.T.Errorf("without %s: %v", permission, err)
	}
}

// evictAll backs up, and evicts what it may.
func (f *fixture) evictAll(unlocked bool) (int, error) {
	vaults, err := f.archive().Begin(ctx, []string{"main"}, map[string]string{"main": f.Vault.ID().String()})
	f.Must(err)
	_, err = vaults["main"].Backup(ctx, archive.Source(f.Vault), backup.Options{})
	f.Must(err)
	e, err := evict.New(f.Vault)
	f.Must(err)
	r, err := e.Run(ctx, evict.Options{AllowUnlocked: unlocked, Locate: func(ctx context.Context, id record.ID) (b evict.Copy, err error) {
		b.Location, b.LockedUntil, b.Held, err = vaults["main"].Locate(ctx, id)
		return b, err
	}})
	return r.Evicted, err
}

func TestUnreadHoldIsNotReleased(t *testing.T) {
	f := newFixture(t)
	f.put("scan", "", 9000)
	f.backup()
	f.Must(f.bucket.Hold(ctx, f.holding("scan")[0].Object, true))
	f.bucket.HidesHolds = true
	f.holdKey("scan")
	f.backupLacks("s3:GetObjectLegalHold", backup.Options{})
	f.changed(retentionadmin.New(f.Vault).ReleaseHold(ctx, "case", nil, by))
	f.backup()
	if !f.lockOf("scan").Hold {
		t.Error("the owner's hold was released")
	}
}

func TestUnreadDateIsNotShortened(t *testing.T) {
	f := newFixture(t)
	f.Class("scans", "1y", retention.Governance, false)
	f.put("scan", "scans", 9000)
	f.backup()
	owners := archive.Lock{Mode: retention.Governance, Until: f.Clock.Now().Add(10 * year)}
	f.Must(f.bucket.Retain(ctx, f.holding("scan")[0].Object, owners, false))
	f.bucket.HidesDates = true
	f.backupLacks("s3:GetObjectRetention", backup.Options{Verify: true})
	f.Class("scans", "1y", retention.Compliance, false)
	f.backupLacks("s3:GetObjectRetention", backup.Options{})
	if got := f.lockOf("scan"); got != owners {
		t.Errorf("the owner's lock has become %+v", got)
	}
}

func TestUnreadDefaultIsNotReplaced(t *testing.T) {
	for _, years := range []int{1, 10} {
		f := newFixture(t)
		f.bucket.Settings = archive.Locking{Unread: true, Mode: retention.Governance, Years: years}
		f.Class("scans", "5y", retention.Governance, false)
		least := f.Clock.Now().AddDate(max(years, 5), 0, 0)
		f.put("scan", "scans", 9000)
		f.backup()
		for _, v := range f.under("") {
			if v.Lock.Until.Before(least) && !strings.HasSuffix(v.Key, "vaults.txt") {
				t.Errorf("with a default of %d years, %s has %+v", years, v.Key, v.Lock)
			}
		}
	}
}

func TestUnreadLockAndEviction(t *testing.T) {
	f := newFixture(t)
	f.put("scan", "", 9000)
	f.bucket.HidesDates = true
	if n, err := f.evictAll(false); n != 0 || !errors.Is(err, base.ErrDenied) {
		t.Errorf("%d blocks were evicted: %v", n, err)
	}
	if n, err := f.evictAll(true); n != 1 || err != nil {
		t.Errorf("with the lock waived, %d blocks were evicted: %v", n, err)
	}
}

func TestOnlyCopyKeepsItsHold(t *testing.T) {
	for name, end := range map[string]func(*fixture){
		"a period": func(f *fixture) { f.Class("main", "1y", retention.Governance, false) },
		"a recall": func(f *fixture) {
			_, _, err := evict.Recall(ctx, f.Vault)
			f.Must(err)
		},
	} {
		f := newFixture(t)
		f.put("scan", "", 9000)
		f.holdKey("scan")
		if n, err := f.evictAll(false); n != 1 || err != nil {
			t.Fatalf("%d blocks were evicted: %v", n, err)
		}
		f.changed(retentionadmin.New(f.Vault).ReleaseHold(ctx, "case", nil, by))
		for range 2 {
			notes := strings.Join(notice.Texts(f.backup().Notes), "\n")
			if !f.lockOf("scan").Hold || !strings.Contains(notes, "only copies") {
				t.Errorf("the only copy has %+v, and the notes are %q", f.lockOf("scan"), notes)
			}
		}
		end(f)
		f.backup()
		if f.lockOf("scan").Hold {
			t.Errorf("the hold stays after %s", name)
		}
	}
}

func (f *fixture) mustBeSuperseded(before time.Time) {
	f.T.Helper()
	if _, err := f.restore(f.bucket, before); !errors.Is(err, archive.ErrSuperseded) || errors.Is(err, base.ErrDamaged) {
		f.T.Errorf("the earlier backup: %v", err)
	}
}

func TestDisposalSupersedesABackup(t *testing.T) {
	f := newFixture(t)
	f.Class("visits", "1h", retention.Governance, false)
	f.put("small", "visits", 100)
	f.put("large", "visits", 9000)
	f.put("other", "", 9000)
	f.backup()
	before := f.Clock.Now().Add(time.Hour)
	f.changed(retentionadmin.New(f.Vault).SetClass(ctx, retention.Class{Name: "visits", Keep: retention.Period{Seconds: 3600}, Mode: retention.Governance, Closed: true}, by))
	f.Clock.Pass(2 * time.Hour)
	_, err := disposal.RetentionOf(f.Vault).Dispose(ctx, retention.DisposeRequest{Change: by})
	f.Must(err)
	f.backup()
	f.mustBeSuperseded(before)
	f.Must(f.bucket.Delete(ctx, f.holding("other")[0].Object))
	if _, err := f.restore(f.bucket, before); !errors.Is(err, base.ErrDamaged) {
		t.Errorf("a block that no disposal names is lost too: %v", err)
	}
}

func TestAgeSupersedesABackup(t *testing.T) {
	for _, indexStays := range []bool{false, true} {
		f := newFixture(t)
		f.put("first", "", 100)
		f.backup()
		f.Must(f.bucket.Hold(ctx, f.under("index/")[0].Object, indexStays))
		before := f.Clock.Now().Add(time.Hour)
		f.fill("later/", "")
		for range 2 {
			f.Clock.Pass(15 * day)
			f.backup()
		}
		f.mustBeSuperseded(before)
	}
}
