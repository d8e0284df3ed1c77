package server_test

import (
	"context"
	"errors"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/proof/tsa/tsatest"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/record/stamping"
	"graven/internal/maintenance/disposal"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/oversight/timestamps"
	"graven/internal/server"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/retentiontest"
)

// unattended is a vault whose key "old" has expired, and a server with schedules. Use it in a bubble of package synctest.
type unattended struct {
	*retentiontest.Fixture
	server    *server.Server
	schedule  *timestamps.Schedule
	authority *tsatest.Authority
	follows   atomic.Bool
	shreds    atomic.Int32
}

const unattendedToken = "the-token-of-the-schedules"

func newUnattended(t *testing.T) *unattended {
	u := &unattended{Fixture: retentiontest.New(t, base.Options{})}
	u.authority = tsatest.New(u.Clock.Real)
	u.Class("brief", "1d", retention.Compliance, true)
	u.Put("old", []byte("old"), "brief", "")
	u.Clock.Pass(48 * time.Hour)
	return u
}

func (u *unattended) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	u.authority.ServeHTTP(w, r)
	return w.Result(), nil
}

func (u *unattended) serve(every server.Schedules) {
	u.schedule = timestamps.NewSchedule(timestamps.ScheduleOptions{
		Options: timestamps.Options{Now: u.Clock.Now, Client: &http.Client{Transport: u}},
		Leads:   func(*vault.Vault) bool { return !u.follows.Load() },
	})
	u.T.Cleanup(u.schedule.Close)
	var err error
	u.server, err = server.New(u.Store, server.Options{
		Token: unattendedToken, Timestamps: u.schedule, Schedules: every,
		Retention: beforeEachShred(func(context.Context) error {
			u.shreds.Add(1)
			return nil
		}),
	})
	u.Must(err)
	u.T.Cleanup(u.server.Close)
	u.pass(2 * time.Second)
}

func (u *unattended) pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// expect checks whether the vault's status or the metrics have each text.
func (u *unattended) expect(shown bool, texts ...string) {
	u.T.Helper()
	w, r := httptest.NewRecorder(), httptest.NewRequest("POST", "/graven.v1.LedgerService/GetStatus", strings.NewReader(`{"vault":"main"}`))
	r.Header = http.Header{"Authorization": {"Bearer " + unattendedToken}, "Content-Type": {"application/json"}}
	u.server.ServeHTTP(w, r)
	status := w.Body.String()
	u.server.Metrics().ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
	for _, text := range texts {
		if strings.Contains(w.Body.String(), text) != shown {
			u.T.Errorf("%q is shown: %v; the status is %s", text, !shown, status)
		}
	}
}

func (u *unattended) expectErased(key string, erased bool) {
	u.T.Helper()
	if _, err := retentiontest.Get(u.Vault.View(), key); errors.Is(err, retention.ErrErased) != erased {
		u.T.Errorf("a read of %s gives %v; expected that it is erased: %v", key, err, erased)
	}
}

func TestSchedulesRunOnTheLeader(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		u := newUnattended(t)
		u.Put("new", []byte("new"), "brief", "")
		u.follows.Store(true)
		u.serve(server.Schedules{Shred: time.Minute, Dispose: time.Hour})
		u.expectErased("old", false)
		u.expect(false, "graven_schedule")

		u.follows.Store(false)
		u.pass(2 * time.Second)
		u.expectErased("old", true)
		u.expectErased("new", false)
		u.Clock.Pass(48 * time.Hour)
		u.pass(time.Minute)
		u.expectErased("new", true)
		u.expect(true, `graven_schedule_failures_total{task="shred",vault="main"} 0`, `graven_schedule_failures_total{task="dispose",vault="main"} 0`)

		shred, err := u.Vault.View().In(record.SpaceSystem).Get([]byte("retention/erasure"))
		u.Must(err)
		line, err := u.Vault.View().Record(shred.Seq)
		if u.Must(err); !strings.Contains(string(line), `"actor":"graven-schedule"`) || u.shreds.Load() != 3 {
			t.Errorf("after %d shreds, the record is %s", u.shreds.Load(), line)
		}
	})
}

func TestSchedulesWaitForConfirmedHolds(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		u := newUnattended(t)
		for range 2 { // the confirmation of one restore does not count for the next
			_, err := retentionadmin.New(u.Vault).ConfirmHolds(t.Context(), retentiontest.By)
			u.Must(err)
			keys := fsx.NewMem()
			_, err = retentiontest.CopyKeyring(t.Context(), u.Vault, keys, "keys")
			u.Must(err)
			u.Fixture = u.Restored(u.Backup())
			u.Adopt()
			_, err = u.Vault.Keyring().Restore(t.Context(), keys, "keys")
			u.Must(err)
		}
		_, err := retentionadmin.New(u.Vault).ConfirmClock(t.Context(), retentiontest.By)
		u.Must(err)
		u.serve(server.Schedules{Shred: time.Hour, Dispose: time.Hour})
		off := []string{"the scheduled shred is off", "the scheduled disposal is off", "graven hold confirm", `graven_schedule_failing{task="shred",vault="main"} 1`}
		u.expect(true, off...)
		u.expectErased("old", false)

		_, err = retentionadmin.New(u.Vault).ConfirmHolds(t.Context(), retentiontest.By)
		u.Must(err)
		u.pass(2 * time.Second)
		u.expect(false, off...)
		u.expectErased("old", true)
	})
}

func TestSchedulesShowFailures(t *testing.T) {
	t.Parallel()
	refusing := func(op, folder string) func(*unattended) func() {
		return func(u *unattended) func() {
			var repaired atomic.Bool
			u.Disk = fsx.Fault(u.Disk, func(c fsx.Call) error {
				if c.Op == op && strings.Contains(c.Name, folder) && (op != "remove" || !strings.Contains(c.Name, ".new-")) && !repaired.Load() {
					return fs.ErrPermission
				}
				return nil
			})
			u.Reopen()
			return func() { repaired.Store(true) }
		}
	}
	for text, spoil := range map[string]func(*unattended) (repair func()){
		"disposed values are still on the disk (1)": refusing("remove", "/sealed/"),
		"the keyring could not be rewritten":        refusing("rename", "/keys/data/"),
		"time has passed that the vault could not observe": func(u *unattended) func() {
			u.Clock.SetWrong(time.Hour)
			return func() {
				_, err := retentionadmin.New(u.Vault).ConfirmClock(u.T.Context(), retentiontest.By)
				u.Must(err)
			}
		},
		"policy does not allow actor": func(u *unattended) func() {
			refuse := func(others bool) {
				doc, number := u.Vault.Policy()
				doc.Refuse = others
				_, err := u.Vault.SetPolicy(u.T.Context(), doc, number)
				u.Must(err)
			}
			refuse(true)
			return func() { refuse(false) }
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			u := newUnattended(t)
			repair := spoil(u)
			u.serve(server.Schedules{Dispose: time.Hour})
			failure := []string{"the scheduled disposal failed", text, `graven_schedule_failing{task="dispose",vault="main"} 1`}
			u.expect(true, failure...)
			repair()
			u.pass(time.Minute)
			u.expect(false, failure...)
			u.expectErased("old", true)
		})
	}
}

func TestSchedulesRenewOnlyWhenThatHelps(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		u := newUnattended(t)
		u.serve(server.Schedules{Renew: time.Minute})
		stamps := u.schedule.Manager(u.Vault)
		settings := stamping.Settings{Authorities: []stamping.Authority{{URL: "http://tsa.test", Roots: [][]byte{u.authority.Root.Raw}}}}
		_, err := stamps.Set(t.Context(), settings, retentiontest.By)
		u.Must(err)
		expect := func(renewals int, failing bool) {
			t.Helper()
			u.pass(3 * time.Minute)
			status, err := stamps.Status(t.Context())
			if u.Must(err); len(status.Renewals) != renewals {
				t.Errorf("there are %d renewals, expected %d", len(status.Renewals), renewals)
			}
			u.expect(failing, "renewal of time stamps failed", "lasts no longer")
		}
		expect(0, false)
		u.Clock.Pass(300 * 24 * time.Hour)
		expect(0, true)
		u.authority.Reissue(nil)
		expect(1, false)
		u.expectErased("old", false)
	})
}

// beforeEachShred returns a [server.Options.Retention] that calls before first, also for the shred of a disposal.
func beforeEachShred(before func(context.Context) error) func(*vault.Vault) retention.Administrator {
	return func(v *vault.Vault) retention.Administrator { return watchedShreds{disposal.RetentionOf(v), before} }
}

type watchedShreds struct {
	*disposal.Retention
	before func(context.Context) error
}

func (w watchedShreds) Shred(ctx context.Context, r retention.ShredRequest) (*retention.Report, error) {
	if err := w.before(ctx); err != nil {
		return nil, err
	}
	return w.Retention.Shred(ctx, r)
}

func (w watchedShreds) Dispose(ctx context.Context, r retention.DisposeRequest) (*retention.DisposeReport, error) {
	return w.DisposeWith(ctx, r, w.Shred)
}
