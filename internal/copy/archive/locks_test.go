package archive_test

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"regexp"
	"testing"
	"time"

	"graven/internal/copy/archive"
	"graven/internal/copy/backup"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/disposal"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/testkit/archivetest"
)

// expectLock allows a date to be a day later than the ledger's, as that of a piece or a log file is.
func (f *fixture) expectLock(what string, got, want archive.Lock) {
	f.T.Helper()
	if late := got.Until.Sub(want.Until); got.Mode != want.Mode || got.Hold != want.Hold || late < 0 || late > day {
		f.T.Errorf("%s has the lock %+v, expected %+v", what, got, want)
	}
}

// expectShared checks the log and the newest index.
func (f *fixture) expectShared(want archive.Lock) {
	f.T.Helper()
	indexes := f.under("index/")
	f.expectLock("the first log file", f.under("log/")[0].Lock, want)
	f.expectLock("the index", indexes[len(indexes)-1].Lock, want)
}

func TestLocksFollowTheLedger(t *testing.T) {
	f := newFixture(t)
	start, rules := f.Clock.Now(), disposal.RetentionOf(f.Vault)
	inYears := func(mode retention.Mode, years int) archive.Lock {
		return archive.Lock{Mode: mode, Until: start.AddDate(years, 0, 0)}
	}
	held := func(l archive.Lock) archive.Lock { l.Hold = true; return l }
	f.Class("trades", "2y", retention.Governance, false)
	f.Class("scratch", "none", retention.Governance, false)
	f.fill("t", "trades")
	f.fill("s", "scratch")
	f.backup()
	for _, key := range []string{"t0", "t13", "tlarge"} {
		f.expectLock(key, f.lockOf(key), inYears(retention.Governance, 2))
	}
	f.expectLock("a block without a period", f.lockOf("s0"), archive.Lock{})
	f.expectShared(inYears(retention.Governance, 2))

	f.Class("trades", "3y", retention.Governance, false)
	f.backup()
	f.expectLock("after a longer period, t0", f.lockOf("t0"), inYears(retention.Governance, 3))

	// An extension cannot be undone, and ends before the period in governance mode here.
	f.changed(rules.Extend(ctx, retention.Scope{Kind: retention.OfKey, Value: "s0"}, start.AddDate(1, 0, 0), by))
	f.backup()
	f.expectLock("after an extension, s0", f.lockOf("s0"), inYears(retention.Compliance, 1))
	f.expectLock("another block", f.lockOf("slarge"), archive.Lock{})
	f.expectShared(held(inYears(retention.Compliance, 1)))

	f.Class("trades", "3y", retention.Compliance, false)
	f.backup()
	f.expectLock("in compliance mode, t0", f.lockOf("t0"), inYears(retention.Compliance, 3))
	f.expectShared(inYears(retention.Compliance, 3))

	f.changed(rules.PlaceHold(ctx, "case", retention.Scope{Kind: retention.OfKey, Value: "slarge"}, by))
	f.backup()
	f.put("later", "scratch", 10)
	f.backup()
	f.expectLock("under a hold, slarge", f.lockOf("slarge"), held(archive.Lock{}))
	f.expectLock("without a hold, tlarge", f.lockOf("tlarge"), inYears(retention.Compliance, 3))
	f.expectShared(held(inYears(retention.Compliance, 3)))

	f.Must(f.bucket.Hold(ctx, f.holding("tlarge")[0].Object, true)) // by someone else
	f.changed(rules.ReleaseHold(ctx, "case", nil, by))
	_, err := f.tryBackup(backup.Options{Verify: true})
	f.Must(err)
	if still := f.versions(func(v *archivetest.Version) bool { return v.Lock.Hold }); len(still) != 1 || !f.lockOf("tlarge").Hold {
		t.Errorf("after the release, %d versions are held", len(still))
	}

	// The log is needed for as long as the newest value, and a block keeps its dates when it is sealed.
	f.Clock.Pass(10 * day)
	f.changed(rules.Extend(ctx, retention.Scope{Kind: retention.OfKey, Value: "later"}, start.AddDate(2, 0, 0), by))
	f.backup()
	f.put("t99", "trades", 10)
	f.fill("z", "scratch")
	f.backup()
	f.expectShared(archive.Lock{Mode: retention.Compliance, Until: start.Add(10*day).AddDate(3, 0, 0)})
	f.expectLock("an old block", f.lockOf("t0"), inYears(retention.Compliance, 3))
	f.expectLock("a block that was sealed", f.lockOf("later"), inYears(retention.Compliance, 2))
}

func TestLocksOfSingleVersions(t *testing.T) {
	f := newFixture(t)
	f.Class("main", "none", retention.Governance, false)
	f.put("a", "", 9000)
	f.put("b", "", 9000)
	f.backup()
	version, lock := retention.VersionScope([]byte("a"), 1), retention.Lock{Mode: retention.Governance, Until: f.Clock.Now().Add(year)}
	for _, held := range []bool{true, false} {
		tx := &vault.Tx{}
		f.Must(errors.Join(retentionadmin.Lock(tx, version, lock), retentionadmin.Hold(tx, version, held)))
		_, err := f.Vault.Commit(ctx, tx)
		f.Must(err)
		f.backup()
		f.expectLock("the version", f.lockOf("a"), archive.Lock{Mode: lock.Mode, Until: lock.Until, Hold: held})
		f.expectLock("another key", f.lockOf("b"), archive.Lock{})
	}
}

func TestPeriodsWithoutAnEnd(t *testing.T) {
	f := newFixture(t)
	start, rules := f.Clock.Now(), disposal.RetentionOf(f.Vault)
	f.Class("deeds", "unlimited", retention.Governance, false)
	f.changed(rules.SetClass(ctx, retention.Class{Name: "accounts", Keep: retention.Period{Months: 12}, FromEvent: true, Mode: retention.Governance}, by))
	f.put("deed", "deeds", 9000)
	f.put("account", "accounts", 9000)
	f.backup()
	f.expectLock("an unlimited period", f.lockOf("deed"), archive.Lock{Mode: retention.Governance, Until: start.AddDate(100, 0, 0)})
	f.expectLock("before the event", f.lockOf("account"), archive.Lock{Mode: retention.Governance, Until: start.AddDate(1, 0, 0), Hold: true})
	f.Clock.Pass(5 * day)
	f.changed(rules.Event(ctx, retention.Scope{Kind: retention.OfKey, Value: "account"}, by))
	f.backup()
	f.expectLock("after the event", f.lockOf("account"), archive.Lock{Mode: retention.Governance, Until: start.AddDate(1, 0, 5)})
}

func TestLocksThatFail(t *testing.T) {
	f := newFixture(t)
	f.put("large", "", 9000)
	f.backup()
	f.Class("main", "1y", retention.Compliance, false)
	want := archive.Lock{Mode: retention.Compliance, Until: f.Clock.Now().AddDate(1, 0, 0)}
	f.bucket.Before = func(request, _ string) error {
		if request == "Retain" {
			return fmt.Errorf("%w: no permission", base.ErrDenied)
		}
		return nil
	}
	if _, err := f.tryBackup(backup.Options{}); !errors.Is(err, archive.ErrNotLocked) {
		t.Errorf("without permission: %v", err)
	}
	f.mustRestore(f.bucket)

	f.bucket.Before = nil
	longer := archive.Lock{Mode: retention.Compliance, Until: want.Until.Add(year)} // as the default of a bucket
	f.Must(f.bucket.Retain(ctx, f.under("README.txt")[0].Object, longer, false))
	f.backup()
	f.expectLock("after the next backup, the block", f.lockOf("large"), want)

	f.bucket.Each(func(v *archivetest.Version) { v.Lock = archive.Lock{} })
	_, err := f.tryBackup(backup.Options{Verify: true})
	f.Must(err)
	f.expectLock("after a verification, the block", f.lockOf("large"), want)

	f.bucket = archivetest.New(f.Clock.Now)
	f.bucket.Plain = true
	if _, err := f.tryBackup(backup.Options{}); !errors.Is(err, archive.ErrNotLocked) {
		t.Errorf("without Object Lock: %v", err)
	}
	f.mustRestore(f.bucket)
}

func TestDisposalReachesTheBucket(t *testing.T) {
	f := newFixture(t)
	f.Class("trades", "6y", retention.Compliance, false)
	f.Class("visits", "1h", retention.Compliance, false)
	f.put("trade", "trades", 10)
	f.put("visit", "visits", 100)
	f.put("large", "visits", 9000)
	f.backup()
	f.changed(retentionadmin.New(f.Vault).SetClass(ctx, retention.Class{Name: "visits", Keep: retention.Period{Seconds: 3600}, Mode: retention.Compliance, Closed: true}, by))
	f.Clock.Pass(2 * time.Hour)
	if r, err := disposal.RetentionOf(f.Vault).Dispose(ctx, retention.DisposeRequest{Change: by}); err != nil || len(r.Disposed) != 2 {
		t.Fatalf("%+v, %v", r, err)
	}
	delete(f.values, "visit")
	delete(f.values, "large")
	f.backup()
	if left := append(f.holding("visit"), f.holding("large")...); len(left) > 0 {
		t.Errorf("%s still holds a value", left[0].Key)
	}
	states := regexp.MustCompile(`"state":"([^"]+)"`).FindAllSubmatch(f.under("index/")[0].Data, -1)
	for _, m := range states {
		if state, _ := base64.StdEncoding.DecodeString(string(m[1])); bytes.Contains(state, []byte("t>")) && bytes.Contains(state, []byte("visit")) {
			t.Errorf("the first index holds the end of a value: %q", state)
		}
	}
	if len(states) < 3 {
		t.Errorf("the first index has %d states", len(states))
	}
	f.mustRestore(f.raided())
}

func TestOldBackupsAreDeleted(t *testing.T) {
	f := newFixture(t)
	var sizes []uint64
	for i := range 5 {
		f.Clock.Pass(10 * day)
		f.fill(fmt.Sprint(i, "/"), "")
		sizes = append(sizes, f.backup().Size)
	}
	if n := len(f.under("index/")); n != 3 || len(f.under("checkpoint")) != 3 || len(f.under("pieces/log/log-0000000000000030")) > 0 {
		t.Errorf("%d indexes are left, expected those of 0, 10 and 20 days ago", n)
	}
	if size, err := f.restore(f.bucket, f.Clock.Now().Add(-14*day)); size != sizes[2] {
		t.Errorf("the backup of two weeks ago has size %d, expected %d: %v", size, sizes[2], err)
	}
	f.mustRestore(f.bucket)
}

func TestPostponedDeletions(t *testing.T) {
	f := newFixture(t)
	f.Class("visits", "1h", retention.Compliance, false)
	f.put("large", "visits", 9000)
	f.backup()
	f.changed(retentionadmin.New(f.Vault).SetClass(ctx, retention.Class{Name: "visits", Keep: retention.Period{Seconds: 3600}, Mode: retention.Compliance, Closed: true}, by))
	f.Clock.Pass(2 * time.Hour)
	_, err := disposal.RetentionOf(f.Vault).Dispose(ctx, retention.DisposeRequest{Change: by})
	f.Must(err)
	f.settle()
	vaults, err := archive.New(f.bucket, place, archive.Options{Now: f.Clock.Now}).Begin(ctx, []string{"main"}, map[string]string{"main": ""})
	f.Must(err)
	for _, keep := range []bool{true, true, false} {
		vaults["main"].KeepEarlier = func() bool { return keep }
		_, err = vaults["main"].Backup(ctx, archive.Source(f.Vault), backup.Options{})
		f.Must(err)
		if left := len(f.holding("large")); (left > 0) != keep {
			t.Errorf("with KeepEarlier %v, %d objects hold the disposed value", keep, left)
		}
	}
}
