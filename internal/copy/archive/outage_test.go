package archive_test

import (
	"errors"
	"fmt"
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

// failFrom returns a hook that lets n requests pass, and reports whether it has failed one.
func failFrom(n int) (hook func(_, _ string) error, failed *bool) {
	failed = new(bool)
	return func(_, _ string) error {
		if n--; n >= 0 {
			return nil
		}
		*failed = true
		return fmt.Errorf("%w: the test has cut the connection", archive.ErrUnavailable)
	}, failed
}

func isOutage(err error) bool {
	return errors.Is(err, base.ErrUnavailable) && !errors.Is(err, base.ErrDamaged)
}

// TestOutageDuringABackup cuts a backup off at each request, before and after the bucket has carried it out. The bucket
// must hold one of the two backups under its locks, and the next backup must finish the work.
func TestOutageDuringABackup(t *testing.T) {
	f := newFixture(t)
	f.Class("main", "1y", retention.Compliance, false)
	f.put("a", "", 2000)
	earlier := f.backup().Size
	f.Class("main", "2y", retention.Compliance, false)
	f.fill("b", "")
	f.changed(retentionadmin.New(f.Vault).PlaceHold(ctx, "case", retention.Scope{Kind: retention.OfKey, Value: "a"}, by))
	begun, cases := f.bucket, 0
	for _, lostReply := range []bool{false, true} {
		for n := 0; ; n += tally.Cases(9, 1, 1) {
			hook, failed := failFrom(n)
			if f.bucket = begun.Clone(); lostReply {
				f.bucket.After = hook
			} else {
				f.bucket.Before = hook
			}
			_, err := f.tryBackup(backup.Options{})
			if !*failed {
				f.Must(err)
				break
			}
			if cases++; !isOutage(err) {
				t.Fatalf("request %d: the backup ends with: %v", n, err)
			}
			f.bucket.Before, f.bucket.After = nil, nil
			if size, err := f.restore(f.raided(), time.Time{}); size != earlier && size != f.Vault.View().Size() {
				t.Fatalf("request %d: restored size %d: %v", n, size, err)
			}
			f.backup()
			if len(f.holding("blarge")) != 1 || !f.lockOf("a").Hold {
				t.Fatalf("request %d: a block was uploaded twice, or lacks its hold", n)
			}
			later := f.bucket.Clone()
			later.Now = func() time.Time { return f.Clock.Now().Add(year + 300*day) }
			f.bucket = later
			f.mustRestore(f.raided())
		}
	}
	if tally.Add(t, tally.FailedCalls, cases); cases < 6 {
		t.Errorf("only %d requests failed", cases)
	}
}

func TestOutageDuringARestore(t *testing.T) {
	f := newFixture(t)
	f.fill("a", "")
	f.backup()
	f.put("b", "", 10)
	f.backup()
	f.bucket.Each(func(v *archivetest.Version) { v.Lock.Hold = true })
	f.bucket = f.raided()
	for n := 0; ; n++ {
		hook, failed := failFrom(n)
		f.bucket.Before = func(request, key string) error {
			if *failed { // a short outage must not lead to an older backup either
				return nil
			}
			return hook(request, key)
		}
		size, err := f.restore(f.bucket, time.Time{})
		if !*failed {
			if tally.Add(t, tally.FailedCalls, n); err != nil || n < 15 {
				t.Errorf("after %d requests: %v", n, err)
			}
			return
		}
		if !isOutage(err) {
			t.Fatalf("request %d: restored size %d: %v", n, size, err)
		}
	}
}
