package timestamps

import (
	"bytes"
	"errors"
	"strings"
	"testing"
	"time"

	"graven/internal/format/record/retention"
	"graven/internal/format/record/stamping"
	"graven/internal/maintenance/check"
	"graven/internal/maintenance/disposal"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/testkit/retentiontest"
)

// withPeople has an encrypted class that keeps its values for ten days.
func withPeople(f *fixture) *fixture {
	f.Class("people", "10d", retention.Compliance, true)
	return f
}

func (f *fixture) shred(subject string) error {
	_, err := retentionadmin.New(f.Vault).Shred(ctx, retention.ShredRequest{DataSubject: subject})
	return err
}

func (f *fixture) keeps(subject, reason string) {
	f.T.Helper()
	if err := f.shred(subject); !errors.Is(err, retention.ErrRetained) || !strings.Contains(err.Error(), reason) {
		f.T.Fatalf("shredding %s: %v; want a refusal with %q", subject, err, reason)
	}
}

func (f *fixture) checks() {
	f.T.Helper()
	report, err := check.Run(ctx, f.Store, "main", check.Options{})
	if err != nil || len(report.Findings) > 0 {
		f.T.Fatalf("check: %+v, %v", report, err)
	}
}

func TestAPeriodRunsFromStampToStamp(t *testing.T) {
	f := withPeople(newFixture(t))
	f.Put("a", []byte("Ann"), "people", "ann")
	f.Clock.Pass(20 * day)
	f.keeps("ann", "start with the next time stamp")
	f.stamp()
	f.Clock.Pass(10*day - time.Second)
	f.stamp()
	f.Clock.Pass(5 * day)
	f.keeps("ann", "until 2030-02-14T12:00:00Z by the newest time stamp")
	overview, err := retentionadmin.New(f.Vault).Overview(ctx)
	if err != nil || overview.Clock != retention.StampClock || !overview.Now.Equal(f.status().Newest.Time) {
		t.Errorf("%+v, %v", overview, err)
	}
	f.stamp()
	f.Must(f.shred("ann"))
	f.checks()
}

func TestAConfirmedWrongClockEndsNoPeriod(t *testing.T) {
	f := withPeople(newFixture(t))
	f.Put("a", []byte("Ann"), "people", "ann")
	f.stamp()
	f.Clock.SetWrong(30 * day)
	_, err := retentionadmin.New(f.Vault).ConfirmClock(ctx, retentiontest.By)
	f.Must(err)
	if _, err := f.stamper().Stamp(ctx); !errors.Is(err, stamping.ErrUnavailable) {
		t.Errorf("a stamp 30 days from the host's clock: %v", err)
	}
	f.keeps("ann", "until 2030-01-25T12:00:00Z")
}

func TestALyingAuthorityEndsNoPeriod(t *testing.T) {
	f := withPeople(unstamped(t))
	settings := settingsFor(f.authority.Root, "tsa.test")
	settings.MaxSkewSeconds = stamping.AnySkew
	f.set(settings)
	f.Put("a", []byte("Ann"), "people", "ann")
	f.stamp()
	f.Clock.Pass(30 * day) // for the authority alone
	f.Clock.SetWrong(-30 * day)
	f.stamp()
	f.keeps("ann", "until 2030-01-25T12:00:00Z")
}

func TestAStampConfirmsTheClockAfterAPause(t *testing.T) {
	for _, pause := range []time.Duration{11 * day, 200 * day} {
		f := withPeople(newFixture(t))
		f.Put("a", []byte("Ann"), "people", "ann")
		f.stamp()
		policy, number := f.Vault.Policy()
		policy.Refuse = true
		_, err := f.Vault.SetPolicy(ctx, policy, number)
		f.Must(err)
		f.Clock.Pass(pause)
		f.Clock.Reboot()
		f.Reopen()
		f.stamp()
		versions, err := retentionadmin.New(f.Vault).Show(ctx, []byte("a"))
		if err != nil || versions[0].Kept {
			t.Errorf("after %v: %+v, %v", pause, versions, err)
		}
		f.checks()
	}
}

func TestPeriodsFromBeforeAndAfterTheAuthority(t *testing.T) {
	f := withPeople(unstamped(t))
	f.Put("a", []byte("Ann"), "people", "ann")
	f.Clock.Pass(10 * day)
	f.set(settingsFor(f.authority.Root, "tsa.test"))
	f.keeps("ann", "until 2030-01-25T12:00:00Z") // there is no stamp to tell the time
	f.stamp()
	f.Must(f.shred("ann")) // its period did not begin again

	f.Put("b", []byte("Bob"), "people", "bob")
	f.Clock.Pass(5 * day)
	f.stamp()
	f.Put("c", []byte("Cy"), "people", "cy")
	f.set(stamping.Settings{})
	f.Clock.Pass(9 * day)
	f.keeps("bob", "until 2030-02-09T12:00:00Z") // its stamp still counts
	f.Clock.Pass(day)
	f.Must(errors.Join(f.shred("bob"), f.shred("cy")))
	f.checks()
}

func TestHashRenewalNeedsNoDataKeyAndSkipsWhatIsGone(t *testing.T) {
	f := newFixture(t)
	f.Class("people", "none", retention.Governance, true)
	f.Put("gone", bytes.Repeat([]byte("large"), 100_000), "people", "ann") // it has a block of its own
	f.Put("shredded", []byte("Bob"), "people", "bob")
	f.write(1)
	var stored []written
	for _, key := range []string{"gone", "shredded"} {
		e, err := f.Vault.View().Get([]byte(key))
		f.Must(err)
		value, err := f.Vault.View().StoredValue(e)
		f.Must(err)
		ciphertext, err := value.Bytes()
		f.Must(err)
		stored = append(stored, written{e.Seq, ciphertext})
	}
	f.stamp()
	f.Must(f.shred("ann"))
	_, err := disposal.RetentionOf(f.Vault).Dispose(ctx, retention.DisposeRequest{})
	f.Must(errors.Join(err, f.shred("bob")))

	if report := f.renew(stamping.SHA512); report.Disposed != 1 {
		t.Errorf("%+v", report)
	}
	f.renew("")
	f.checksStamps()
	for i, w := range append(stored, f.values...) {
		if got, want := f.verified(w).Stamps, []int{1, 3, 3}[i]; got != want {
			t.Errorf("value %d has %d stamps, want %d", i, got, want)
		}
	}
	if _, err := retentiontest.Get(f.Vault.View(), "shredded"); !errors.Is(err, retention.ErrErased) {
		t.Errorf("the shredded value: %v", err)
	}
}
