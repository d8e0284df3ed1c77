package client_test

import (
	"bytes"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"connectrpc.com/connect"

	"graven/internal/client"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/notice"
	"graven/internal/format/proof/evidence"
	"graven/internal/format/proof/tsa/tsatest"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/record/stamping"
	"graven/internal/oversight/timestamps"
	"graven/internal/server"
	"graven/internal/testkit/retentiontest"
)

// stamped is a server with an authority on loopback. Its schedule stamps only if the test says that it leads.
type stamped struct {
	*retaining
	handler   *server.Server
	authority *tsatest.Authority
	settings  stamping.Settings
	leads     atomic.Bool
}

func (s *stamped) authorityAt(h http.Handler) stamping.Authority {
	web := httptest.NewServer(h)
	s.t.Cleanup(web.Close)
	return stamping.Authority{URL: web.URL, Roots: [][]byte{s.authority.Root.Raw}}
}

func serveStamps(t *testing.T) *stamped {
	t.Helper()
	t.Parallel()
	s := &stamped{retaining: &retaining{Fixture: retentiontest.New(t, base.Options{}), t: t}}
	s.authority = tsatest.New(s.Clock.Real)
	s.settings.Authorities = []stamping.Authority{s.authorityAt(s.authority)}
	schedule := timestamps.NewSchedule(timestamps.ScheduleOptions{
		Options: timestamps.Options{Now: s.Clock.Now, Timeout: time.Minute},
		Leads:   func(*vault.Vault) bool { return s.leads.Load() },
	})
	t.Cleanup(schedule.Close)
	var err error
	s.handler, err = server.New(s.Store, server.Options{Token: token, Timestamps: schedule})
	s.Must(err)
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if lie := s.lie.Load(); lie != nil {
			(*lie)(w, r, s.handler)
			return
		}
		s.handler.ServeHTTP(w, r)
	}))
	t.Cleanup(s.handler.Close)
	t.Cleanup(web.Close)
	s.url, s.c = web.URL, dial(t, web.URL, s.Vault.VKeys()[0], "")
	return s
}

func (s *stamped) set(settings stamping.Settings) {
	s.t.Helper()
	_, err := s.c.Timestamps().Set(s.t.Context(), settings, retention.Change{Reason: "a <test>"})
	s.Must(err)
}

func (s *stamped) stamp() {
	s.t.Helper()
	_, err := s.c.Timestamps().Stamp(s.t.Context())
	s.Must(err)
}

func (s *stamped) intercept(fn func(w http.ResponseWriter, r *http.Request, honest http.Handler)) {
	s.lie.Store(&fn)
}

func (s *stamped) metrics() string {
	w := httptest.NewRecorder()
	s.handler.Metrics().ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	return w.Body.String()
}

func (s *stamped) awaitMetric(line string) {
	s.t.Helper()
	for end := time.Now().Add(30 * time.Second); !strings.Contains(s.metrics(), "\n"+line+"\n"); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			s.t.Fatalf("the metrics lack %s:\n%s", line, s.metrics())
		}
	}
}

func expectError(t *testing.T, what string, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Errorf("%s: the error is %v, expected %v", what, err, want)
	}
}

func TestTimestamps(t *testing.T) {
	s := serveStamps(t)
	ctx, m, value := t.Context(), s.c.Timestamps(), []byte("buy 100")
	seq, id := s.Put("trade", value, "", ""), record.IDOf(value)
	_, err := m.Stamp(ctx)
	expectError(t, "a stamp without an authority", err, stamping.ErrNoAuthority)
	_, err = m.Renew(ctx, stamping.RenewRequest{}, nil)
	expectError(t, "a renewal without an authority", err, stamping.ErrNoAuthority)
	s.set(s.settings)
	_, err = m.Evidence(ctx, seq, id)
	expectError(t, "evidence before a stamp", err, stamping.ErrNotStamped)
	s.authority.SetDown(true)
	_, err = m.Renew(ctx, stamping.RenewRequest{}, nil)
	expectError(t, "an authority that is down", err, stamping.ErrUnavailable)
	s.authority.SetDown(false)
	s.stamp()

	// The first response of the hash renewal ends early.
	_, err = m.Renew(ctx, stamping.RenewRequest{}, nil)
	s.Must(err)
	var cut atomic.Bool
	s.intercept(func(w http.ResponseWriter, r *http.Request, honest http.Handler) {
		if r.URL.Path == "/timestamps/main/renewals" && !cut.Swap(true) {
			fmt.Fprintln(w, "{}")
			return
		}
		honest.ServeHTTP(w, r)
	})
	var last stamping.Progress
	report, err := m.Renew(ctx, stamping.RenewRequest{Hash: stamping.SHA512}, func(p stamping.Progress) { last = p })
	s.Must(err)
	if made := report.Stamps[len(report.Stamps)-1]; made.Kind != stamping.HashRenewal || last.Total == 0 || last.Done != last.Total {
		t.Errorf("the renewal made %+v, and its last progress was %+v", made, last)
	}
	file, err := m.Evidence(ctx, seq, id)
	s.Must(err)
	proven, err := evidence.Parse(file)
	s.Must(err)
	result, err := proven.Verify(bytes.NewReader(value), []*x509.Certificate{s.authority.Root}, s.Clock.Real())
	if err != nil || result.Stamps != 3 {
		t.Errorf("the evidence gives %+v, %v; expected 3 stamps", result, err)
	}

	s.intercept(func(w http.ResponseWriter, _ *http.Request, _ http.Handler) { _, _ = w.Write(file) })
	_, err = m.Evidence(ctx, seq, record.IDOf([]byte("sell 100")))
	expectError(t, "the evidence of another value", err, client.ErrLie)
	s.intercept(func(w http.ResponseWriter, r *http.Request, honest http.Handler) {
		if r.Method == http.MethodPut {
			r = httptest.NewRequest(r.Method, r.URL.Path, strings.NewReader(`{"authorities":[]}`))
			r.Header.Set("Authorization", "Bearer "+token)
		}
		honest.ServeHTTP(w, r)
	})
	_, err = m.Set(ctx, s.settings, retention.Change{})
	expectError(t, "other settings than were sent", err, client.ErrLie)
}

// TestRenewalFailsLate lets the authority fail after the response has begun.
func TestRenewalFailsLate(t *testing.T) {
	s := serveStamps(t)
	var tokens atomic.Int64
	s.set(stamping.Settings{Authorities: []stamping.Authority{s.authorityAt(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.authority.SetDown(tokens.Add(1) == 2)
		s.authority.ServeHTTP(w, r)
	}))}})
	report, err := s.c.Timestamps().Renew(t.Context(), stamping.RenewRequest{Hash: stamping.SHA512}, nil)
	if !errors.Is(err, stamping.ErrUnavailable) || len(report.Stamps) != 1 || len(report.Failures) != 1 {
		t.Errorf("the renewal gives %+v, %v; expected one stamp and one failure", report, err)
	}
}

func TestTimestampRights(t *testing.T) {
	s := serveStamps(t)
	ctx, mine, theirs := t.Context(), []byte("mine"), []byte("theirs")
	receipt := mustCommit(t, s.c, (&client.Tx{}).Put([]byte("a/1"), client.Bytes(mine), client.PutOptions{}).Put([]byte("b/1"), client.Bytes(theirs), client.PutOptions{}))
	s.set(s.settings)
	s.stamp()
	elsewhere := stamping.Settings{Authorities: []stamping.Authority{s.authorityAt(s.authority)}}
	for _, c := range []struct{ prefix, role, allowed string }{
		{"", "append", ""},
		{"a/", "read", "status"},
		{"a/", "prove", "status mine"},
		{"", "prove", "status mine theirs"},
		{"", "read", "status mine theirs"},
		{"", "audit", "status mine theirs"},
		{"", "admin", "status mine theirs stamp renew set"},
	} {
		m := s.as(c.prefix, c.role).Timestamps()
		var allowed []string
		try := func(name string, err error) {
			if err == nil {
				allowed = append(allowed, name)
			} else if connect.CodeOf(err) != connect.CodePermissionDenied {
				t.Errorf("%s %q, %s: %v", c.role, c.prefix, name, err)
			}
		}
		try("status", failure(m.Status(ctx)))
		try("mine", failure(m.Evidence(ctx, receipt.Seq, record.IDOf(mine))))
		try("theirs", failure(m.Evidence(ctx, receipt.Seq, record.IDOf(theirs))))
		try("stamp", failure(m.Stamp(ctx)))
		try("renew", failure(m.Renew(ctx, stamping.RenewRequest{}, nil)))
		try("set", failure(m.Set(ctx, s.settings, retention.Change{})))
		try("another address", failure(m.Set(ctx, elsewhere, retention.Change{})))
		if got := strings.Join(allowed, " "); got != c.allowed {
			t.Errorf("%s %q may: %q, expected %q", c.role, c.prefix, got, c.allowed)
		}
	}
}

func failure[T any](_ T, err error) error { return err }

func TestBadAuthoritiesStopNoWrite(t *testing.T) {
	s := serveStamps(t)
	asked, release := make(chan struct{}, 1), make(chan struct{})
	down, stranger := tsatest.New(s.Clock.Real), tsatest.New(s.Clock.Real)
	down.SetDown(true)
	bad := []stamping.Authority{s.authorityAt(down), s.authorityAt(stranger), s.authorityAt(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		select {
		case asked <- struct{}{}:
		default:
		}
		<-release
	}))}
	ended, end := context.WithCancel(t.Context())
	context.AfterFunc(ended, func() { close(release) })
	defer end()
	s.leads.Store(true)
	s.set(stamping.Settings{Authorities: append(bad, s.settings.Authorities...)})
	<-asked
	mustCommit(t, s.c, (&client.Tx{}).Put([]byte("a"), client.Bytes([]byte("1")), client.PutOptions{}))
	if m := s.metrics(); !strings.Contains(m, `graven_timestamp_interval_seconds{vault="main"} 600`) || strings.Contains(m, "graven_timestamp_newest") {
		t.Errorf("while an authority hangs, the metrics are:\n%s", m)
	}
	end()
	for _, a := range bad {
		s.awaitMetric(fmt.Sprintf(`graven_timestamp_authority_failures_total{authority=%q,vault="main"} 1`, a.URL))
		s.awaitMetric(fmt.Sprintf(`graven_timestamp_authority_failing{authority=%q,vault="main"} 1`, a.URL))
	}
	status, err := s.c.Timestamps().Status(t.Context())
	s.Must(err)
	if status.Newest == nil || status.Authorities[3].Failures != 0 || len(status.Warnings) != len(bad) {
		t.Fatalf("the status is %+v", status)
	}
	s.awaitMetric(fmt.Sprintf(`graven_timestamp_expiry_timestamp_seconds{vault="main"} %g`, float64(status.Expires.Unix())))
}

func TestShredTakesAStamp(t *testing.T) {
	s := serveStamps(t)
	s.set(s.settings)
	s.Class("letters", "1d", retention.Compliance, true)
	s.Put("letter", []byte("dear"), "letters", "c-1")
	s.stamp()
	s.Clock.Pass(72 * time.Hour)
	shred := func(dryRun bool) *retention.Report {
		report, err := s.c.Retention().Shred(t.Context(), retention.ShredRequest{Expired: true, DryRun: dryRun})
		s.Must(err)
		return report
	}
	size := s.Vault.View().Size()
	if shred(true); s.Vault.View().Size() != size {
		t.Error("a dry run wrote a record")
	}
	s.authority.SetDown(true)
	disposed, err := s.c.Retention().Dispose(t.Context(), retention.DisposeRequest{})
	s.Must(err)
	if r := disposed.Shred; len(r.Shredded) != 0 || !strings.Contains(strings.Join(notice.Texts(r.Warnings), "\n"), "no new one could be taken") {
		t.Errorf("without a new stamp the report is %+v", r)
	}
	s.authority.SetDown(false)
	if r := shred(false); len(r.Shredded) != 1 {
		t.Errorf("with a new stamp the report is %+v", r)
	}
}

// TestServerWithoutStamping is about a tenant's worker.
func TestServerWithoutStamping(t *testing.T) {
	s := serveRetention(t)
	ctx, m := t.Context(), s.c.Timestamps()
	settings := stamping.Settings{Authorities: []stamping.Authority{{URL: s.url, Roots: [][]byte{tsatest.New(s.Clock.Real).Root.Raw}}}}
	_, err := timestamps.New(s.Vault, timestamps.Options{}).Set(ctx, settings, retentiontest.By)
	s.Must(err)
	status, err := m.Status(ctx)
	s.Must(err)
	for _, said := range []any{status.Warnings, failure(m.Set(ctx, settings, retention.Change{})), failure(m.Stamp(ctx)), failure(m.Renew(ctx, stamping.RenewRequest{}, nil))} {
		if !strings.Contains(fmt.Sprint(said), "does not contact time-stamp authorities") {
			t.Errorf("the server says: %v", said)
		}
	}
	_, err = m.Set(ctx, stamping.Settings{}, retention.Change{})
	s.Must(err)
}
