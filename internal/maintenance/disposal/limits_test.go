package disposal_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/disposal"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/testkit/retentiontest"
)

func limited(name string, days int64, encrypt bool) retention.Class {
	return retention.Class{Name: name, Mode: retention.Governance, Encrypt: encrypt, DeleteAfter: retention.Period{Seconds: days * 86400}}
}

// disposeAfter lets time pass, disposes, and checks which keys can be read.
func (f *fixture) disposeAfter(d time.Duration, readable map[string]bool) {
	f.T.Helper()
	f.Clock.Pass(d)
	report := f.dispose(false)
	for key, expected := range readable {
		if _, err := retentiontest.Get(f.Vault.View(), key); expected && err != nil || !expected && !errors.Is(err, retention.ErrErased) {
			f.T.Fatalf("%s at %v: %v; expected readable: %v; blocks that stay: %+v", key, f.Clock.Now(), err, expected, report.Kept)
		}
	}
}

func TestValuesExpireAtTheirLimit(t *testing.T) {
	for _, encrypt := range []bool{false, true} {
		t.Run(fmt.Sprint("encrypted=", encrypt), func(t *testing.T) {
			f := newFixture(t)
			c := limited("activity", 100, encrypt)
			c.Keep = oneDay
			f.SetClass(c)
			f.put("gone/p", text("gone/p", 100), "activity", "")
			f.put("held", text("held", 100), "activity", "") // under the same data key, or in the same block
			f.hold(retention.OfKey, "held")
			f.Clock.Pass(2 * day)
			f.put("gone/p", text("gone/p2", 100), "", "") // it inherits the limit
			versions, err := retentionadmin.New(f.Vault).Show(ctx, []byte("gone/p"))
			f.Must(err)
			if v := versions[0]; v.Class != "activity" || !v.Expires.Equal(v.Written.Add(100*day)) || !v.Until.Equal(v.Written.Add(day)) {
				t.Errorf("the newest version is %+v", v)
			}
			for within, groups := range map[time.Duration]int{97 * day: 0, 99 * day: 2} {
				if e, err := retentionadmin.New(f.Vault).Expiry(ctx, "", within); err != nil || len(e.Groups) != groups {
					t.Errorf("within %v expire %+v, %v", within, e, err)
				}
			}
			f.disposeAfter(100*day-time.Minute, map[string]bool{"gone/p": true, "held": true})
			f.disposeAfter(day+2*time.Minute, map[string]bool{"gone/p": false, "held": true})
			versions, err = retentionadmin.New(f.Vault).Show(ctx, []byte("gone/p"))
			if f.Must(err); versions[1].Erased == nil {
				t.Errorf("the first version stays with its held neighbour: %+v", versions[1])
			}
			f.sound()
		})
	}
}

// A data key from before the limit can have values of very different ages.
func TestLimitReachesValuesUnderAnOlderKey(t *testing.T) {
	f := newFixture(t)
	f.Class("activity", "none", retention.Governance, true)
	f.put("gone/old", text("old", 100), "activity", "ann")
	f.Clock.Pass(20 * day)
	f.put("young", text("young", 100), "activity", "ann")
	if _, err := retentionadmin.New(f.Vault).SetClass(ctx, limited("activity", 19, true), retentiontest.By); !errors.Is(err, base.ErrDenied) {
		t.Fatalf("a limit that is past for a stored value needs no override: %v", err)
	}
	f.SetClass(limited("activity", 21, true))
	f.disposeAfter(day-time.Minute, map[string]bool{"gone/old": true})
	f.disposeAfter(day, map[string]bool{"gone/old": false, "young": true})
	f.sound()
}

func TestLimitStartsWithTheEvent(t *testing.T) {
	f := newFixture(t)
	c := limited("accounts", 10, true)
	c.FromEvent = true
	f.SetClass(c)
	f.put("gone/account", text("account", 100), "accounts", "ann")
	f.disposeAfter(20*day, map[string]bool{"gone/account": true})
	_, err := retentionadmin.New(f.Vault).Event(ctx, retention.Scope{Kind: retention.OfKey, Value: "gone/account"}, retentiontest.By)
	f.Must(err)
	f.disposeAfter(10*day-time.Minute, map[string]bool{"gone/account": true})
	f.disposeAfter(2*time.Minute, map[string]bool{"gone/account": false})
	f.sound()
}

func TestLimitThatIsRaisedDuringAShred(t *testing.T) {
	f := newFixture(t)
	f.SetClass(limited("activity", 1, true))
	f.put("kept", text("kept", 100), "activity", "ann")
	f.Clock.Pass(2 * day)
	report, err := retentionadmin.New(f.Vault).ShredWith(ctx, retention.ShredRequest{Expired: true, Change: retentiontest.By}, func(*ledger.View, *vault.Tx, []encryption.KeyID) error {
		f.SetClass(limited("activity", 10, true))
		return nil
	})
	if f.Must(err); len(report.Shredded) > 0 {
		t.Errorf("the shred has destroyed %+v", report.Shredded)
	}
	f.sound()
}

// The data key of a value that goes without a shred stays in every backup of the keyring.
func TestDisposalWarnsOfCopiesUnlessTheKeyIsShredded(t *testing.T) {
	for _, held := range []bool{false, true} {
		f := newFixture(t)
		f.SetClass(limited("activity", 1, true))
		f.put("gone/a", text("a", 100), "activity", "ann")
		f.put("other", text("other", 100), "activity", "ann")
		if held {
			f.hold(retention.OfKey, "other")
		}
		f.Clock.Pass(2 * day)
		for _, dryRun := range []bool{true, false} {
			if r := f.dispose(dryRun); len(r.Disposed) != 1 || warns(r, "earlier backups") != held {
				t.Errorf("held: %v; disposed of %+v, with the warnings %q", held, r.Disposed, r.Shred.Warnings)
			}
		}
	}
}

func TestRetentionRefusesInvisibleReasons(t *testing.T) {
	f := newFixture(t)
	f.put("k", text("k", 100), "", "")
	by := retention.Change{Actor: "ann", Reason: "\u200b"}
	_, hold := retentionadmin.New(f.Vault).PlaceHold(ctx, "case", retention.Scope{Kind: retention.OfKey, Value: "k"}, by)
	_, destroy := disposal.Destroy(ctx, f.Vault, retention.DisposeRequest{Versions: []retention.KeyVersion{{Key: []byte("k"), N: 1}}, Change: by})
	for _, err := range []error{hold, destroy} {
		if !errors.Is(err, base.ErrInvalid) || !strings.Contains(err.Error(), "a reason") {
			t.Errorf("got %v, expected that it requires a reason", err)
		}
	}
}
