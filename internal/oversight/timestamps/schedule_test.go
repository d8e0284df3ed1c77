package timestamps

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/notice"
	"graven/internal/format/proof/tsa/tsatest"
	"graven/internal/format/record/stamping"
	"graven/internal/testkit/retentiontest"
)

// scheduled returns a vault and a schedule that follows it. Call it in a bubble of package synctest.
func scheduled(t *testing.T, o ScheduleOptions) (*fixture, *Schedule) {
	f := unstamped(t)
	o.Client, o.Now = &http.Client{Transport: f.hosts}, f.Clock.Now
	f.hosts["hangs.test"] = http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	s := NewSchedule(o)
	t.Cleanup(s.Close)
	s.Follow(f.Vault)
	return f, s
}

func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func (f *fixture) expectWaiting(want bool, when string) {
	f.T.Helper()
	if got := !f.status().Waiting.IsZero(); got != want {
		f.T.Fatalf("%s: records wait for a stamp: %v, expected %v", when, got, want)
	}
}

func TestScheduleFollowsSettings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var leads atomic.Bool
		f, _ := scheduled(t, ScheduleOptions{Leads: func(*vault.Vault) bool { return leads.Load() }})
		settings := settingsFor(f.authority.Root, "tsa.test")
		f.set(settings)
		pass(3 * poll)
		f.expectWaiting(true, "on a follower")
		leads.Store(true)
		pass(poll)
		f.expectWaiting(false, "on the new leader")

		f.write(1)
		pass(stamping.DefaultEvery - 2*poll)
		f.expectWaiting(true, "within the interval")
		pass(2 * poll)
		f.expectWaiting(false, "after the interval")

		settings.EverySeconds = 5
		f.set(settings)
		pass(poll)
		f.expectWaiting(false, "after new settings")
		f.write(1)
		pass(5 * time.Second)
		f.expectWaiting(false, "after the new interval")

		size := f.Vault.View().Size()
		if pass(time.Minute); f.Vault.View().Size() != size {
			t.Errorf("an idle vault grew from %d to %d records", size, f.Vault.View().Size())
		}
	})
}

func TestScheduleReportsAuthorities(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, s := scheduled(t, ScheduleOptions{})
		expect := func(when string, failures []uint64, warnings int) {
			t.Helper()
			status, err := s.Manager(f.Vault).Status(ctx)
			f.Must(err)
			var got []uint64
			for _, a := range status.Authorities {
				got = append(got, a.Failures)
			}
			if !slices.Equal(got, failures) || strings.Count(strings.Join(notice.Texts(status.Warnings), "\n"), "gave no valid token") != warnings {
				t.Fatalf("%s: failures %v and warnings %q, expected %v and %d", when, got, status.Warnings, failures, warnings)
			}
		}
		f.hosts["stranger.test"] = tsatest.New(f.Clock.Real)
		f.authority.SetDown(true)
		_, err := s.Manager(f.Vault).Set(ctx, settingsFor(f.authority.Root, "stranger.test", "tsa.test"), retentiontest.By)
		f.Must(err)
		pass(20 * time.Second) // attempts at 0, 1, 3, 7 and 15 seconds
		expect("while both fail", []uint64{5, 5}, 2)
		f.authority.SetDown(false)
		pass(12 * time.Second)
		f.expectWaiting(false, "after the retry")
		expect("while the second answers", []uint64{6, 5}, 1)

		f.write(1)
		f.stamp()
		expect("after another node has stamped", []uint64{6, 5}, 0)
	})
}

func TestScheduleIsNotHeldUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var runs atomic.Int64
		f, s := scheduled(t, ScheduleOptions{Options: Options{Timeout: time.Hour}, Jobs: []Job{{
			Name: "counting",
			Plan: func(*ledger.View) (time.Duration, uint64, error) { return time.Second, 0, nil },
			Run:  func(context.Context, *vault.Vault) error { runs.Add(1); return errors.New("it fails") },
		}}})
		f.set(settingsFor(f.authority.Root, "hangs.test"))
		if pass(5 * time.Second); runs.Load() != 6 {
			t.Errorf("another job ran %d times, expected 6", runs.Load())
		}

		second, err := f.Store.CreateVault(ctx, base.CreateOptions{Vault: "second"})
		f.Must(err)
		_, err = s.Manager(second).Set(ctx, settingsFor(f.authority.Root, "tsa.test"), retentiontest.By)
		f.Must(err)
		synctest.Wait()
		if status, err := s.Manager(second).Status(ctx); err != nil || status.Newest == nil {
			t.Errorf("the second vault has no stamp: %+v, %v", status, err)
		}

		f.write(1)
		f.expectWaiting(true, "while the authority hangs")
		f.set(settingsFor(f.authority.Root, "tsa.test"))
		pass(poll)
		f.expectWaiting(false, "after it was replaced")

		f.set(settingsFor(f.authority.Root, "hangs.test"))
		pass(poll)
		began := time.Now()
		if s.Close(); time.Since(began) != 0 {
			t.Errorf("Close waited %v of simulated time for the authority", time.Since(began))
		}
	})
}
